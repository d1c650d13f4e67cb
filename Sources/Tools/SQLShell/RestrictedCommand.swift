internal import Glibc
internal import MillraceBase
internal import QueryHost
internal import SQLRuntime

extension RestrictedMode {
    /// Runs `millrace-sql restricted ACTION ROWS [options]` and exits. Returns for other words.
    ///
    /// The script and the login are in the environment, which other users cannot read.
    static func runIfRequested(_ words: [String]) {
        guard words.count >= 3, words[0] == "restricted", let action = Action(rawValue: words[1]),
            let rows = Int(words[2])
        else { return }
        signal(SIGPIPE, SIG_IGN)
        runAndExit { () throws(HostError) in
            var options = try ShellOptions(Array(words.dropFirst(3)))
            options.login = environmentVariable("MILLRACE_QUERY_USER").map {
                ($0, environmentVariable("MILLRACE_QUERY_PASSWORD") ?? "")
            }
            RestrictedMode(
                action, text: environmentVariable("MILLRACE_QUERY") ?? "",
                cluster: Cluster(settings: options.clientSettings), options: options.query,
                rowsMax: rows
            ).run(isBounded: options.isBounded)
        }
    }
}
