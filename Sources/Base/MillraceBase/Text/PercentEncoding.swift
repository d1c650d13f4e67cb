/// The `%XX` escapes of URLs and paths. The styles differ in the bytes that they escape.
package enum PercentEncoding {
    /// Escapes all but the unreserved characters of RFC 3986.
    case component
    /// Like `component`, but keeps `/`.
    case path
    /// As in an HTML form, where a space is `+`.
    case form
    /// Escapes `%`, control characters and all outside ASCII, as gRPC's messages do.
    case header

    // The other styles keep characters outside ASCII, because Spark decodes each `%XX` in a path
    // as one character and not as a byte of UTF-8.

    /// Escapes all ASCII other than letters, digits and `-._`.
    case portable
    /// Escapes what Spark escapes in the names of partition directories.
    case hive
    /// Escapes what Java's `URI` escapes in a path.
    case uri

    package func escapes(_ byte: UInt8) -> Bool {
        let isPlain =
            (byte | 0x20) &- 0x61 < 26 || byte &- 0x30 < 10 || byte == UInt8(ascii: "-")
            || byte == UInt8(ascii: ".") || byte == UInt8(ascii: "_")
        guard !isPlain else { return false }

        return switch self {
        case .component: byte != UInt8(ascii: "~")
        case .path: byte != UInt8(ascii: "~") && byte != UInt8(ascii: "/")
        case .form: byte != UInt8(ascii: "*")
        case .header: byte < 0x20 || byte > 0x7E || byte == UInt8(ascii: "%")
        case .portable: byte < 0x80
        case .hive: byte < 0x20 || "\"#%'*/:=?\\{[]^\u{7F}".utf8.contains(byte)
        case .uri: byte <= 0x20 || "\"#%<>?[\\]^`{|}\u{7F}".utf8.contains(byte)
        }
    }

    /// - Parameter target: Has room for three times the text.
    /// - Returns: the length of the result.
    package func encode(
        _ text: UnsafeBufferPointer<UInt8>, to target: UnsafeMutableBufferPointer<UInt8>
    ) -> Int {
        func digit(_ value: UInt8) -> UInt8 { value &+ (value < 10 ? 0x30 : 0x37) }

        var count = 0
        for byte in text {
            if !escapes(byte) {
                target[count] = byte
            } else if byte == 0x20, self == .form {
                target[count] = UInt8(ascii: "+")
            } else {
                target[count] = UInt8(ascii: "%")
                target[count &+ 1] = digit(byte >> 4)
                target[count &+ 2] = digit(byte & 15)
                count &+= 2
            }
            count &+= 1
        }
        return count
    }

    package func encoded(_ text: String) -> String {
        var text = text
        return text.withUTF8 { bytes in
            String(unsafeUninitializedCapacity: 3 * bytes.count) { encode(bytes, to: $0) }
        }
    }

    /// Decodes every style.
    /// - Parameters:
    ///   - isForm: Whether `+` is a space.
    ///   - target: Has room for the text.
    /// - Returns: the length of the result, and whether each `%` has two hexadecimal digits. One
    ///   without them stays.
    package static func decode(
        _ text: UnsafeBufferPointer<UInt8>, isForm: Bool,
        to target: UnsafeMutableBufferPointer<UInt8>
    ) -> (count: Int, isValid: Bool) {
        func value(at index: Int) -> UInt8? {
            guard index < text.count else { return nil }
            if text[index] &- 0x30 < 10 { return text[index] &- 0x30 }
            return (text[index] | 0x20) &- 0x61 < 6 ? (text[index] | 0x20) &- 87 : nil
        }

        var result = (count: 0, isValid: true)
        var index = 0
        while index < text.count {
            var byte = text[index]
            if byte != UInt8(ascii: "%") {
                if isForm, byte == UInt8(ascii: "+") { byte = 0x20 }
            } else if let high = value(at: index &+ 1), let low = value(at: index &+ 2) {
                byte = high << 4 | low
                index &+= 2
            } else {
                result.isValid = false
            }
            target[result.count] = byte
            result.count &+= 1
            index &+= 1
        }
        return result
    }

    package static func decoded(
        _ text: some Sequence<UInt8>, isForm: Bool = false
    ) -> (bytes: [UInt8], isValid: Bool) {
        let source = Array(text)
        var isValid = true
        let bytes = [UInt8](unsafeUninitializedCapacity: source.count) { target, count in
            (count, isValid) = source.withUnsafeBufferPointer {
                decode($0, isForm: isForm, to: target)
            }
        }
        return (bytes, isValid)
    }

    package static func decodedText(_ text: some Sequence<UInt8>, isForm: Bool = false) -> String {
        String(decoding: decoded(text, isForm: isForm).bytes, as: UTF8.self)
    }
}
