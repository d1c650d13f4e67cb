/// How a command ends.
package enum ExitCode: Int32, Sendable {
    case done = 0
    /// It failed, or a row of it did.
    case failed = 1
    /// A check says unhealthy.
    case unhealthy = 2
    /// Unreachable or timed out.
    case unreachable = 3
    case denied = 4
    case usage = 64
    case interrupted = 130

    package static let meanings: [(code: ExitCode, text: String)] = [
        (.done, "success"), (.failed, "the command, or at least one of its items, failed"),
        (.unhealthy, "a check found a problem"),
        (
            .unreachable,
            "the cluster is unreachable or a request timed out"
        ),
        (.denied, "authentication or authorization failed"),
        (
            .usage,
            "invalid command line"
        ), (.interrupted, "interrupted"),
    ]
}
