internal import Glibc
internal import SQLRuntime

extension JobMode {
    /// Runs one of these commands and exits. Returns if the words are not one of them.
    ///
    ///     millrace-sql job-bundle SCRIPT [connection options]
    ///     millrace-sql job-run BUNDLE [the command line of a Swift job]
    static func runIfRequested(_ words: [String]) {
        guard words.count >= 2, ["job-bundle", "job-run"].contains(words[0]) else { return }
        let (path, rest) = (words[1], Array(words.dropFirst(2)))
        do throws(ShellError) {
            guard words[0] == "job-bundle" else { try run(path, rest) }
            try writeBundle(of: path, cluster: Cluster(settings: ShellOptions(rest).clientSettings))
            _exit(0)
        } catch {
            Console.report(error)
            _exit(error.exitCode)
        }
    }
}
