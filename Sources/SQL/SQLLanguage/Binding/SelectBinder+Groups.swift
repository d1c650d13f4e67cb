/// A resolved `GROUP BY` clause.
struct Groups {
    /// The most grouping sets of one query. Each is a separate aggregation.
    static let setsMax = 1024

    /// `TUMBLE(…)`, `HOP(…)` or `SESSION(…)` among the keys.
    struct Window {
        var function: Identifier
        var time: BoundExpression
        var timePosition: SourcePosition
        var intervals: [(value: Int64, position: SourcePosition)]
    }

    var keys = IndexedSet<BoundExpression>()
    /// Indices into `keys`.
    var sets: [Set<Int>] = [[]]
    var window: Window?
    /// Set for Spark's grouping sets, of which the empty one has no result without input rows.
    var requiresRows = false

    /// Whether all rows form one group.
    var isGlobal: Bool { sets == [[]] && window == nil && !requiresRows }
}

// GROUP BY and aggregate functions.
extension SelectBinder {
    private static let windowFunctions = ["TUMBLE", "HOP", "SESSION"]
    /// The index of each bound among `window_start`, `window_end` and `window_time`.
    private static let windowBounds = ["START": 0, "END": 1, "ROWTIME": 2, "PROCTIME": 2]
    static let groupFunctions = Set(
        ["GROUPING", "GROUPING_ID"] + windowFunctions
            + windowFunctions.flatMap { name in windowBounds.keys.map { "\(name)_\($0)" } })

    func resolveGroups(_ items: [SelectSyntax.Grouping]) throws(ScriptError) {
        var groups = Groups()
        for item in items {
            if case .expressions(let list) = item, list.count == 1,
                try resolveWindow(list[0], in: &groups)
            {
                continue
            }
            if case .expressions = item {
            } else {
                groups.requiresRows = dialect.groupingSetsRequireRows
            }
            let choices = try sets(of: item, in: &groups)
            guard groups.sets.count * choices.count <= Groups.setsMax else { throw tooManySets }
            try binder.budget.spend(groups.sets.count * groups.keys.elements.count, at: position)
            groups.sets = groups.sets.flatMap { set in choices.map(set.union) }
        }
        // GROUPING SETS (()) alone is an ordinary aggregate of all rows.
        if groups.sets.count == 1, groups.keys.elements.isEmpty { groups.requiresRows = false }
        self.groups = groups
    }

    private var tooManySets: ScriptError {
        ScriptError(
            "GROUP BY has more than the limit of \(Groups.setsMax) grouping sets; list the ones "
                + "you need with GROUPING SETS", at: position)
    }

    private func sets(
        of item: SelectSyntax.Grouping, in groups: inout Groups
    ) throws(ScriptError) -> [Set<Int>] {
        switch item {
        case .expressions(let list): return try keys([list], in: &groups)
        case .declared(let list):
            _ = try keys([list], in: &groups)
            return [[]]
        case .sets(let items):
            var all: [Set<Int>] = []
            for item in items {
                all += try sets(of: item, in: &groups)
                guard all.count <= Groups.setsMax else { throw tooManySets }
            }
            return all
        case .rollup(let lists):
            guard lists.count < Groups.setsMax else { throw tooManySets }
            let parts = try keys(lists, in: &groups)
            return (0...parts.count).reversed().map { Set(parts[..<$0].joined()) }
        case .cube(let lists):
            guard lists.count <= Groups.setsMax.trailingZeroBitCount else { throw tooManySets }
            return try keys(lists, in: &groups).reduce([[]]) { sets, part in
                sets.flatMap { [$0.union(part), $0] }
            }
        }
    }

