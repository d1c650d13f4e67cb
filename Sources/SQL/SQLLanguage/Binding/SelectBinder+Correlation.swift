// Subqueries as joins, from the side of the subquery: its conditions on the enclosing query's
// columns become join conditions.
extension SelectBinder {
    /// Whether the query aggregates all rows, and its expressions can be computed after a join.
    var isGlobalAggregate: Bool {
        guard groups?.isGlobal ?? !groupCalls.isEmpty, ordering.limit != 0, ordering.offset == 0
        else { return false }
        let outermost = deferredNodes(in: outputs + having) { _ in true }
        return outermost.allSatisfy { deferredItem($0)?.needsGroups == true }
    }

    /// Adds the relations of a subquery.
    /// - Parameter domain: gives the distinct values of the parameters in the enclosing query.
    func finish(
        as kind: Subquery.Kind, domain: () throws(ScriptError) -> Relation
    ) throws(ScriptError) -> Subquery.Rows {
        let correlated = conditions.filter(Self.usesParameters)
        conditions.removeAll(where: Self.usesParameters)
        let (isGlobal, isGrouped) = (isGlobalAggregate, groups != nil || !groupCalls.isEmpty)
        if kind != .scalar, !isGrouped, !ordering.dropsRows, overCalls(in: outputs).isEmpty,
            !correlated.contains(where: \.hasDeferred)
        {
            try filter(conditions)
            let values = try compute(kind == .exists ? [] : outputs)
            return Subquery.Rows(relation: rows.relation, conditions: correlated, values: values)
        }
        let groups = groups ?? Groups()
        guard
            correlated.isEmpty || isGlobal || !isGrouped || groups.window != nil
                || !groups.sets.contains([])
        else {
            throw ScriptError(
                "a correlated subquery that aggregates all rows is not supported with grouping "
                    + "sets, OVER, OFFSET or another subquery in SELECT or HAVING; use a join",
                at: position)
        }
        // SINGLE_VALUE must not fail for keys that the enclosing query never asks for.
        let needsCheck = kind == .scalar && !isGlobal && (ordering.limit ?? 2) > 1
        let links = try link(correlated, usingEqualities: !needsCheck, domain: domain)
        if isGlobal { return try globalAggregate(links) }
        let count = outputs.count
        _ = try finish()
        var (values, keys) = (Array(rows.columns[..<count]), Array(rows.columns[count...]))
        if needsCheck {
            let call = AggregateCall(.singleValue, [0], type: values[0].type)
            try rows.aggregate(keys: Array(count..<rows.width), calls: [call])
            (values, keys) = ([rows.column(keys.count)], rows.columns.dropLast())
        }
        return Subquery.Rows(
            relation: rows.relation, conditions: try Self.compare(links, keys), values: values)
    }

    /// How a correlation key is compared with an expression of the parameters.
    private typealias Link = (comparison: String, outer: BoundExpression)

    /// Sets `correlationKeys`. Equalities give them directly. Other conditions are applied to the
    /// product of the rows and the parameters' values, which then are the keys.
    private func link(
        _ correlated: [BoundExpression], usingEqualities: Bool,
        domain: () throws(ScriptError) -> Relation
    ) throws(ScriptError) -> [Link] {
        guard !correlated.isEmpty else { return [] }
        let equalities = correlated.compactMap(Self.sides)
        if usingEqualities, equalities.count == correlated.count {
            correlationKeys = equalities.map(\.inner)
            return equalities.map { ("=", $0.outer) }
        }
        let width = rows.width
        try rows.join(.inner, try domain(), on: [])
        conditions += correlated.map {
            $0.replacingColumns { .column($0 < 0 ? width - 1 - $0 : $0, $1) }
        }
        correlationKeys = Array(rows.columns[width...])
        return correlationKeys.enumerated().map {
            ("IS NOT DISTINCT FROM", .column(-1 - $0, $1.type))
        }
    }

    private func globalAggregate(_ links: [Link]) throws(ScriptError) -> Subquery.Rows {
        (groups, ordering) = (groups ?? Groups(), Ordering())
        let calls = groupCalls.compactMap { node -> AggregateCall? in
            if case .aggregate(let call) = deferredItem(node) { call } else { nil }
        }
        try filter(conditions)
        try aggregate()
        // The left join gives NULL if there are no rows, which is right for all but COUNT.
        var columns = rows.columns
        for (index, call) in zip(columns.indices.suffix(calls.count), calls)
        where call.function == .count {
            columns[index] = try Functions.resolve(
                "COALESCE", [columns[index], .literal(.integer(0), call.type)])
        }
        return Subquery.Rows(
            relation: rows.relation, conditions: try Self.compare(links, correlationKeys),
            values: outputs.map { $0.replacingColumns { index, _ in columns[index] } },
            having: BoundExpression.all(having).replacingColumns { index, _ in columns[index] })
    }

    private static func compare(
        _ links: [Link], _ keys: [BoundExpression]
    ) throws(ScriptError) -> [BoundExpression] {
        try zip(links, keys).map { link, key throws(ScriptError) in
            try Functions.resolve(link.comparison, [link.outer, key])
        }
    }

    private static func usesParameters(_ expression: BoundExpression) -> Bool {
        expression.usedColumns.contains { $0 < 0 }
    }

    /// The sides of an equality between the subquery's columns and its parameters.
    private static func sides(
        _ condition: BoundExpression
    ) -> (inner: BoundExpression, outer: BoundExpression)? {
        guard condition.callName == "=", !condition.hasDeferred,
            let inner = condition.operands.first(where: {
                !$0.usedColumns.isEmpty && !usesParameters($0)
            }),
            let outer = condition.operands.first(where: { $0.usedColumns.allSatisfy { $0 < 0 } })
        else { return nil }
        return (inner, outer)
    }
}
