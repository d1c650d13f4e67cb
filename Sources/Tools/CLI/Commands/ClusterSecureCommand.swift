internal import CommandIO
internal import Deployment
internal import Operations

/// `millrace cluster secure`: closes an open cluster in two rolling restarts.
enum ClusterSecureCommand {
    static let command = Command(
        path: ["cluster", "secure"], summary: "Close an open cluster without downtime",
        details: """
            Rewrites the directory from cluster init, keeps your own settings, and prints the next
            steps. Running a step again changes nothing.

            prepare adds the authorizer, a SASL_SSL listener, optional client certificates,
            admin.crt and the workers' certificates. Anonymous clients and the existing
            certificates in DIR become super users, so clients keep working.

            enforce removes those super users and requires a certificate on the TLS port. Once
            its files are installed, a client without credentials and ACLs is denied.

              millrace cluster secure prepare --dir cluster
              millrace cluster secure enforce --dir cluster
            """,
        arguments: [Argument("step", choices: steps, "prepare or enforce")],
        flags: [
            Flag("dir", .directory, required: true, "Rewrite this directory from cluster init")
        ], run: run)

    private static let steps = ["prepare", "enforce"]

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let step = invocation.argument(0) ?? ""
        guard steps.contains(step) else {
            throw .usage("\"\(step)\" is not a valid step; use prepare or enforce")
        }
        let cluster = try attempt {
            var cluster = try ClusterSecurity(directory: invocation.text("dir") ?? "")
            if step == "prepare" { try cluster.prepare() } else { try cluster.enforce() }
            return cluster
        }
        let summary =
            cluster.changedFiles.isEmpty
            ? "\(cluster.directory) is already \(cluster.stage.rawValue); no file was changed."
            : "Changed \(counted(cluster.changedFiles.count, "file")) in \(cluster.directory)."
        let next = cluster.nextSteps.enumerated().map { index, step in
            "\(index + 1). \(step.replacing("\n", with: "\n   "))"
        }
        invocation.report(
            summary,
            json: .object([
                ("directory", .text(cluster.directory)), ("stage", .text(cluster.stage.rawValue)),
                ("changed_files", .list(cluster.changedFiles.map { .text($0) })),
                ("next_steps", .list(cluster.nextSteps.map { .text($0) })),
            ]))
        if invocation.output != .json {
            Terminal.write("Next steps:\n\n\(next.joined(separator: "\n"))\n")
        }
        for warning in cluster.warnings { Terminal.warning(warning) }
        return .done
    }
}