    private func keys(
        _ lists: [[ExpressionSyntax]], in groups: inout Groups
    ) throws(ScriptError) -> [Set<Int>] {
        var sets: [Set<Int>] = []
        for list in lists {
            var set: Set<Int> = []
            for syntax in list {
                let key = try bind(numberOrExpression: syntax, in: .groupBy)
                let refused = deferredNodes(in: [key]) {
                    if case .over = $0 { true } else { $0.needsGroups }
                }
                guard refused.isEmpty else {
                    throw ScriptError(
                        dialect.errorPrefix("GROUP_BY_AGGREGATE")
                            + "cannot group by the result of an aggregate or OVER function; "
                            + "compute it in a subquery", at: syntax.position)
                }
                let known =
                    dialect.matchesCommutedKeys
                    ? groups.keys.elements.first(where: key.isEquivalent) : nil
                set.insert(groups.keys.index(adding: known ?? key))
            }
            sets.append(set)
        }
        return sets
    }

    private func resolveWindow(
        _ syntax: ExpressionSyntax, in groups: inout Groups
    ) throws(ScriptError) -> Bool {
        guard dialect.hasGroupWindowFunctions, case .call(let call) = syntax.kind,
            let time = call.arguments.first,
            Self.windowFunctions.contains(call.name.text.uppercased())
        else { return false }
        guard groups.window == nil else {
            throw ScriptError("GROUP BY can have only one window", at: syntax.position)
        }
        groups.window = Groups.Window(
            function: call.name, time: try bind(time, in: .groupBy), timePosition: time.position,
            intervals: try durations(Array(call.arguments.dropFirst())))
        return true
    }

    // MARK: Calls

    func aggregateCall(
        _ function: AggregateFunction, _ syntax: CallSyntax
    ) throws(ScriptError) -> BoundExpression {
        // An aggregate of the enclosing query's columns belongs to that query.
        if dialect.hasExtendedCorrelation, isSubquery, clause == .condition,
            let (call, operands) = try? resolveCall(function, syntax, in: .aggregate),
            case let columns = operands.flatMap(\.usedColumns), (columns.max() ?? 0) < 0
        {
            return deferring(.aggregate(call), operands, type: call.type, at: syntax.name.position)
        }
        try require(
            clause.allowsAggregates, "the aggregate function \(function.name)",
            clause == .condition ? "use HAVING" : "compute it in a subquery",
            condition: [.condition: "INVALID_WHERE_CONDITION", .groupBy: "GROUP_BY_AGGREGATE"][
                clause]
                ?? "NESTED_AGGREGATE_FUNCTION")
        let (call, operands) = try resolveCall(function, syntax, in: .aggregate)
        return deferring(.aggregate(call), operands, type: call.type, at: syntax.name.position)
    }

    /// `GROUPING`, or a function of a `GROUP BY` window.
    func groupCall(_ name: String, _ call: CallSyntax) throws(ScriptError) -> BoundExpression {
        guard !Self.windowFunctions.contains(name) else {
            throw ScriptError(
                "\(name) must be an item of GROUP BY; select \(name)_START or \(name)_END")
        }
        try require(clause.allowsAggregates, name, "use it in SELECT or HAVING")
        guard ((dialect.allowsEmptyGrouping ? 0 : 1)...63).contains(call.arguments.count) else {
            throw ScriptError("\(name) takes 1 to 63 arguments from GROUP BY")
        }
        let parts = name.split(separator: "_").map(String.init)
        guard let column = Self.windowBounds[parts[parts.count - 1]] else {
            return deferring(
                .grouping, try bind(call.arguments, in: .groupBy), type: .bigint,
                at: call.name.position)
        }
        let time = try bind(call.arguments[0], in: .groupBy)
        let intervals = try durations(Array(call.arguments.dropFirst())).map(\.value)
        return deferring(
            .windowBound(function: parts[0], intervals: intervals, column: column), [time],
            type: column == 2 ? time.type : .timestamp(precision: 3), at: call.name.position)
    }

    // MARK: Relations

    /// The aggregates and other per-group calls of all clauses.
    var groupCalls: [BoundExpression] {
        deferredNodes(in: outputs + having + qualify + ordering.values, where: \.needsGroups)
    }

