internal import MillraceBase
internal import MillraceStreams
package import SQLEngine
internal import SQLValues

// The stages that split text, and that turn arrays of terms into vectors.
extension KernelInput {
    /// A kernel that writes an array of strings.
    private func terms(
        make: @escaping @Sendable () -> (Bytes, ValueWriter) throws -> Void
    ) -> BoundExpression {
        kernel(.array(.string)) {
            let output = ValueWriter()
            let write = make()
            return { call in
                guard !call.isNull(0) else { throw nullError }
                try write(call.bytes(0), output.reset())
                try call.set(bytes: output.bytes)
            }
        }
    }

    /// `Tokenizer`, over text in lower case. Like Java's `split`, it drops only the trailing empty
    /// tokens.
    package var tokens: BoundExpression {
        terms {
            { text, output in
                func isSpace(_ byte: UInt8) -> Bool { byte == 32 || (9...13).contains(byte) }
                guard !text.isEmpty else { return output.append(bytes: text) }
                var start = 0
                var end = text.count
                while end > 0, isSpace(text[end - 1]) { end -= 1 }
                guard end > 0 else { return }
                for index in 0...end where index == end || isSpace(text[index]) {
                    output.append(bytes: Bytes(rebasing: text[start..<index]))
                    start = index + 1
                }
            }
        }
    }

    /// `RegexTokenizer`, over the result of `split` or `regexp_extract_all`.
    /// - Parameter shortest: In UTF-16 code units.
    package func tokens(shortest: Int, areSplit: Bool) -> BoundExpression {
        terms {
            { encoded, output in
                var reader = ValueReader(encoded)
                var count = 0
                var end = 0
                while let term = reader.bytes() {
                    count += 1
                    let length = term.reduce(0) { $0 + ($1 >= 0xF0 ? 2 : $1 >> 6 == 2 ? 0 : 1) }
                    if length >= shortest { output.append(bytes: term) }
                    if length > 0 { end = output.count }
                }
                if areSplit, count > 1 { output.reset(to: end) }
            }
        }
    }

    /// `StopWordsRemover`.
    /// - Parameter locale: nil if the case matters.
    package func removing(_ words: [String], ignoringCaseIn locale: String?) -> BoundExpression {
        // Spark takes the whole name as the language, so tr_TR has no Turkish rules.
        let isTurkic = locale == "tr" || locale == "az"
        @Sendable func lowered(_ text: String) -> String {
            guard isTurkic else { return text.lowercased() }
            return String(text.map { $0 == "I" ? "ı" : $0 == "İ" ? "i" : $0 }).lowercased()
        }
        let stopWords = TermIndex(locale == nil ? words : words.map(lowered))
        return terms {
            { encoded, output in
                var reader = ValueReader(encoded)
                while !reader.isAtEnd {
                    guard let term = reader.bytes() else {
                        output.appendNull()
                        continue
                    }
                    var number = stopWords.number(of: term)
                    if number == nil, locale != nil,
                        term.contains(where: { $0 >= 0x80 || (65...90).contains($0) })
                    {
                        var text = lowered(String(decoding: term, as: UTF8.self))
                        number = text.withUTF8(stopWords.number)
                    }
                    if number == nil { output.append(bytes: term) }
                }
            }
        }
    }

    /// `NGram`.
    package func grams(length: Int) -> BoundExpression {
        terms {
            let gram = ValueWriter()
            var words: [Bytes?] = []
            return { encoded, output in
                var reader = ValueReader(encoded)
                words.removeAll(keepingCapacity: true)
                while !reader.isAtEnd { words.append(reader.bytes()) }
                for first in 0..<max(words.count - length + 1, 0) {
                    gram.reset()
                    for index in first..<first + length {
                        if index > first { gram.append(ascii: " ") }
                        if let word = words[index] {
                            gram.append(raw: word)
                        } else {
                            gram.append(text: "null")
                        }
                    }
                    output.append(bytes: gram.bytes)
                }
            }
        }
    }

    /// `HashingTF`, over an array of strings, numbers or booleans.
    /// - Parameter asSpark2: Whether strings get the hash of the SQL function `hash`.
    package func hashed(size: Int, isBinary: Bool, asSpark2: Bool) -> BoundExpression {
        let element = value.type.children.first ?? .string
        let storage = element.storage
        let isWide = element == .bigint || element == .double
        return counts(size: size, isBinary: isBinary, least: 0) { reader in
            func hash(_ bits: UInt64) -> Int32 {
                withUnsafeBytes(of: bits.littleEndian) {
                    Murmur3.hash(.init(rebasing: $0[..<(isWide ? 8 : 4)]), seed: 42)
                }
            }
            let code =
                switch storage {
                case .integer: reader.integer().map { hash(UInt64(bitPattern: $0)) }
                case .real:
                    reader.real().map { hash(isWide ? $0.bitPattern : .init(Float($0).bitPattern)) }
                case _ where asSpark2:
                    reader.bytes().map { Int32(bitPattern: Murmur3.sparkHash($0, seed: 42)) }
                default: reader.bytes().map { Murmur3.hash(.init($0), seed: 42) }
                }
            let remainder = Int(code ?? 42) % size
            return remainder < 0 ? remainder + size : remainder
        }
    }

    /// `CountVectorizer`.
    /// - Parameter least: A count, or a fraction of the row's terms if it is below 1.
    package func counted(_ vocabulary: TermIndex, isBinary: Bool, least: Double) -> BoundExpression
    {
        counts(size: vocabulary.count, isBinary: isBinary, least: least) {
            $0.bytes().flatMap(vocabulary.number)
        }
    }

    /// - Parameter feature: Reads the next term.
    private func counts(
        size: Int, isBinary: Bool, least: Double,
        feature: @escaping @Sendable (inout ValueReader) -> Int?
    ) -> BoundExpression {
        kernel(.vector) {
            let slot = VectorSlot()
            var found: [Int] = []
            return { call in
                guard !call.isNull(0) else { throw nullError }
                var reader = ValueReader(call.bytes(0))
                var total = 0.0
                found.removeAll(keepingCapacity: true)
                while !reader.isAtEnd {
                    if let index = feature(&reader) { found.append(index) }
                    total += 1
                }
                found.sort()
                slot.vector.reset(size: size, isSparse: true)
                var start = 0
                for end in found.indices where end + 1 == found.count || found[end + 1] > found[end]
                {
                    let count = Double(end + 1 - start)
                    if count >= (least >= 1 ? least : least * total) {
                        slot.vector.append(isBinary ? 1 : count, at: found[end])
                    }
                    start = end + 1
                }
                try slot.write(to: call)
            }
        }
    }
}
