internal import CommandIO
internal import Deployment
internal import Operations

/// `millrace cluster pool-key`: gives the workers of an existing cluster their shared key.
enum ClusterPoolKeyCommand {
    static let command = Command(
        path: ["cluster", "pool-key"], summary: "Give all workers the same pool key",
        details: """
            The processes of a PySpark job encrypt their messages with a key that is derived from
            the pool key. Without a pool key, such a job runs in one process.

            Writes pool.key and its setting into the directory of each worker, and prints how to
            apply them. An existing key is kept, so running the command again changes nothing.

              millrace cluster pool-key --dir cluster
            """,
        flags: [
            Flag(
                "dir", .directory, required: true,
                "Rewrite this directory from cluster init or local up"),
            Flag("rotate", "Replace the existing key with a new one"),
        ], run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let path = invocation.text("dir") ?? ""
        let files = try attempt {
            try PoolKeyFiles.share(in: path, rotates: invocation.has("rotate"))
        }
        guard !files.workers.isEmpty else {
            throw CLIError(
                "\(path) contains no WORKER/worker.properties: give the directory that millrace "
                    + "cluster init or millrace local up wrote")
        }
        let summary =
            files.changedFiles.isEmpty
            ? "The workers in \(files.directory) already have a key; no file was changed."
            : "Changed \(counted(files.changedFiles.count, "file")) in \(files.directory)."
        invocation.report(
            summary,
            json: .object([
                ("directory", .text(files.directory)),
                ("changed_files", .list(files.changedFiles.map { .text($0) })),
                ("next_steps", .list([.text(files.nextStep)])),
            ]))
        if invocation.output != .json { Terminal.write("\(files.nextStep)\n") }
        for warning in files.warnings { Terminal.warning(warning) }
        return .done
    }
}
