internal import CMillracePCRE
internal import MillraceStreams
internal import SQLValues

/// A regular expression with Java's syntax and results. One thread may use it at a time.
///
/// RE2 matches it in linear time where RE2 agrees with Java. PCRE2 matches the other patterns and
/// texts by backtracking, within limits. Every text must be valid UTF-8.
final class JavaRegex {
    let source: String
    private let tree: JavaRegexNode
    private let limits: JavaRegexParser.Limits
    private let groupCount: Int
    let groupNames: [String: Int]
    private let linear: RegexMatcher?
    /// Compiled when it is first needed.
    private var backtracker: OpaquePointer?
    private let spans: UnsafeMutablePointer<Int>
    private let verdicts: ByteVerdicts?
    /// Holds the result of `dividingPairs`.
    private let halves = ValueWriter()
    /// Whether the latest `forEachMatch` can have a match in the middle of a character.
    private(set) var hasDividedPair = false
    /// Whether a search can stop there by itself, which takes a negated assertion. Java skips those
    /// places if the pattern can match such a character.
    private lazy var searchesInsidePairs =
        ["\\B", "(?!", "(?<!"].contains { source.contains($0) } && source.allSatisfy(\.isASCII)
        && ![".", "[^", "\\p", "\\P", "\\W", "\\S", "\\D", "\\x", "\\u"].contains {
            source.contains($0)
        }

    convenience init(_ pattern: Bytes) throws(ScriptError) { try self.init(text: pattern.decoded) }

    init(text pattern: String) throws(ScriptError) {
        var parser = JavaRegexParser(pattern)
        tree = try parser.parse()
        source = parser.source
        limits = parser.limits
        groupCount = parser.groupCount
        groupNames = parser.groupNames
        spans = .allocate(capacity: 2 * parser.groupCount + 2)
        verdicts = ByteVerdicts(tree)
        let text = Array(tree.text(isLinear: true).utf8)
        linear = text.withUnsafeBufferPointer { try? RegexMatcher($0) }
        if linear == nil { _ = try backtrackingProgram() }
    }

    deinit {
        if let backtracker { millrace_backtracker_free(backtracker) }
        spans.deallocate()
        verdicts?.deallocate()
    }

    /// A pattern in an error message.
    static func shown(_ pattern: String) -> String { "'\(pattern.prefix(500))'" }

    func hasGroup(_ group: Int64) -> Bool { group >= 0 && group <= groupCount }

    /// The bytes of a group in the latest match, which must include the group. Group 0 is the whole
    /// match. A group that did not take part is empty.
    subscript(group: Int64) -> Range<Int> {
        let span = spans + 2 * Int(group)
        return span[0] < 0 ? 0..<0 : span[0]..<span[1]
    }

    /// The start and the end of each group of the latest match, or -1.
    var bounds: UnsafePointer<Int> { UnsafePointer(spans) }

    func matches(_ text: Bytes) throws -> Bool {
        try search(text, from: 0, count: 0, isLinear: isLinear(for: text))
    }

    /// Finds the first match and its groups up to `lastGroup`.
    @inline(__always)
    func find(in text: Bytes, lastGroup: Int64 = 0) throws -> Bool {
        let isLinear = !limits.contains(.bounds) && isLinear(for: text)
        return try search(text, from: 0, count: spanCount(lastGroup), isLinear: isLinear)
    }

    /// Calls `body` with each match, until it returns false.
    /// - Parameter dividesPairs: After an empty match, Java also tries the middle of a surrogate
    ///   pair. Such a match is after two of the character's four bytes.
    @inline(__always)
    func forEachMatch(
        in whole: Bytes, lastGroup: Int64 = 0, dividesPairs: Bool = true,
        _ body: (Range<Int>) throws -> Bool
    ) throws {
        hasDividedPair = searchesInsidePairs && whole.hasOnlySymbolPairs
        var divided = hasDividedPair ? dividingPairs(whole) : nil
        let text = divided ?? whole
        let isLinear = !limits.contains(.bounds) && isLinear(for: text)
        var start = 0
        var skipsEmpty = false
        let count = spanCount(lastGroup)
        while try search(
            text, from: start, count: count, isLinear: isLinear, skipsEmpty: skipsEmpty)
        {
            let match = self[0]
            guard try body(match), !match.isEmpty || match.upperBound < text.count else { return }
            // \G refers to the start of the search, which must stay at the end of the match.
            start = match.upperBound
            skipsEmpty = match.isEmpty && limits.contains(.continues)
            guard match.isEmpty, !skipsEmpty else { continue }

            if dividesPairs, text[start] >= 0xF0 {
                let halves = divided ?? dividingPairs(text)
                divided = halves
                if try matchesEmpty(at: start + 2, in: halves, lastGroup, isLinear: isLinear) {
                    hasDividedPair = true
                    guard try body(self[0]) else { return }
                }
            }
            start = text.skipping(1, from: start)
        }
    }

