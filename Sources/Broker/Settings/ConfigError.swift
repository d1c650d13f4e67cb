internal import MillraceConfig

/// Why settings were refused: one line for each problem.
package struct ConfigError: Error, Equatable, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }

    package init(problems: [String]) { description = ProblemList.text(of: problems) }

    /// Starts each problem in a description that has several.
    package static let itemSeparator = ProblemList.separator
    /// The number of problems after which reading can stop.
    package static let problemsMax = ProblemList.limit

    /// Kafka's text for a value that a setting cannot have.
    static func invalid(_ value: String, _ name: String, _ reason: String) -> ConfigError {
        ConfigError("Invalid value \(value) for configuration \(name): \(reason)")
    }
}
