/// Base64 as in RFC 4648.
package enum Base64 {
    /// The digits, and the value of each byte as a digit or -1.
    private struct Alphabet {
        let digits: [UInt8]
        let values: [Int32]

        init(endingWith last: String) {
            let letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
            let digits = Array((letters + last).utf8)
            self.digits = digits
            values = (0...UInt8.max).map { Int32(digits.firstIndex(of: $0) ?? -1) }
        }
    }

    private static let standard = Alphabet(endingWith: "+/")
    private static let urlSafe = Alphabet(endingWith: "-_")

    /// The most bytes that `encode` writes.
    package static func encodedLength(of count: Int) -> Int { (count + 2) / 3 * 4 }

    /// Encodes with the standard alphabet and padding, or with the URL alphabet and no padding.
    /// - Returns: the length of the text.
    package static func encode(
        _ bytes: UnsafeBufferPointer<UInt8>, forURL: Bool = false,
        to target: UnsafeMutableBufferPointer<UInt8>
    ) -> Int {
        let digits = (forURL ? urlSafe : standard).digits
        var count = 0
        for start in stride(from: 0, to: bytes.count, by: 3) {
            var group = Int(bytes[start]) << 16
            if start &+ 1 < bytes.count { group |= Int(bytes[start &+ 1]) << 8 }
            if start &+ 2 < bytes.count { group |= Int(bytes[start &+ 2]) }
            for index in 0..<4 {
                target[count &+ index] = digits[group &>> (18 &- 6 &* index) & 63]
            }
            count &+= 4
        }

        let used = (bytes.count * 4 + 2) / 3
        for index in used..<count { target[index] = UInt8(ascii: "=") }
        return forURL ? used : count
    }

    package static func encode(_ bytes: some Collection<UInt8>, forURL: Bool = false) -> String {
        Array(bytes).withUnsafeBufferPointer { source in
            String(unsafeUninitializedCapacity: encodedLength(of: source.count)) {
                encode(source, forURL: forURL, to: $0)
            }
        }
    }

    /// Decodes a text without its padding.
    /// - Parameter target: Has room for three quarters of the digits.
    /// - Returns: the number of bytes; nil for another character, or an impossible length.
    package static func decode(
        digits: UnsafeBufferPointer<UInt8>, url: Bool = false,
        to target: UnsafeMutableBufferPointer<UInt8>
    ) -> Int? {
        guard digits.count % 4 != 1 else { return nil }

        let values = (url ? urlSafe : standard).values
        var group: Int32 = 0
        var bits: Int32 = 0
        var count = 0
        for digit in digits {
            let value = values[Int(digit)]
            guard value >= 0 else { return nil }
            group = group &<< 6 | value
            bits &+= 6
            guard bits >= 8 else { continue }
            bits &-= 8
            target[count] = UInt8(truncatingIfNeeded: group &>> bits)
            count &+= 1
        }
        return count
    }

    /// Decodes the standard alphabet with optional padding, or the URL alphabet without padding.
    /// - Returns: nil for any other character, or for a length that no encoder produces.
    package static func decode(_ text: some Collection<UInt8>, url: Bool = false) -> [UInt8]? {
        var digits = Array(text)
        if !url, digits.count % 4 == 0 {
            for _ in 0..<2 where digits.last == UInt8(ascii: "=") { digits.removeLast() }
        }

        var found: Int?
        let bytes = [UInt8](unsafeUninitializedCapacity: digits.count * 3 / 4) { target, count in
            found = digits.withUnsafeBufferPointer { decode(digits: $0, url: url, to: target) }
            count = found ?? 0
        }
        return found == nil ? nil : bytes
    }
}