    /// The text with two control characters of two bytes in place of each character of four. It is
    /// valid until the next call.
    @inline(never)
    private func dividingPairs(_ text: Bytes) -> Bytes {
        halves.reset()
        var index = 0
        while index < text.count {
            let isPair = text[index] >= 0xF0
            if isPair {
                halves.append(text: "\u{80}\u{80}")
            } else {
                halves.append(byte: text[index])
            }
            index += isPair ? 4 : 1
        }
        return halves.bytes
    }

    private func matchesEmpty(
        at offset: Int, in halves: Bytes, _ lastGroup: Int64, isLinear: Bool
    ) throws -> Bool {
        // A lookbehind reads the whole pair, so it cannot end in its middle.
        guard !source.contains("(?<=") else { return false }

        let count = spanCount(lastGroup)
        let isFound = try search(halves, from: offset, count: count, isLinear: isLinear)
        return isFound && self[0] == offset..<offset
    }

    private func spanCount(_ lastGroup: Int64) -> Int32 {
        Int32(min(max(lastGroup, 0), Int64(groupCount))) + 1
    }

    @inline(__always)
    private func isLinear(for text: Bytes) -> Bool {
        linear != nil && (limits.isEmpty || isWithinLimits(text))
    }

    private func isWithinLimits(_ text: Bytes) -> Bool {
        // The last bytes of U+0085, U+2028 and U+2029 also end other characters.
        func mayEndBreak(_ byte: UInt8) -> Bool {
            byte == 13 || byte == 0x85 || byte == 0xA8 || byte == 0xA9
        }
        if limits.contains(.finalLineBreak), let last = text.last, last == 10 || mayEndBreak(last) {
            return false
        }
        if limits.contains(.lines), text.isEmpty || text.contains(where: mayEndBreak) {
            return false
        }
        return !limits.contains(.unicodeText) || text.isASCIIText
    }

    @inline(__always)
    private func search(
        _ text: Bytes, from start: Int, count: Int32, isLinear: Bool, skipsEmpty: Bool = false
    ) throws -> Bool {
        guard isLinear else {
            return try backtrack(text, from: start, count: count, skipsEmpty: skipsEmpty)
        }
        guard let verdicts else {
            return linear?.find(
                in: text, isUTF8: true, from: start, spans: spans, count: Int(count)) ?? false
        }
        guard let match = verdicts.find(in: text, from: start) else {
            return searchAndLearn(text, from: start)
        }
        spans[0] = match.lowerBound
        spans[1] = match.upperBound
        return !match.isEmpty
    }

    @inline(never)
    private func searchAndLearn(_ text: Bytes, from start: Int) -> Bool {
        guard let linear else { return false }
        verdicts?.learn(text, from: start, by: linear)
        return linear.find(in: text, isUTF8: true, from: start, spans: spans, count: 1)
    }

    @inline(never)
    private func backtrack(
        _ text: Bytes, from start: Int, count: Int32, skipsEmpty: Bool
    ) throws -> Bool {
        let result = millrace_backtracker_find(
            try backtrackingProgram(), text.baseAddress, text.count, start, skipsEmpty, spans, count
        )
        guard result < 0 else { return result == 1 }
        throw DataError(
            "[REGEX_MATCH_LIMIT] the regular expression \(Self.shown(source)) exceeded the match "
                + "limit on a text of \(text.count) bytes; remove nested repetitions such as "
                + "(a+)+, or make them possessive, as in a++")
    }

    private func backtrackingProgram() throws(ScriptError) -> OpaquePointer {
        if let backtracker { return backtracker }
        let program = millrace_backtracker_compile(tree.text(isLinear: false))
        if let problem = millrace_backtracker_error(program) {
            defer { millrace_backtracker_free(program) }
            throw JavaRegexParser(source).invalid(String(cString: problem))
        }
        backtracker = program
        return program
    }
}

extension UnsafeBufferPointer<UInt8> {
    /// Whether it has characters of four bytes, and none of them can be a part of a word.
    fileprivate var hasOnlySymbolPairs: Bool {
        contains { $0 >= 0xF0 }
            && decoded.unicodeScalars.allSatisfy {
                $0.value < 0x10000 || !$0.properties.isIDContinue
            }
    }

    /// The text as Java encodes it, with a question mark for each half of a divided character.
    var withoutHalves: [UInt8] {
        var result: [UInt8] = []
        var rest = self[...]
        while let first = rest.first {
            let character = rest.prefix(Swift.max((~first).leadingZeroBitCount, 1))
            let isWhole = String(validating: character, as: UTF8.self) != nil
            if isWhole { result += character } else { result.append(UInt8(ascii: "?")) }
            rest = rest.dropFirst(isWhole ? character.count : 2)
        }
        return result
    }

    /// The text as Java decodes it, with U+FFFD for invalid bytes. It lasts as long as the batch.
    func validUTF8(_ frame: EvaluationFrame) throws -> Bytes {
        if isValidText { return self }
        let repaired = Array(decoded.utf8)
        let copy = try frame.allocate(repaired.count)
        copy.initialize(from: repaired, count: repaired.count)
        return Bytes(start: copy, count: repaired.count)
    }
}
