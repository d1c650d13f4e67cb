/// Formats all problems of a settings file as one error message.
package enum ProblemList {
    /// Starts each item. A terminal prints the items on separate lines.
    package static let separator = "\n  - "
    /// The number of problems that are shown. A file with more is probably not a settings file.
    package static let limit = 50

    /// A single problem is returned unchanged.
    package static func text(of problems: [String]) -> String {
        guard problems.count > 1 else { return problems.first ?? "" }
        let count = problems.count > limit ? "more than \(limit)" : "\(problems.count)"
        return (["the settings have \(count) problems:"] + problems.prefix(limit))
            .joined(separator: separator)
    }
}
