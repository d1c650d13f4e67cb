// Joins with FOR SYSTEM_TIME AS OF.
extension OperatorSelection {
    /// The right side of a join, as expressions over the table below its projects and filters.
    private struct JoinedTable {
        var base: Relation
        var columns: [BoundExpression]
        var conditions: [BoundExpression] = []
    }

    func temporalJoin(
        _ original: Relation, _ draft: JoinDraft, time: Int
    ) throws(ScriptError) -> Relation {
        guard draft.kind == .inner || draft.kind == .left else {
            throw ScriptError("FOR SYSTEM_TIME AS OF requires an inner join or a LEFT JOIN")
        }
        guard let clock = draft.left.fields[time].clock else {
            let name = original.inputs[0].fields[time].name
            throw ScriptError(Self.timeAttributeAdvice("FOR SYSTEM_TIME AS OF", name))
        }
        var table = joinedTable(draft.right, skipsWatermark: clock == .processing)
        var draft = draft
        var uniqueKeys = table.base.uniqueKeys + Self.declaredKeys(of: table.base)
        var version = table.base.fields.firstIndex { $0.clock == .event }
        if case .rank(let rank) = table.base.kind, !rank.appendsNumber,
            let order = rank.deduplicationOrder(of: table.base.inputs[0]), order.isDescending,
            table.base.inputs[0].fields[order.column].clock == clock
        {
            // Each input row of a keep-last deduplication is a version.
            table.base = table.base.inputs[0]
            uniqueKeys = [Set(rank.partition)]
            version = order.column
        }
        let shifted = { [width = draft.width] (expression: BoundExpression) in
            expression.mappingColumns { $0 + width }
        }
        let columns = draft.left.references + table.columns.map(shifted)
        draft.right = table.base
        draft.conditions =
            table.conditions.map(shifted) + draft.conditions.map { $0.substituting(columns) }
        guard draft.conditions.allSatisfy({ $0.size <= SQLLimits.expressionSize }) else {
            throw ScriptError("the join condition is too large; simplify it or the joined view")
        }
        if clock == .processing, Self.isExternal(table.base) {
            draft.timing = .lookup
            draft.extractStoredKeys(among: Set(table.base.fields.indices))
            guard !draft.keys.isEmpty else {
                throw ScriptError(
                    "a lookup join requires an equality with a stored column of the right table; "
                        + "add one to ON, and cast its left side to the type of that column")
            }
        } else {
            draft.timing = .temporal(left: time, right: clock == .event ? version : nil)
            try Self.checkVersions(of: draft, time: time, version: version, uniqueKeys: uniqueKeys)
            try draft.extractVersionKey(among: uniqueKeys)
        }
        return finish(original, draft, rightColumns: try draft.padded(table.columns))
    }

    /// Removes projects and filters. A filter must apply to the version that a row joins, instead
    /// of hiding that version.
    private func joinedTable(_ relation: Relation, skipsWatermark: Bool) -> JoinedTable {
        let whole = JoinedTable(base: relation, columns: relation.references)
        if case .watermark = relation.kind, skipsWatermark {
            return joinedTable(relation.inputs[0], skipsWatermark: true)
        }
        guard relation.isRowwise, !relation.rowExpressions.contains(where: \.isUnrepeatable) else {
            return whole
        }
        var table = joinedTable(relation.inputs[0], skipsWatermark: skipsWatermark)
        let expressions = relation.rowExpressions.map { $0.substituting(table.columns) }
        guard expressions.allSatisfy({ $0.size <= 1000 }) else { return whole }
        if case .filter = relation.kind {
            table.conditions += expressions[0].conjuncts
        } else {
            table.columns = expressions
        }
        return table
    }

    private static func isExternal(_ relation: Relation) -> Bool {
        guard case .scan(let table, _) = relation.kind else { return false }
        return ["jdbc", "filesystem"].contains(table[option: "connector"])
    }

    /// The PRIMARY KEY of a table. Append-only rows with equal keys are versions of one row.
    private static func declaredKeys(of relation: Relation) -> [Set<Int>] {
        switch relation.kind {
        case .scan(let table, let columns):
            let key = table.primaryKey.compactMap { columns.firstIndex(of: .path([$0])) }
            return key.isEmpty ? [] : [Set(key)]
        case .watermark: return declaredKeys(of: relation.inputs[0])
        case .project(let expressions):
            return declaredKeys(of: relation.inputs[0]).compactMap(expressions.places)
        default: return []
        }
    }

    private static func checkVersions(
        of draft: JoinDraft, time: Int, version: Int?, uniqueKeys: [Set<Int>]
    ) throws(ScriptError) {
        let field = draft.left.fields[time]
        if field.clock == .event {
            guard let version else {
                throw ScriptError(
                    "a temporal join by event time requires an event time on the right side; "
                        + "declare a WATERMARK there, or join AS OF a PROCTIME() column")
            }
            let type = draft.right.fields[version].type
            guard type.isInstant == field.type.isInstant else {
                throw ScriptError(
                    "the event times of a temporal join are \(field.type) and \(type); "
                        + "declare both with the same type")
            }
        }
        guard uniqueKeys.isEmpty else { return }
        throw ScriptError(
            "the right side of a temporal join has no key; declare a PRIMARY KEY, or join a view "
                + "that keeps the last row of each key with ROW_NUMBER")
    }
}

extension JoinDraft {
    /// Moves one equality for each of these right columns to `keys`, if there is one.
    fileprivate mutating func extractStoredKeys(among columns: Set<Int>) {
        var open = columns
        var remaining = [BoundExpression]()
        for condition in conditions {
            guard var key = Key(condition, width: width, allowsConstant: true),
                let column = key.right.unwidened.columnIndex, open.contains(column),
                key.right.columnIndex != nil || key.right.type.isInteger
            else {
                remaining.append(condition)
                continue
            }
            if key.right.columnIndex == nil {
                // A left value that does not fit the stored type becomes NULL and has no match.
                if key.matchesNull { remaining.append(condition) }
                key.right = key.right.unwidened
                key.left = BoundExpression(.cast(orNull: true), [key.left], type: key.right.type)
            }
            open.remove(column)
            keys.append(key.left.canFail ? protecting(key, by: remaining[...]) : key)
        }
        conditions = remaining
    }

    fileprivate mutating func extractVersionKey(among uniqueKeys: [Set<Int>]) throws(ScriptError) {
        for columns in uniqueKeys {
            var draft = self
            draft.extractStoredKeys(among: columns)
            if draft.keys.count == columns.count { return self = draft }
        }
        let names = (uniqueKeys.first ?? []).sorted().map { right.fields[$0].name }
        throw ScriptError(
            "a temporal join requires an equality for each key column of the right side "
                + "(\(names.joined(separator: ", "))); add them to ON, with equal types")
    }

    /// The right columns for evaluation after the join: NULL for a left row without a match.
    fileprivate func padded(_ columns: [BoundExpression]) throws(ScriptError) -> [BoundExpression] {
        guard kind == .left, columns.contains(where: { $0.columnPath == nil }) else {
            return columns
        }
        var witness = keys.first { !$0.matchesNull }?.right
        if case .temporal(_, let time?) = timing { witness = right.reference(to: time) }
        guard let witness else {
            throw ScriptError(
                "a LEFT JOIN by processing time to a table with computed columns requires a key "
                    + "that is compared with '='")
        }
        let isNull = BoundExpression(.call(.isNull), [witness], type: .boolean)
        let hasMatch = BoundExpression(.call(.not), [isNull], type: .boolean)
        return columns.map { $0.columnPath == nil ? $0.guarded(by: hasMatch) : $0 }
    }
}
