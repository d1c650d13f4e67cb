internal import MillraceStreams

/// Changes the case of UTF-8 text without decoding it, if each character keeps its length.
enum LetterCase {
    case lower, upper, title

    // The lowercase form of the sigma depends on its neighbors in Spark.
    private static let lowerPairs = pairs { $0 == "Σ" ? "" : $0.properties.lowercaseMapping }
    private static let upperPairs = pairs { $0.properties.uppercaseMapping }
    private static let titlePairs = pairs { $0.properties.titlecaseMapping }

    /// By code point: the two bytes of the result, or 0 if it has another length.
    private static func pairs(_ mapping: (Unicode.Scalar) -> String) -> [UInt16] {
        (0..<0x800).map { (value: UInt32) -> UInt16 in
            let bytes = Array(mapping(Unicode.Scalar(value) ?? " ").utf8)
            return bytes.count == 2 ? UInt16(bytes[0]) << 8 | UInt16(bytes[1]) : 0
        }
    }

    /// Writes as many bytes as the text has. The target may be the text's own memory.
    /// - Returns: false if the text needs the full rules of Unicode.
    func write(_ text: Bytes, to target: UnsafeMutablePointer<UInt8>) -> Bool {
        writeASCIILetters(text, to: target)
        if text.isASCIIText { return true }
        guard text.isWellFormedUTF8 else { return false }

        let pairs =
            self == .lower ? Self.lowerPairs : self == .upper ? Self.upperPairs : Self.titlePairs
        for index in 0..<text.count where text[index] >= 0xC0 {
            guard text[index] < 0xE0 else {
                if Self.hasNoCase(text[index], text[index + 1]) { continue }
                return false
            }

            let pair = pairs[text.twoByteScalar(at: index)]
            guard pair != 0 else { return false }
            target[index] = UInt8(truncatingIfNeeded: pair &>> 8)
            target[index + 1] = UInt8(truncatingIfNeeded: pair)
        }
        return true
    }

    /// By the first two bytes: South Asian scripts, punctuation, CJK, Hangul and emoji.
    private static func hasNoCase(_ first: UInt8, _ second: UInt8) -> Bool {
        switch first {
        case 0xE2: second < 0x84
        case 0xEA: second >= 0xB0
        case 0xF0: second >= 0x9F
        default: first != 0xE1 && first != 0xEF
        }
    }

    /// Copies the text, and changes its ASCII letters eight bytes at a time.
    private func writeASCIILetters(_ text: Bytes, to target: UnsafeMutablePointer<UInt8>) {
        let ones: UInt64 = 0x0101_0101_0101_0101
        let first: UInt64 = self == .lower ? 65 : 97
        // Adding these sets a byte's high bit from the first letter on, and after the last one.
        let toFirst: UInt64 = ones &* (128 &- first)
        let pastLast: UInt64 = ones &* (102 &- first)

        var offset = 0
        while offset &+ 8 <= text.count {
            let word = text.eightBytes(at: offset)
            let low: UInt64 = word & (ones &* 127)
            let letters: UInt64 = ((low &+ toFirst) ^ (low &+ pastLast)) & ~word
            let changed: UInt64 = word ^ (letters &>> 2) & (ones &* 32)
            UnsafeMutableRawPointer(target + offset).storeBytes(of: changed, as: UInt64.self)
            offset &+= 8
        }
        for index in offset..<text.count {
            target[index] =
                self == .lower ? text[index].asciiLowercased : text[index].asciiUppercased
        }
    }

    /// Like `write`, in lower case with title case at the start and after each space.
    static func writeCapitalized(_ text: Bytes, to target: UnsafeMutablePointer<UInt8>) -> Bool {
        guard lower.write(text, to: target) else { return false }

        for index in 0..<text.count where index == 0 || text[index &- 1] == 32 {
            let first = target + index
            first.pointee = first.pointee.asciiUppercased
            guard first.pointee & 0xE0 == 0xC0 else { continue }

            let letter = Bytes(rebasing: text[index..<index + 2])
            guard title.write(letter, to: first) else { return false }
        }
        return true
    }
}

extension FunctionFactory {
    /// A function of one string, whose result usually has the same length.
    /// - Parameters:
    ///   - write: fills the result, or returns false.
    ///   - general: computes the other rows.
    func mappingBytes(
        _ write: @escaping (Bytes, UnsafeMutablePointer<UInt8>) -> Bool,
        otherwise general: @escaping RowFunction
    ) -> RowFunction {
        return { [frame] call in
            let text = call.text(0)
            let target = try frame.allocate(text.count)
            guard write(text, target) else { return try general(call) }
            call.set(text: Bytes(start: target, count: text.count))
        }
    }
}
