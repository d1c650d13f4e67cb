internal import Glibc
internal import QueryHost
internal import SQLRuntime

extension JobMode {
    /// Runs one of these commands and exits. Returns if the words are not one of them.
    ///
    ///     millrace-sql job-bundle SCRIPT [--job NAME] [dependencies] [connection options]
    ///         [-- job arguments]
    ///     millrace-sql job-compare OLD_BUNDLE NEW_BUNDLE [--check-order]
    ///     millrace-sql job-run BUNDLE [the command line of a Swift job]
    static func runIfRequested(_ words: [String]) {
        let commands = ["job-bundle", "job-compare", "job-run"]
        guard words.count >= 2, commands.contains(words[0]) else { return }
        let path = words[1]
        let rest = Array(words.dropFirst(2))
        runAndExit { () throws(HostError) in
            if words[0] == "job-compare" {
                let comparison = try BundleComparison(old: path, new: rest.first ?? "")
                if rest.contains("--check-order") { try comparison.checkOrderOfStates() }
                try comparison.write()
                _exit(0)
            }
            guard words[0] == "job-bundle" else { try run(path, rest) }

            var connection = rest.prefix { $0 != "--" }
            try check(arguments: Array(rest.dropFirst(connection.count + 1)))

            let name = connection.first == "--job" ? connection.dropFirst().first : nil
            if name != nil { connection.removeFirst(2) }

            var dependencies = JobDependencies()
            while connection.count >= 2,
                try dependencies.take(connection.first ?? "", connection.dropFirst().first ?? "")
            {
                connection.removeFirst(2)
            }
            try writeBundle(
                of: path, name: name, dependencies: dependencies,
                cluster: Cluster(settings: ShellOptions(Array(connection)).clientSettings))
        }
    }
}

extension BundleTransfer {
    /// Runs `millrace-sql job-prepare BUNDLE spark|sql CACHE` and exits, if the words are that.
    static func prepareIfRequested(_ words: [String]) {
        guard words.count == 4, words[0] == "job-prepare" else { return }
        do { try prepare(words[1], isProgram: words[2] == "spark", cache: words[3]) } catch {
            if !error.message.isEmpty { Console.note("millrace: error: \(error.message)") }
            _exit(1)
        }
    }
}
