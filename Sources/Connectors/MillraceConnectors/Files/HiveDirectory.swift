internal import MillraceBase

/// The name of a partition directory, such as `city=Oslo`.
package struct HiveDirectory {
    /// Stands for NULL. Writers also use it for empty text, because Spark cannot read `city=`.
    package static let nullValue = Array("__HIVE_DEFAULT_PARTITION__".utf8)

    package let column: String
    /// Without escapes.
    package let value: [UInt8]

    /// Nil for any other directory.
    package init?(_ name: String) {
        let parts = name.utf8.split(
            separator: UInt8(ascii: "="), maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, !parts[0].isEmpty else { return nil }
        column = PercentEncoding.decodedText(parts[0])
        value = PercentEncoding.decoded(parts[1]).bytes
    }

    /// The value; nil if it is NULL or empty.
    package var text: String? {
        value.isEmpty || value == Self.nullValue ? nil : String(decoding: value, as: UTF8.self)
    }

    /// The name that Spark gives the directory of a value.
    package static func sparkName(column: String, value: String?) -> String {
        let text = value.flatMap { $0.isEmpty ? nil : PercentEncoding.hive.encoded($0) }
        return PercentEncoding.hive.encoded(column) + "="
            + (text ?? String(decoding: nullValue, as: UTF8.self))
    }
}