    /// Adds the aggregation, if there is one, and rewrites the later clauses to read its columns.
    func aggregate() throws(ScriptError) {
        let nodes = groupCalls
        guard var groups = groups ?? (nodes.isEmpty ? nil : Groups()) else { return }
        let shared = correlationKeys.map { groups.keys.index(adding: $0) }
        groups.sets = groups.sets.map { $0.union(shared) }
        let keys = groups.keys.elements
        var aggregates: [(node: BoundExpression, call: AggregateCall)] = []
        for node in nodes {
            if case .aggregate(let call) = deferredItem(node) { aggregates.append((node, call)) }
        }
        // In Spark, a pandas aggregate of no rows has no result.
        if outputs.contains(where: \.callsPandasAggregate) { groups.requiresRows = true }
        let time = groups.window.map { [$0.time] } ?? []
        let inputs = try compute(keys + time + aggregates.flatMap(\.node.operands))
        var columns = try rows.indices(of: inputs)[...]
        let keyColumns = Array(columns.prefix(keys.count + time.count))
        columns.removeFirst(keyColumns.count)
        let calls = aggregates.map { node, call in
            defer { columns.removeFirst(node.operands.count) }
            return call.mappingColumns { columns[columns.startIndex + $0] }
        }
        let others = nodes.filter { if case .aggregate = deferredItem($0) { false } else { true } }
        let results = keys + aggregates.map(\.node) + others
        try binder.budget.spend(groups.sets.count * results.count, at: position)
        let branches = try groups.sets.map { set throws(ScriptError) in
            try branch(set, of: groups, columns: keyColumns, calls: calls, others: others)
        }
        let input = rows.fields
        rows = try RelationBuilder(union: branches, at: position)
        computed = [:]
        try readGroups(results, input: input)
    }

    /// Aggregates one grouping set.
    /// - Parameter columns: those of all keys, then the time of the window.
    /// - Returns: all keys, the calls, then the other per-group values.
    private func branch(
        _ set: Set<Int>, of groups: Groups, columns: [Int], calls: [AggregateCall],
        others: [BoundExpression]
    ) throws(ScriptError) -> Relation {
        var rows = rows
        var used = IndexedSet<Int>()
        let places = groups.keys.elements.indices.map {
            set.contains($0) ? used.index(adding: columns[$0]) : nil
        }
        let keys = used.elements
        if let window = groups.window, let time = columns.last {
            try binder.checkWindowTime(rows.fields[time], at: window.timePosition)
            let spec = try QueryBinder.window(
                window.function, intervals: window.intervals, time: time, partition: keys)
            rows.position = window.function.position
            try rows.add(
                .windowAggregate(spec, keys: keys, calls: calls),
                fields: keys.map { SQLField(rows.fields[$0].name, rows.fields[$0].type) }
                    + QueryBinder.windowFields(time: rows.fields[time])
                    + RelationBuilder.fields(of: calls, from: keys.count + 3))
        } else if keys.isEmpty, groups.requiresRows, !rows.relation.isStreaming {
            let constant = try rows.indices(of: [.literal(.boolean(true), .boolean)])
            try rows.aggregate(keys: constant, calls: calls)
        } else {
            try rows.aggregate(keys: keys, calls: calls)
        }
        var values = zip(places, groups.keys.elements).map {
            $0.map(rows.column) ?? .literal(.null, $1.type)
        }
        values += rows.columns.suffix(calls.count)
        for node in others {
            guard case .windowBound(let function, let intervals, let column) = deferredItem(node)
            else {
                values.append(try grouping(node, in: set, of: groups))
                continue
            }
            guard let window = groups.window, window.function.text.uppercased() == function,
                window.intervals.map(\.value) == intervals, [window.time] == node.operands
            else {
                throw ScriptError(
                    "this function requires GROUP BY \(function)(…) with the same arguments",
                    at: positions[node])
            }
            values.append(rows.column(keys.count + column))
        }
        try rows.project(values)
        return rows.relation
    }

