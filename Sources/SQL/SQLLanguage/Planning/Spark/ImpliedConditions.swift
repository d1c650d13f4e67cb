/// The filters that Spark's optimizer derives from an operator. They drop only rows that have no
/// result, so they matter only below a watermark.
enum ImpliedConditions {
    static func of(
        _ relation: Relation, onInput side: Int
    ) throws(ScriptError) -> [BoundExpression] {
        switch relation.kind {
        case .filter(let condition):
            // A condition that passes the watermark itself needs no further test.
            let marks = TimeMarks().of(relation)
            let staying = condition.conjuncts.filter { test in
                !test.isDeterministicInSpark || test.usedColumns.contains { marks[$0].delay != nil }
            }
            return try nullTests(of: Set(staying.flatMap(\.requiredColumns)), in: relation)
        case .tableFunction(.unnest, let arguments, false):
            let value = arguments[0].callName == "RETYPED" ? arguments[0].operands[0] : arguments[0]
            guard value.columnIndex != nil else { return [] }

            let size = try Functions.resolve("CARDINALITY", [value])
            return [try Functions.resolve(">", [size, .literal(.integer(0), .int)])]
        case .join(let join) where join.origin == .written:
            let dropsUnmatched =
                side == 0 ? [.inner, .right, .semi].contains(join.kind) : !join.kind.padsLeft
            return dropsUnmatched ? try of(join, relation.inputs, side: side) : []
        default: return []
        }
    }

    private static func of(
        _ join: JoinSpec, _ inputs: [Relation], side: Int
    ) throws(ScriptError) -> [BoundExpression] {
        let width = inputs[0].fields.count
        let own = side == 0 ? 0..<width : width..<width + inputs[1].fields.count
        let conditions = join.condition?.conjuncts ?? []
        let untested = Set(conditions.flatMap(\.requiredColumns)).intersection(own)
            .subtracting(conditions.flatMap(\.nullRejectedColumns))
        var found = try nullTests(of: Set(untested.map { $0 - own.lowerBound }), in: inputs[side])

        for condition in conditions where condition.isDeterministic {
            if let part = try part(of: condition, within: own) {
                found.append(part.mappingColumns { $0 - own.lowerBound })
            }

            guard let key = JoinDraft.Key(condition, width: width), !key.matchesNull else {
                continue
            }
            let sides = [key.left, key.right]
            guard sides[side].unwidened.columnIndex != nil, sides[1 - side].columnIndex != nil
            else { continue }

            // `PredicatePushdown` has added the tests for NULL.
            let applied = filters(on: sides[side], in: inputs[side])
            let known = filters(on: sides[1 - side], in: inputs[1 - side]).filter {
                !applied.contains($0) && ($0.callName != "NOT" || $0.nullRejectedColumns.isEmpty)
            }
            found += known.map { $0.substituting([sides[side]]) }
        }
        return found
    }

    private static func nullTests(
        of columns: Set<Int>, in rows: Relation
    ) throws(ScriptError) -> [BoundExpression] {
        try columns.sorted().map { column throws(ScriptError) in
            let isNull = try Functions.resolve("IS NULL", [rows.reference(to: column)])
            return try Functions.resolve("NOT", [isNull])
        }
    }

    /// What a condition with `OR` requires of some columns alone; nil if it requires nothing.
    private static func part(
        of condition: BoundExpression, within columns: Range<Int>
    ) throws(ScriptError) -> BoundExpression? {
        if condition.usedColumns.allSatisfy({ columns.contains($0) }) { return condition }
        guard let name = condition.callName, name == "AND" || name == "OR" else { return nil }

        var parts: [BoundExpression] = []
        for operand in condition.operands {
            if let found = try part(of: operand, within: columns) { parts.append(found) }
        }
        if name == "AND" { return parts.isEmpty ? nil : .all(parts) }
        return parts.count == condition.operands.count ? try Functions.resolve("OR", parts) : nil
    }

    /// The filters that a value has passed. They read it as column 0.
    private static func filters(on value: BoundExpression, in rows: Relation) -> [BoundExpression] {
        switch rows.kind {
        case .filter(let condition):
            var copies = WrittenCall.Copies()
            let tests = condition.conjuncts.filter(\.isDeterministic).map { test in
                test.replacingParts(&copies) { $0 == value ? .column(-1, $0.type) : nil }
            }
            return filters(on: value, in: rows.inputs[0])
                + tests.filter { $0.usedColumns == [-1] }.map { $0.mappingColumns { _ in 0 } }
        case .project(let expressions):
            let source = value.substituting(expressions)
            guard source.size <= SQLLimits.expressionSize else { return [] }
            return filters(on: source, in: rows.inputs[0])
        case .spark(.watermark), .spark(.deduplicate): return filters(on: value, in: rows.inputs[0])
        case .spark(.staticRows(let input)): return filters(on: value, in: input.relation)
        default: return []
        }
    }
}
