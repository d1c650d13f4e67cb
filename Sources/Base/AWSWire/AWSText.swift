internal import MillraceBase

extension UInt8 {
    /// Whether the byte is an ASCII letter or digit.
    package var isAlphanumeric: Bool { (self | 0x20) &- 0x61 < 26 || self &- 0x30 < 10 }
}

/// The text encodings of AWS requests and responses.
package enum AWSText {
    /// Decodes a key in a listing with `encoding-type=url`, where `+` is a space.
    /// - Returns: nil for an invalid escape or invalid UTF-8.
    package static func formDecoded(_ text: String) -> String? {
        let (bytes, isValid) = PercentEncoding.decoded(text.utf8, isForm: true)
        return isValid ? String(validating: bytes, as: UTF8.self) : nil
    }

    /// Removes ASCII white space, control characters and a byte order mark from both ends.
    package static func stripped(_ text: some StringProtocol) -> String {
        var scalars = String(text).unicodeScalars.drop { $0 <= " " || $0 == "\u{FEFF}" }
        while let last = scalars.last, last <= " " { scalars = scalars.dropLast() }
        return String(scalars)
    }

    /// The first 400 characters of a server's first line, with control characters escaped.
    package static func firstLine(_ text: String) -> String {
        let scalars = stripped(text).unicodeScalars.prefix { $0 != "\n" && $0 != "\r" }
        return String(String.UnicodeScalarView(scalars.prefix(400))).escapedForDisplay()
    }
}