    /// The value of `GROUPING`: one bit for each argument, set if the grouping set lacks it.
    private func grouping(
        _ node: BoundExpression, in set: Set<Int>, of groups: Groups
    ) throws(ScriptError) -> BoundExpression {
        var bits: Int64 = 0
        // Spark's `grouping_id()` stands for all keys.
        for operand in node.operands.isEmpty ? groups.keys.elements : node.operands {
            guard let key = groups.keys.index(of: operand) else {
                throw ScriptError(
                    "each argument of GROUPING must be in GROUP BY", at: positions[node])
            }
            bits = bits << 1 | (set.contains(key) ? 0 : 1)
        }
        return .literal(.integer(bits), .bigint)
    }

    /// Rewrites the later clauses over the aggregation, whose columns hold `results`.
    private func readGroups(_ results: [BoundExpression], input: [SQLField]) throws(ScriptError) {
        let columns = Dictionary(zip(results, results.indices)) { first, _ in first }
        let sizes = Set(results.map(\.size))
        var copies = WrittenCall.Copies()
        func grouped(_ call: WrittenCall?) -> WrittenCall? {
            call?.replacing(&copies) { part in
                if part.literalValue != nil { return nil }
                if sizes.contains(part.size), let index = columns[part] {
                    return rows.column(index)
                }
                // The function does not read this column, or reads it as a part of a key.
                return part.columnIndex.map { _ in BoundExpression(.deferred(-1), type: part.type) }
            }
        }
        func rewrite(_ value: BoundExpression) throws(ScriptError) -> BoundExpression {
            // Functions rely on literal operands staying literal.
            if value.literalValue != nil || value.columnIndex ?? 0 < 0 { return value }
            if sizes.contains(value.size), let index = columns[value] {
                return rows.column(index)
                    .written(as: value.columnIndex == nil ? nil : grouped(value.written))
            }
            if dialect.matchesCommutedKeys, sizes.contains(value.size), value.operands.count > 0,
                let index = results.firstIndex(where: value.isEquivalent)
            {
                return rows.column(index)
            }
            if let index = value.columnIndex {
                let name = scope.columns.first { $0.value == value }?.name ?? input[index].name
                let keys = groups?.keys.elements ?? []
                let repeated = deferredNodes(in: keys) {
                    if case .subquery = $0 { true } else { false }
                }
                let advice =
                    repeated.isEmpty
                    ? "" : ". Repeating a subquery of GROUP BY is not supported; group by its alias"
                throw ScriptError(
                    dialect.errorPrefix(groups == nil ? "MISSING_GROUP_BY" : "MISSING_AGGREGATION")
                        + "column '\(name)' is not grouped; add it to GROUP BY or use it in an "
                        + "aggregate function\(advice)", at: positions[value] ?? position)
            }
            let result = BoundExpression(
                value.kind, try value.operands.map(rewrite), type: value.type)
            if value.deferredIndex != nil { positions[result] = positions[value] }
            return result.written(as: grouped(value.written))
        }
        outputs = try outputs.map(rewrite)
        if rows.relation.isStreaming {
            let call = WrittenCall(WrittenCall.streamingResult, [])
            outputs = outputs.map { $0.written(as: $0.columnIndex == nil ? call : nil) }
        }
        having = try having.map(rewrite)
        qualify = try qualify.map(rewrite)
        ordering.values = try ordering.values.map(rewrite)
        correlationKeys = try correlationKeys.map(rewrite)
    }
}

extension BoundExpression {
    private static let commutative: Set<String> = [
        "+", "*", "WRAPPING +", "WRAPPING *", "TRY +", "TRY *",
    ]

    /// Whether two expressions differ at most in the order of the operands of sums and products.
    fileprivate func isEquivalent(to other: BoundExpression) -> Bool {
        guard kind == other.kind, type == other.type, size == other.size,
            operands.count == other.operands.count
        else { return false }
        if zip(operands, other.operands).allSatisfy({ $0.isEquivalent(to: $1) }) { return true }
        return type.isNumeric && Self.commutative.contains(callName ?? "")
            && zip(operands, other.operands.reversed()).allSatisfy { $0.isEquivalent(to: $1) }
    }
}
