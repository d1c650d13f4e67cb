internal import MillraceStreams
internal import SQLValues

// SIMILAR TO, ILIKE, and the functions that use all matches of a regular expression. An invalid
// pattern that is computed per row is an error.
extension Functions {
    static let matching: [ScalarFunction] = [
        .function(
            "SIMILAR TO", isOperator: true,
            .fixed([.string, .string, .string], optional: 1, .boolean, check: checkSimilar)
        ) { site in
            let escape = site.operands.dropFirst(2).first?.literalValue?.stringValue
            let cache = PatternCache(for: site.operands[1]) {
                try RegularExpression(similarTo: $0, escape: escape?.unicodeScalars.first)
            }
            return { $0.set(boolean: try cache.compiled($0.text(1)).matches($0.text(0))) }
        },
        .rewrite("ILIKE", isOperator: true) { call throws(ScriptError) in
            var operands = try call.converted([.string, .string, .string], optional: 1)
            for index in operands.indices {
                if let text = operands[index].literalValue?.stringValue {
                    operands[index] = .text(text.lowercased())
                } else if index < 2 {
                    operands[index] = try resolve("LOWER", [operands[index]], in: call.dialect)
                }
            }
            return try resolve("LIKE", operands, in: call.dialect)
        },
        .function("REGEXP_COUNT", .fixed([.string, .string], .int, check: checkExpression)) {
            $0.matchCount()
        },
        .function("REGEXP_INSTR", .fixed([.string, .string], .int, check: checkExpression)) {
            $0.matchPosition()
        },
        .rewrite("REGEXP_SUBSTR") { call throws(ScriptError) in
            try resolve("REGEXP_EXTRACT", call.converted([.string, .string]), in: call.dialect)
        },
        .function("REGEXP_EXTRACT_ALL", .allGroups) { $0.allGroups() },
        .function(
            "REGEXP_SPLIT_TO_ARRAY",
            .fixed([.string, .string], .array(.string), check: checkExpression)
        ) { site in
            let cache = site.expressionCache(isSeparator: true)
            return site.building { call, output in
                try cache.compiled(call.text(1)).split(call.text(0)) { output.append(bytes: $0) }
            }
        },
        .function("STR_TO_MAP", .pairs) { $0.pairs() },
    ]

    private static func checkSimilar(_ operands: [BoundExpression]) throws(ScriptError) {
        let escape = try escapeCharacter(among: operands)?.unicodeScalars.first
        try operands[1].checkLiteral { text throws(ScriptError) in
            _ = try RegularExpression(similarTo: text, escape: escape)
        }
    }
}

extension TypingRule {
    fileprivate static let allGroups = TypingRule { call, kernel throws(ScriptError) in
        var operands = try call.converted([.string, .string, .bigint], optional: 1)
        if operands.count == 2 { operands.append(.literal(.integer(1), .bigint)) }
        try Functions.checkExpression(operands)
        return kernel.call(operands, .array(.string))
    }

    fileprivate static let pairs = TypingRule { call, kernel throws(ScriptError) in
        var operands = try call.converted([.string, .string, .string], optional: 2)
        operands += [BoundExpression.text(","), .text("=")].dropFirst(operands.count - 1)
        for pattern in operands.dropFirst() {
            try pattern.checkLiteral { text throws(ScriptError) in _ = try RegularExpression(text) }
        }
        return kernel.call(operands, .map(key: .string, value: .string))
    }
}

extension RegularExpression {
    /// Calls `body` with each match and the offset at which its search began.
    func forEachMatch(in text: Bytes, _ body: (Range<Int>, Int) throws -> Void) rethrows {
        var start = 0
        while let match = find(in: text, from: start) {
            try body(match, start)
            if match.isEmpty, match.upperBound == text.count { return }
            start = match.isEmpty ? text.skipping(1, from: match.upperBound) : match.upperBound
        }
    }

    /// Calls `body` with the parts between matches. An empty match does not create an empty part.
    fileprivate func split(_ text: Bytes, _ body: (Bytes) -> Void) {
        var start = 0
        forEachMatch(in: text) { match, _ in
            if match.isEmpty, match.lowerBound == start || match.lowerBound == text.count { return }
            body(Bytes(rebasing: text[start..<match.lowerBound]))
            start = match.upperBound
        }
        body(Bytes(rebasing: text[start...]))
    }
}

extension FunctionFactory {
    fileprivate func matchCount() -> RowFunction {
        let cache = expressionCache()
        return { call in
            var count: Int64 = 0
            try cache.compiled(call.text(1)).forEachMatch(in: call.text(0)) { _, _ in count += 1 }
            call.set(integer: count)
        }
    }

    fileprivate func matchPosition() -> RowFunction {
        let cache = expressionCache()
        return { call in
            let text = call.text(0)
            guard let match = try cache.compiled(call.text(1)).find(in: text) else {
                return call.set(integer: 0)
            }
            call.set(integer: Int64(Bytes(rebasing: text[..<match.lowerBound]).codePointCount + 1))
        }
    }

    fileprivate func allGroups() -> RowFunction {
        let cache = expressionCache()
        return building { call, output in
            let text = call.text(0)
            let group = call.integer(2)
            let expression = try cache.compiled(call.text(1))
            guard expression.hasGroup(group) else {
                throw DataError(
                    "the regular expression has no group \(group); group 0 is the whole match")
            }
            expression.forEachMatch(in: text) { match, start in
                let span = group == 0 ? match : expression.find(in: text, from: start, group: group)
                guard let span else { return output.appendNull() }
                output.append(bytes: Bytes(rebasing: text[span]))
            }
        }
    }

    fileprivate func pairs() -> RowFunction {
        let betweenPairs = expressionCache(isSeparator: true)
        let inPair = expressionCache(at: 2, isSeparator: true)
        let entries = ValueWriter()
        return building { call, output in
            let separator = try inPair.compiled(call.text(2))
            entries.reset()
            try betweenPairs.compiled(call.text(1)).split(call.text(0)) { pair in
                guard !pair.isEmpty else { return }
                guard let match = separator.find(in: pair) else {
                    entries.append(bytes: pair)
                    return entries.appendNull()
                }
                entries.append(bytes: Bytes(rebasing: pair[..<match.lowerBound]))
                entries.append(bytes: Bytes(rebasing: pair[match.upperBound...]))
            }
            output.append(distinctEntries: entries.bytes)
        }
    }
}
