internal import MillraceStreams
internal import SQLValues

// LIKE, regular expressions and JSON paths. A regular expression or a path that is computed per row
// and is invalid matches nothing.
extension Functions {
    static let patterns: [ScalarFunction] = [
        .function(
            "LIKE", .fixed([.string, .string, .string], optional: 1, .boolean, check: checkLike)
        ) { site in
            let escape = site.operands.count > 2 ? site.operands[2].literalValue?.stringValue : nil
            let cache = PatternCache(for: site.operands[1]) {
                try LikeMatcher(LikePattern($0, escape: Array((escape ?? "").utf8)))
            }
            if case .bytes(let pattern) = site.operands[1].literalValue,
                let matcher = try? pattern.withUnsafeBufferPointer(cache.compiled)
            {
                return { $0.set(boolean: matcher.matches($0.text(0))) }
            }
            return { $0.set(boolean: try cache.compiled($0.text(1)).matches($0.text(0))) }
        },
        .function("JSON_VALUE", .fixed([.string, .string], .string, check: checkPath)) { site in
            let cache = PatternCache(for: site.operands[1]) { try JSONPath($0) }
            let located = site.jsonSpanAtPath()
            return { [frame = site.frame] call in
                if let located, let span = located.spans.spans(in: call)?[located.index] {
                    guard let value = span.part(of: call.text(0)), !value.isJSONNull,
                        !value.isJSONContainer
                    else { return }
                    guard value[0] == UInt8(ascii: "\"") else { return call.set(text: value) }
                    guard span.hasEscapes else { return call.set(text: value.betweenQuotes) }
                    return try call.set(
                        copying: JSONSearch.content(of: value, frame.scratch), frame)
                }

                guard let path = try? cache.compiled(call.text(1)),
                    let value = path.tree.lastValue(in: call.text(0), grammar: .loose),
                    !value.isJSONNull, !value.isJSONContainer
                else { return }
                try call.set(copying: JSONSearch.content(of: value, frame.scratch), frame)
            }
        },
        .function(
            "REGEXP", aliases: ["REGEXP_LIKE", "RLIKE"],
            .fixed([.string, .string], .boolean, check: checkExpression)
        ) { site in
            let cache = site.expressionCache()
            return {
                $0.set(boolean: (try? cache.compiled($0.text(1)))?.matches($0.text(0)) ?? false)
            }
        },
        .function(
            "REGEXP_EXTRACT",
            .fixed([.string, .string, .bigint], optional: 1, .string, check: checkExpression)
        ) { $0.groupExtraction() },
    ]

    private static func checkLike(_ operands: [BoundExpression]) throws(ScriptError) {
        let escape = Array((try escapeCharacter(among: operands) ?? "").utf8)
        try operands[1].checkLiteral { text throws(ScriptError) in
            _ = try LikePattern(text, escape: escape)
        }
    }

    /// Returns the character after ESCAPE in LIKE or SIMILAR TO.
    static func escapeCharacter(among operands: [BoundExpression]) throws(ScriptError) -> String? {
        guard operands.count == 3, operands[2].literalValue != .null else { return nil }
        guard let text = operands[2].literalValue?.stringValue, text.unicodeScalars.count == 1
        else { throw ScriptError("ESCAPE requires a string literal with one character") }
        return text
    }

    private static func checkPath(_ operands: [BoundExpression]) throws(ScriptError) {
        try operands[1].checkLiteral { text throws(ScriptError) in _ = try JSONPath(text) }
    }

    static func checkExpression(_ operands: [BoundExpression]) throws(ScriptError) {
        let group = operands.count == 3 ? operands[2].literalValue?.integerValue : nil
        try operands[1].checkLiteral { text throws(ScriptError) in
            let expression = try RegularExpression(text)
            guard let group, !expression.hasGroup(group) else { return }
            throw ScriptError(
                "the regular expression has no group \(group); group 0 is the whole match")
        }
    }
}

extension BoundExpression {
    /// Calls `check` if the expression is a string literal.
    func checkLiteral(_ check: (Bytes) throws(ScriptError) -> Void) throws(ScriptError) {
        guard case .bytes(let text) = literalValue else { return }
        try text.withUnsafeBufferPointer(check)
    }
}

