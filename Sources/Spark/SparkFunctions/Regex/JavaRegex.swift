internal import CMillraceRegex
internal import MillraceStreams
internal import SQLValues

/// A regular expression with Java's syntax and results. One thread may use it at a time.
///
/// RE2 matches it in linear time where RE2 agrees with Java. PCRE2 matches the other patterns and
/// texts by backtracking, within limits. Every text must be valid UTF-8.
final class JavaRegex {
    private let source: String
    private let tree: JavaRegexNode
    private let limits: JavaRegexParser.Limits
    private let groupCount: Int
    let groupNames: [String: Int]
    /// Called where Java would continue a search in the middle of a surrogate pair.
    var onSkippedSurrogate: (() -> Void)?
    private var linear: OpaquePointer?
    /// Compiled when it is first needed.
    private var backtracker: OpaquePointer?
    private let spans: UnsafeMutablePointer<Int>

    convenience init(_ pattern: Bytes) throws(ScriptError) { try self.init(text: pattern.decoded) }

    init(text pattern: String) throws(ScriptError) {
        var parser = JavaRegexParser(pattern)
        tree = try parser.parse()
        (source, limits) = (parser.source, parser.limits)
        (groupCount, groupNames) = (parser.groupCount, parser.groupNames)
        spans = .allocate(capacity: 2 * parser.groupCount + 2)
        let text = Array(tree.text(isLinear: true).utf8)
        let program = millrace_regex_compile(text, text.count)
        if millrace_regex_error(program) == nil {
            linear = program
        } else {
            millrace_regex_free(program)
            _ = try backtrackingProgram()
        }
    }

    deinit {
        if let linear { millrace_regex_free(linear) }
        if let backtracker { millrace_backtracker_free(backtracker) }
        spans.deallocate()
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

    func matches(_ text: Bytes) throws -> Bool {
        try search(text, from: 0, count: 0, isLinear: isLinear(for: text))
    }

    /// Finds the first match and its groups up to `lastGroup`.
    func find(in text: Bytes, lastGroup: Int64 = 0) throws -> Bool {
        let isLinear = !limits.contains(.bounds) && isLinear(for: text)
        return try search(text, from: 0, count: spanCount(lastGroup), isLinear: isLinear)
    }

    /// Calls `body` with each match, until it returns false.
    func forEachMatch(
        in text: Bytes, lastGroup: Int64 = 0, _ body: (Range<Int>) throws -> Bool
    ) throws {
        let isLinear = !limits.contains(.bounds) && isLinear(for: text)
        var (start, skipsEmpty) = (0, false)
        while try search(
            text, from: start, count: spanCount(lastGroup), isLinear: isLinear,
            skipsEmpty: skipsEmpty)
        {
            let match = self[0]
            guard try body(match), !match.isEmpty || match.upperBound < text.count else { return }
            if match.isEmpty, text[match.upperBound] >= 0xF0 { onSkippedSurrogate?() }

            // \G refers to the start of the search, which must stay at the end of the match.
            (start, skipsEmpty) = (match.upperBound, match.isEmpty && limits.contains(.continues))
            if match.isEmpty, !skipsEmpty { start = text.skipping(1, from: start) }
        }
    }

    private func spanCount(_ lastGroup: Int64) -> Int32 {
        Int32(min(max(lastGroup, 0), Int64(groupCount))) + 1
    }

    private func isLinear(for text: Bytes) -> Bool {
        guard linear != nil else { return false }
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
        return !limits.contains(.unicodeText) || text.hasOnlyASCII
    }

    private func search(
        _ text: Bytes, from start: Int, count: Int32, isLinear: Bool, skipsEmpty: Bool = false
    ) throws -> Bool {
        if isLinear, let linear {
            return millrace_regex_find(linear, text.baseAddress, text.count, start, spans, count)
        }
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
    fileprivate var hasOnlyASCII: Bool { reduce(0, |) < 128 }

    /// The text as Java decodes it, with U+FFFD for invalid bytes. It lasts as long as the batch.
    func validUTF8(_ frame: EvaluationFrame) throws -> Bytes {
        if hasOnlyASCII || String(validating: self, as: UTF8.self) != nil { return self }
        let repaired = Array(decoded.utf8)
        let copy = try frame.allocate(repaired.count)
        copy.initialize(from: repaired, count: repaired.count)
        return Bytes(start: copy, count: repaired.count)
    }
}
