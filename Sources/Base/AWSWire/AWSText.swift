internal import MillraceBase

extension UInt8 {
    /// Whether the byte is an ASCII letter or digit.
    package var isAlphanumeric: Bool { (self | 0x20) &- 0x61 < 26 || self &- 0x30 < 10 }
}

/// The text encodings of AWS requests and responses.
package enum AWSText {
    /// Lower-case hexadecimal digits.
    package static func hex(_ bytes: [UInt8]) -> String {
        let digits = Array("0123456789abcdef".utf8)
        let text = bytes.flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 15)]] }
        return String(decoding: text, as: UTF8.self)
    }

    /// Percent-encodes all bytes except the unreserved characters of RFC 3986.
    package static func percentEncoded(_ text: String, keepingSlashes: Bool = false) -> String {
        let kept = (keepingSlashes ? "-._~/" : "-._~").utf8
        var result = ""
        for byte in text.utf8 {
            if byte.isAlphanumeric || kept.contains(byte) {
                result.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                result += "%" + hex([byte]).uppercased()
            }
        }
        return result
    }

    /// Decodes a key in a listing with `encoding-type=url`, where `+` is a space.
    /// - Returns: nil for an invalid escape or invalid UTF-8.
    package static func formDecoded(_ text: String) -> String? {
        var (bytes, rest) = ([UInt8](), text.utf8.makeIterator())
        func digit() -> Int? { rest.next().flatMap { Character(Unicode.Scalar($0)).hexDigitValue } }
        while let byte = rest.next() {
            if byte == UInt8(ascii: "%") {
                guard let high = digit(), let low = digit() else { return nil }
                bytes.append(UInt8(high << 4 | low))
            } else {
                bytes.append(byte == UInt8(ascii: "+") ? UInt8(ascii: " ") : byte)
            }
        }
        return String(validating: bytes, as: UTF8.self)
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
