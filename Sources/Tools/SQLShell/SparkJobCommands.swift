internal import Glibc
internal import MillraceClient
internal import QueryHost
internal import SparkServer

extension SparkMode {
    /// Runs one of these commands and exits. Returns if the words are not one of them.
    ///
    ///     millrace-sql spark-bundle PROGRAM [options]
    ///     millrace-sql spark-job BUNDLE run|upgrade [a worker's options] -- [ARGUMENT...]
    ///     millrace-sql spark-savepoint create|restore JOB NAME [options]
    static func runJobIfRequested(_ words: [String]) {
        if words.count >= 4, words[0] == "spark-savepoint" { runSavepoint(words) }
        guard words.count >= 2, ["spark-bundle", "spark-job"].contains(words[0]) else { return }
        let isJob = words[0] == "spark-job"
        var rest = words.dropFirst(isJob ? 3 : 2)
        var flags: [(name: String, value: String)] = []
        while let word = rest.popFirst(), word != "--" {
            let isSwitch = ["--tls", "--defer", "--dry-run"].contains(word)
            flags.append((word, isSwitch ? "" : rest.popFirst() ?? ""))
        }
        do throws(HostError) {
            guard isJob else {
                try writeBundle(of: words[1], flags: flags)
                _exit(0)
            }
            let servers = environmentVariable("MILLRACE_BOOTSTRAP_SERVER") ?? ""
            var connection = ["--bootstrap-server", servers]
            connection += environmentVariable("MILLRACE_CA").map { ["--ca", $0] } ?? []
            for (name, value) in flags where ["--tls", "--cert", "--key"].contains(name) {
                connection += name == "--tls" ? [name] : [name, value]
            }
            let shell = try ShellOptions(connection)
            try runJob(
                words[1], isCheck: words.dropFirst(2).first == "upgrade",
                flags: Dictionary(flags) { $1 }, arguments: Array(rest),
                version: "build \(buildCommit)", servers: servers
            ) { () throws(HostError) in
                var client = try shell.clientSettings()
                ProgramBundle.logIn(&client)
                return client
            }
        } catch {
            Console.report(error)
            _exit(error.exitCode)
        }
    }

    private static func runSavepoint(_ words: [String]) -> Never {
        runAndExit { () throws(HostError) in
            let shell = try ShellOptions(Array(words.dropFirst(4)))
            try copySavepoint(
                words[3], of: words[2], restores: words[1] == "restore",
                servers: shell.bootstrapServers, client: try shell.clientSettings())
        }
    }
}
