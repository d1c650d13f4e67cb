internal import MillraceBase

/// String literals for generated code. They are ASCII, so the source file's encoding is irrelevant.
enum SourceLiteral {
    static func python(_ text: String) -> String {
        quoted(text.unicodeScalars.map(\.value)) {
            $0 > 0xFFFF ? "\\U" + $0.padded(8, radix: 16) : "\\u" + $0.padded(4, radix: 16)
        }
    }

    /// Java translates Unicode escapes before it parses, so line ends must not use them.
    static func java(_ text: String) -> String {
        quoted(text.utf16.map { UInt32($0) }) { "\\u" + $0.padded(4, radix: 16) }
    }

    /// A value in `sasl.jaas.config`.
    static func jaas(_ text: String) -> String {
        quoted(text.unicodeScalars.map(\.value)) { Unicode.Scalar($0).map { String($0) } ?? "" }
    }

    private static func quoted(_ units: [UInt32], escape: (UInt32) -> String) -> String {
        let parts = units.map { unit in
            switch unit {
            case 0x22: "\\\""
            case 0x5C: "\\\\"
            case 0x0A: "\\n"
            case 0x0D: "\\r"
            case 0x20..<0x7F: String(Unicode.Scalar(UInt8(unit)))
            default: escape(unit)
            }
        }
        return "\"\(parts.joined())\""
    }
}
