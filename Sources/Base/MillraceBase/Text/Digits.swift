extension BinaryInteger {
    /// The digits of a number that is not negative, after zeros if there are fewer than `width`.
    package func padded(_ width: Int, radix: Int = 10) -> String {
        let digits = String(self, radix: radix)
        return String(repeating: "0", count: Swift.max(width - digits.utf8.count, 0)) + digits
    }
}

extension Sequence<UInt8> {
    /// Two lower-case hexadecimal digits for each byte.
    package var hexText: String {
        let digits = Array("0123456789abcdef".utf8)
        let text = flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 15)]] }
        return String(decoding: text, as: UTF8.self)
    }
}

extension [UInt8] {
    /// Returns nil unless the text is pairs of hexadecimal digits.
    package init?(hexText text: String) {
        let digits = text.utf8.compactMap { Character(UnicodeScalar($0)).hexDigitValue }
        guard digits.count == text.utf8.count, digits.count % 2 == 0 else { return nil }
        self = stride(from: 0, to: digits.count, by: 2).map {
            UInt8(digits[$0] << 4 | digits[$0 + 1])
        }
    }
}

extension Int128 {
    /// The text of this number divided by 10^`scale`, with `scale` places.
    package func decimalText(scale: Int) -> String {
        let digits = magnitude.padded(scale + 1)
        let fraction = scale == 0 ? "" : ".\(digits.suffix(scale))"
        return "\(self < 0 ? "-" : "")\(digits.dropLast(scale))\(fraction)"
    }
}
