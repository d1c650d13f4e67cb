/// Resolved `ORDER BY`, `LIMIT` and `OFFSET` clauses.
struct Ordering {
    var values: [BoundExpression] = []
    /// One for each value. Their columns are set when the values are computed.
    var keys: [SortKey] = []
    var limit: Int64?
    var offset: Int64 = 0
    var position: SourcePosition?

    var dropsRows: Bool { limit != nil || offset > 0 }
}

// OVER, ORDER BY and LIMIT.
extension SelectBinder {
    func resolveOrder(of query: QuerySyntax, keepsOrder: Bool) throws(ScriptError) {
        ordering = Ordering(
            limit: query.limit, offset: query.offset ?? 0,
            position: query.order.first?.expression.position ?? query.position)
        for item in expandingAll(query.order) {
            var value = try bind(numberOrExpression: item.expression, in: .orderBy)
            guard
                !isDistinct || outputs.contains(value)
                    || dialect.ordersDistinctByExpressions && derives(value)
            else {
                throw ScriptError(
                    "with DISTINCT, ORDER BY can use only selected columns; select this expression",
                    at: item.expression.position)
            }
            value = try dialect.sortable(value)
            let key = try Self.sortKey(item, value, column: 0)
            guard keepsOrder || ordering.dropsRows else { continue }
            ordering.values.append(value)
            ordering.keys.append(key)
        }
        if ordering.keys.isEmpty, !query.order.isEmpty {
            let message =
                "ORDER BY without LIMIT has no effect in a subquery, a WITH item or an operand of "
                + "a set operation; move it to the outer query, or add LIMIT directly after it"
            binder.catalog.warn(ScriptError(message, at: ordering.position))
        }
        guard ordering.keys.count > SQLLimits.columns else { return }
        throw ScriptError(
            "ORDER BY has more than the limit of \(SQLLimits.columns) columns",
            at: ordering.position)
    }

    /// Whether the outputs determine the value.
    private func derives(_ value: BoundExpression) -> Bool {
        outputs.contains(value)
            || value.columnIndex == nil && value.deferredIndex == nil && value.randomCalls.isEmpty
                && value.operands.allSatisfy(derives)
    }

    static func sortKey(
        _ item: OrderSyntax, _ value: BoundExpression, column: Int
    ) throws(ScriptError) -> SortKey {
        guard !value.type.isNested else {
            throw ScriptError(
                "cannot order by a value of type \(value.type); order by its fields or elements",
                at: item.expression.position)
        }
        return SortKey(column, isDescending: item.isDescending, nullsFirst: item.nullsFirst)
    }

    /// Adds a sort or a top-N, which may append a column.
    func order(partition: [Int]) throws(ScriptError) {
        guard ordering.dropsRows || !ordering.keys.isEmpty else { return }
        rows.position = ordering.position
        let fields = rows.fields.map { SQLField($0.name, $0.type) }
        let needsNoRows = ordering.limit == 0 && binder.catalog.settings.applies(.earlyLimits)
        if binder.catalog.settings.isBounded || needsNoRows, partition.isEmpty {
            return try rows.add(
                .sort(ordering.keys, limit: ordering.limit, offset: ordering.offset), fields: fields
            )
        }
        if !ordering.dropsRows, partition.isEmpty, !ordering.keys[0].isDescending,
            rows.fields[ordering.keys[0].column].clock != nil
        {
            return try rows.add(
                .sort(ordering.keys, limit: nil, offset: 0),
                fields: rows.fields.withoutClocks(except: [ordering.keys[0].column]))
        }
        guard let limit = ordering.limit else {
            throw ScriptError(
                partition.isEmpty
                    ? "without LIMIT, a streaming query cannot have OFFSET, and ORDER BY must "
                        + "start with an ascending time attribute; order by the WATERMARK column, "
                        + "add LIMIT or run with --bounded"
                    : "OFFSET without LIMIT is not supported in a correlated subquery",
                at: ordering.position)
        }
        guard limit > 0 else { return try rows.filter([.literal(.boolean(false), .boolean)]) }
        var rank = RankSpec(
            partition: partition, order: ordering.keys,
            limit: min(limit, .max - ordering.offset) + ordering.offset)
        rank.appendsNumber = ordering.offset > 0
        guard rank.appendsNumber else { return try rows.add(.rank(rank), fields: fields) }
        try rows.add(.rank(rank), fields: fields + [SQLField("$f\(fields.count)", .bigint)])
        let bounds = [rows.column(fields.count), .literal(.integer(ordering.offset), .bigint)]
        try rows.filter([try Functions.resolve(">", bounds)])
    }