extension FunctionFactory {
    fileprivate func groupExtraction() -> RowFunction {
        let cache = expressionCache()
        let hasGroup = operands.count > 2
        let general: RowFunction = { call in
            let text = call.text(0)
            let expression = try? cache.compiled(call.text(1))
            let span = expression?.find(in: text, group: hasGroup ? call.integer(2) : 0)
            if let span { call.set(text: text[span]) }
        }
        guard let (shared, group) = groupSpans(syntax: .flink) else { return general }

        return { call in
            let text = call.text(0)
            let spans = shared.spans(ofRow: call.row) { spans in
                guard text.count <= Int32.max, let expression = try? cache.compiled(call.text(1)),
                    expression.hasGroup(Int64(shared.width - 1))
                else { return false }

                shared.set(spans, to: expression.bounds(in: text, lastGroup: shared.width - 1))
                return true
            }
            guard let spans else { return try general(call) }
            if let part = spans[group].part(of: text) { call.set(text: part) }
        }
    }

    /// Compiles the regular expressions in an operand, and warns about a likely mistake in a
    /// constant one.
    func expressionCache(
        at index: Int = 1, isSeparator: Bool = false
    ) -> PatternCache<RegularExpression> {
        let constant = operands[index].literalValue?.stringValue
        let warn = warningOnce()
        return PatternCache(for: operands[index]) { [name] pattern in
            let expression = try RegularExpression(pattern)
            guard let constant, !constant.isEmpty else { return expression }
            let shown = String(constant.prefix(60)).quotedLiteral
            if let advice = RegularExpression.doubledBackslashAdvice(pattern) {
                warn { "in the regular expression \(shown), \(advice)" }
            } else if isSeparator, constant == "." || expression.matches(.empty) {
                warn {
                    "the separator \(shown) of \(name) is a regular expression that matches at "
                        + "every position; escape special characters, as in '\\|' or '\\.'"
                }
            }
            return expression
        }
    }
}

/// Keeps what the most recent pattern text was compiled to.
final class PatternCache<Compiled> {
    private let compile: (Bytes) throws -> Compiled
    private let isConstant: Bool
    private let text = ValueWriter()
    private var latest: Result<Compiled, DataError>?

    init(for operand: BoundExpression, _ compile: @escaping (Bytes) throws -> Compiled) {
        self.compile = compile
        isConstant = operand.literalValue != nil
    }

    func compiled(_ pattern: Bytes) throws -> Compiled {
        if let latest, isConstant || compareBytes(pattern, text.bytes) == 0 {
            return try latest.get()
        }
        text.reset().append(raw: pattern)
        let result = Result { try compile(pattern) }.mapError { DataError("\($0)") }
        latest = result
        return try result.get()
    }
}

/// Matches a `LIKE` pattern in linear time.
private final class LikeMatcher {
    /// The texts between the wildcards `%`.
    private let segments: UnsafeMutableBufferPointer<Bytes>
    /// Used if the pattern has the wildcard `_`.
    private let expression: RegularExpression?

    init(_ pattern: LikePattern) throws {
        expression = try Self.expression(for: pattern)
        segments = .allocate(capacity: pattern.segments.count)
        for (index, segment) in pattern.segments.enumerated() {
            let copy = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: segment.count)
            for offset in segment.indices { copy[offset] = segment[offset] ?? 0 }
            segments[index] = Bytes(copy)
        }
    }

    deinit {
        for segment in segments { segment.deallocate() }
        segments.deallocate()
    }

    private static func expression(for pattern: LikePattern) throws -> RegularExpression? {
        guard pattern.segments.contains(where: { $0.contains(nil) }) else { return nil }

        let parts = pattern.segments.map { segment in
            segment.flatMap { byte -> [UInt8] in
                guard let byte else { return Array(".".utf8) }
                return byte < 128 ? Array("\\x{\(String(byte, radix: 16))}".utf8) : [byte]
            }
        }
        let text = Array("(?s)^".utf8) + parts.joined(separator: ".*".utf8) + "$".utf8
        return try text.withUnsafeBufferPointer { try RegularExpression($0) }
    }

    func matches(_ text: Bytes) -> Bool {
        if let expression { return expression.matches(text) }

        let first = segments[0]
        guard segments.count > 1 else { return compareBytes(text, first) == 0 }

        let last = segments[segments.count - 1]
        let end = text.count - last.count
        guard end >= first.count,
            first.isEmpty || compareBytes(text.extracting(0..<first.count), first) == 0,
            last.isEmpty || compareBytes(text.extracting(end..<text.count), last) == 0
        else { return false }

        let middle = Bytes(start: text.baseAddress, count: end)
        var offset = first.count
        for index in 1..<segments.count - 1 {
            guard let found = middle.find(segments[index], from: offset) else { return false }
            offset = found + segments[index].count
        }
        return true
    }
}
