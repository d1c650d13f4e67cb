internal import MillraceBase

/// One `key=value` of a properties file.
package struct Property: Sendable, Equatable {
    package var key: String
    package var value: String
    /// The line that it begins on, from 1.
    package var line: Int

    package init(key: String, value: String, line: Int) {
        (self.key, self.value, self.line) = (key, value, line)
    }
}

/// Reads settings files with `PropertiesParser`.
package enum PropertiesFile {
    /// Returns the properties in file order. The last of several with the same key applies.
    /// - Throws: `ConfigError` with the line of an invalid escape.
    package static func parse(_ text: String) throws(ConfigError) -> [Property] {
        do throws(PropertiesParser.InvalidEscape) {
            return try PropertiesParser.entries(in: text).map {
                Property(key: $0.key, value: $0.value, line: $0.line)
            }
        } catch {
            throw ConfigError(
                "line \(error.line): invalid \\u escape: use four hexadecimal digits, or write a "
                    + "literal backslash as \\\\")
        }
    }
}
