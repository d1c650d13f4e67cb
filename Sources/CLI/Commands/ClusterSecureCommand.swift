internal import Operations
internal import Server

/// `millrace cluster secure`: closes an open cluster in two rolling restarts.
enum ClusterSecureCommand {
    private static let directory = Flag(
        "dir", .directory, required: true, "Rewrite this directory from cluster init")

    static let all: [Command] = [
        Command(
            path: ["cluster", "secure", "prepare"],
            summary: "Add authentication to an open cluster without locking out its clients",
            details: """
                Adds the authorizer, a SASL_SSL listener, optional client certificates, admin.crt
                and the workers' certificates to DIR, and prints the next steps. Anonymous clients
                and the existing certificates in DIR are super users until cluster secure enforce.

                The command changes only files in DIR and keeps your own settings. Running it again
                changes nothing.

                  millrace cluster secure prepare --dir cluster
                """, flags: [directory], run: prepare),
        Command(
            path: ["cluster", "secure", "enforce"],
            summary: "Require authentication and ACLs on a prepared cluster",
            details: """
                Removes the temporary super users of cluster secure prepare from DIR, requires a
                certificate on the TLS port, and prints the next steps. Once the files are
                installed, a client without credentials and ACLs is denied.

                  millrace cluster secure enforce --dir cluster
                """, flags: [directory], run: enforce),
    ]

    private static func prepare(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        try run(invocation) { cluster throws(CommandError) in try cluster.prepare() }
    }

    private static func enforce(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        try run(invocation) { cluster throws(CommandError) in try cluster.enforce() }
    }

    private static func run(
        _ invocation: Invocation, _ change: (inout ClusterSecurity) throws(CommandError) -> Void
    ) throws(CLIError) -> ExitCode {
        let cluster = try LocalCommand.command { () throws(CommandError) in
            var cluster = try ClusterSecurity(directory: invocation.text("dir") ?? "")
            try change(&cluster)
            return cluster
        }
        let summary =
            cluster.changedFiles.isEmpty
            ? "\(cluster.directory) is already \(cluster.stage.rawValue); no file was changed."
            : "Changed \(counted(cluster.changedFiles.count, "file")) in \(cluster.directory)."
        let steps = cluster.nextSteps.enumerated().map { index, step in
            "\(index + 1). \(step.replacing("\n", with: "\n   "))"
        }
        invocation.report(
            "\(summary) Next steps:\n\n\(steps.joined(separator: "\n"))",
            json: .object([
                ("directory", .text(cluster.directory)), ("stage", .text(cluster.stage.rawValue)),
                ("changed_files", .list(cluster.changedFiles.map { .text($0) })),
                ("next_steps", .list(cluster.nextSteps.map { .text($0) })),
            ]))
        for warning in cluster.warnings { Terminal.warning(warning) }
        return .done
    }
}
