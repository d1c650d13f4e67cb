internal import Glibc
internal import QueryHost
internal import SparkServer

extension SparkMode {
    /// Runs one of these commands and exits. Returns if the words are not one of them.
    ///
    ///     millrace-sql spark-serve [options]
    ///     millrace-sql spark-submit [options] -- PROGRAM [ARGUMENT...]
    static func runIfRequested(_ words: [String]) {
        guard words.first == "spark-serve" || words.first == "spark-submit" else { return }
        var rest = words.dropFirst()
        var connection = [String]()
        var flags: [(name: String, value: String)] = []
        while let word = rest.popFirst(), word != "--" {
            if ServerOptions.names.contains(word), let value = rest.popFirst() {
                flags.append((word, value))
            } else {
                connection += [word] + (word == "--tls" ? [] : rest.popFirst().map { [$0] } ?? [])
            }
        }
        do throws(HostError) {
            let shell = try ShellOptions(connection)
            guard rest.isEmpty == (words.first == "spark-serve") else {
                throw .usage("millrace-sql is started by `millrace spark`; run that instead")
            }
            var options = try ServerOptions(
                flags: flags, program: Array(rest), bootstrapServers: shell.bootstrapServers,
                clientSettings: { () throws(HostError) in try shell.clientSettings() })
            if shell.isDefaultCluster {
                options.programSettings = { try shell.settings(servers: $0, security: $1) }
            }
            try run(options)
        } catch {
            Console.report(error)
            _exit(error.exitCode)
        }
    }
}
