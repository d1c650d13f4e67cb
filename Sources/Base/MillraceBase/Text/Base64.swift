/// Base64 as in RFC 4648.
package enum Base64 {
    private static let letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
    private static let standard = Array((letters + "+/").utf8)
    private static let urlSafe = Array((letters + "-_").utf8)

    /// Encodes with the standard alphabet and padding, or with the URL alphabet and no padding.
    package static func encode(_ bytes: some Collection<UInt8>, forURL: Bool = false) -> String {
        let alphabet = forURL ? urlSafe : standard
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count / 3 * 4 + 4)
        var (bits, bitCount) = (0, 0)
        for byte in bytes {
            (bits, bitCount) = ((bits << 8 | Int(byte)) & 0xFFFF, bitCount + 8)
            while bitCount >= 6 {
                bitCount -= 6
                text.append(alphabet[bits >> bitCount & 63])
            }
        }
        if bitCount > 0 { text.append(alphabet[bits << (6 - bitCount) & 63]) }
        while !forURL, text.count % 4 != 0 { text.append(UInt8(ascii: "=")) }
        return String(decoding: text, as: UTF8.self)
    }

    /// Decodes the standard alphabet with optional padding, or the URL alphabet without padding.
    /// - Returns: nil for any other character, or for a length that no encoder produces.
    package static func decode(_ text: some Collection<UInt8>, url: Bool = false) -> [UInt8]? {
        let digits = text.prefix { $0 != UInt8(ascii: "=") }
        let padding = text[digits.endIndex...]
        guard digits.count % 4 != 1 else { return nil }
        if !padding.isEmpty {
            guard !url, padding.count <= 2, text.count % 4 == 0,
                padding.allSatisfy({ $0 == UInt8(ascii: "=") })
            else { return nil }
        }
        let alphabet = url ? urlSafe : standard
        var bytes: [UInt8] = []
        var (bits, bitCount) = (0, 0)
        for character in digits {
            guard let value = alphabet.firstIndex(of: character) else { return nil }
            (bits, bitCount) = ((bits << 6 | value) & 0xFFFF, bitCount + 6)
            if bitCount >= 8 {
                bitCount -= 8
                bytes.append(UInt8(truncatingIfNeeded: bits >> bitCount))
            }
        }
        return bytes
    }
}
