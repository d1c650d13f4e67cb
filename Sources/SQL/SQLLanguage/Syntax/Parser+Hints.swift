// Hints: `/*+ NAME(…), … */`. Only OPTIONS and Spark's `PartitionHint` have an effect.
extension Parser {
    /// The options of the hints that follow a table's name.
    func hintedOptions() throws(ScriptError) -> [SQLOption] {
        appliedHints.insert(index)
        var options: [SQLOption] = []
        for hint in current.hints {
            do throws(ScriptError) {
                try forEachItem(of: hint) { name, parser throws(ScriptError) in
                    guard name == "OPTIONS" else { return }
                    options += try parser.enclosedList(parser.option).map {
                        SQLOption($0.key, $0.value, at: hint.position)
                    }
                }
            } catch {
                guard hint.text.uppercased().contains("OPTIONS") else { continue }
                throw ScriptError("invalid hint: \(error.message)", at: hint.position)
            }
        }
        return options
    }

    /// The first hint on partitions that follows `SELECT`.
    func partitionHint() -> PartitionHint? {
        var found: PartitionHint?
        for hint in current.hints {
            // A hint that cannot be parsed is a comment.
            try? forEachItem(of: hint) { name, parser throws(ScriptError) in
                guard found == nil, let rule = PartitionHint.rules[name] else { return }
                found = try PartitionHint(rule, parameters: parser.enclosedList(parser.expression))
            }
        }
        return found
    }

    /// Warns about the hints before these tokens that have no effect.
    /// - Throws: for an OPTIONS hint that does not follow a table's name.
    func checkHints(before indices: ClosedRange<Int>) throws(ScriptError) {
        for index in indices {
            for hint in tokens[index].hints {
                var names: [String] = []
                // A hint that cannot be parsed is a comment.
                try? forEachItem(of: hint) { name, _ in names.append(name) }
                guard !names.contains("OPTIONS") || appliedHints.contains(index) else {
                    throw ScriptError(
                        "an OPTIONS hint must directly follow a table's name, before its alias",
                        at: hint.position)
                }
                warnings += names.filter { $0 != "OPTIONS" }.map { name in
                    let advice = name == "STATE_TTL" ? "; SET 'table.exec.state.ttl' instead" : ""
                    return ScriptError("the hint \(name) has no effect\(advice)", at: hint.position)
                }
            }
        }
    }

    /// Calls `body` with each name in a hint, and a parser that is at its arguments.
    private func forEachItem(
        of hint: Identifier, _ body: (String, Parser) throws(ScriptError) -> Void
    ) throws(ScriptError) {
        let parser = try Parser(hint.text, in: isSpark ? .spark : .flink)
        var depth = 0
        while parser.current.kind != .end {
            let token = parser.take()
            depth += token.keyword == "(" ? 1 : token.keyword == ")" ? -1 : 0
            if depth == 0, token.kind == .word { try body(token.keyword, parser) }
        }
    }
}