    // MARK: OVER

    /// A window with the clauses of the named window that it extends.
    func extended(_ window: OverSyntax) throws(ScriptError) -> OverSyntax {
        guard let name = window.base else { return window }
        guard var base = namedWindows[name.text] else {
            throw .unknown(
                "window", name.text, among: namedWindows.keys.sorted(), at: name.position)
        }
        guard window.partition.isEmpty, window.order.isEmpty || base.order.isEmpty,
            window.frame == nil || base.frame == nil
        else {
            throw ScriptError(
                "a window that extends '\(name.text)' can only add a missing ORDER BY or frame",
                at: name.position)
        }
        base.order += window.order
        base.frame = base.frame ?? window.frame
        return base
    }

    func overCall(
        _ function: AggregateFunction, _ syntax: CallSyntax, _ window: OverSyntax
    ) throws(ScriptError) -> BoundExpression {
        try require(
            clause.allowsOver, "OVER", "compute it in a subquery",
            condition: "WINDOW_FUNCTION_NOT_ALLOWED_IN_CLAUSE")
        let window = try extended(window)
        if function.needsOver { try dialect.checkWindow(window, of: syntax.name) }
        var (call, operands) = try resolveCall(function, syntax, in: .over)
        var over = OverSpec(partition: [], order: [], frame: .range(preceding: nil), calls: [call])
        for key in try bind(window.partition, in: .over) {
            over.partition.append(operands.count)
            operands.append(key)
        }
        for item in window.order {
            let value = try dialect.sortable(try bind(item.expression, in: .over))
            over.order.append(try Self.sortKey(item, value, column: operands.count))
            operands.append(value)
        }
        over.frame = try frame(window.frame, order: over.order.map { operands[$0.column].type })
        return deferring(.over(over), operands, type: call.type, at: syntax.name.position)
    }

    func overCalls(in values: [BoundExpression]) -> [BoundExpression] {
        deferredNodes(in: values) { if case .over = $0 { true } else { false } }
    }

    /// Adds one relation for each distinct window. Each ranking function gets its own, after the
    /// others, so that the planner can turn it into a top-N.
    func computeOver(in values: [BoundExpression]) throws(ScriptError) {
        var nodes = overCalls(in: values)
        guard !nodes.isEmpty else { return }

        // The arguments and the window of a call can have further calls.
        try computeOver(in: nodes.flatMap(\.operands))
        nodes.removeAll { computed[$0] != nil }

        let inputs = try compute(correlationKeys + nodes.flatMap(\.operands))
        var remaining = try rows.indices(of: inputs)[...]
        let shared = Array(remaining.prefix(correlationKeys.count))
        remaining.removeFirst(shared.count)
        var windows = IndexedSet<OverSpec>()
        var rankings = [(OverSpec, [BoundExpression])]()
        var members: [Int: (calls: [AggregateCall], nodes: [BoundExpression])] = [:]
        for node in nodes {
            guard case .over(var over) = deferredItem(node) else { continue }
            let columns = Array(remaining.prefix(node.operands.count))
            remaining.removeFirst(columns.count)
            over.partition = shared + over.partition.map { columns[$0] }
            over.order = over.order.mappingColumns { columns[$0] }
            if over.calls[0].function.numbering != nil {
                rankings.append((over, [node]))
                continue
            }
            let call = over.calls.removeLast().mappingColumns { columns[$0] }
            let index = windows.index(adding: over)
            members[index, default: ([], [])].calls.append(call)
            members[index]?.nodes.append(node)
        }
        let aggregations = windows.elements.enumerated().map { index, over in
            var over = over
            over.calls = members[index]?.calls ?? []
            return (over, members[index]?.nodes ?? [])
        }
        for (over, nodes) in try schedule(aggregations, rankings) {
            let first = rows.width
            rows.position = positions[nodes[0]] ?? position
            try rows.append(.over(over), RelationBuilder.fields(of: over.calls, from: first))
            for (index, node) in nodes.enumerated() { computed[node] = rows.column(first + index) }
        }
        rows.position = position
    }
}
