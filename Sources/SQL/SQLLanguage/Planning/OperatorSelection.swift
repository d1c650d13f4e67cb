/// Tracks time attributes and windows, chooses the operators that use them, and refuses queries
/// that cannot run on a stream. Equal relations become one shared relation.
///
/// A rewritten relation starts with the columns of the original. It may have more: `window_time`
/// travels with the bounds of its window even if the query does not select it.
final class OperatorSelection {
    /// The columns of a relation that describe one window.
    struct WindowColumns {
        var starts: Set<Int>
        var ends: Set<Int>
        var time: Int

        /// The window whose start, end and time are consecutive columns.
        init(from start: Int) {
            starts = [start]
            ends = [start + 1]
            time = start + 2
        }

        func isIdentified(by columns: [Int]) -> Bool {
            !starts.isDisjoint(with: columns) && !ends.isDisjoint(with: columns)
        }
    }

    let graph: PlanGraph
    let settings: QuerySettings
    /// See `Planner.topNLimits`.
    var topNLimits: Set<Relation> = []
    /// The windows of rewritten relations. Only append-only relations with a clock have any.
    private(set) var windows: [Relation: [WindowColumns]] = [:]
    private var distinct: [Relation.Signature: Relation] = [:]
    private var position: SourcePosition?

    init(_ graph: PlanGraph, settings: QuerySettings) {
        self.graph = graph
        self.settings = settings
    }

    func rewrittenRoots() throws(ScriptError) -> [Relation] {
        try graph.rewritten { relation, inputs throws(ScriptError) in
            position = relation.position
            do throws(ScriptError) { return try rewrite(relation, inputs) } catch {
                throw error.located(at: relation.position)
            }
        }
    }

    private func rewrite(_ original: Relation, _ inputs: [Relation]) throws(ScriptError) -> Relation
    {
        switch original.kind {
        case .scan, .values: return make(original.kind, [], original.fields.withoutClocks())
        case .project(let expressions):
            return project(inputs[0], expressions, names: original.names)
        case .filter(let condition): return filter(inputs[0], condition)
        case .watermark(let column, _):
            var fields = inputs[0].fields.withoutClocks()
            fields[column].clock = .event
            return make(original.kind, inputs, fields)
        case .processingTime:
            // `withClock(of:in:)` adds the clock below each operator that needs it.
            let now = BoundExpression(.call(.now), type: .timestampLTZ(precision: 3))
            let field = SQLField("PROCTIME()", now.type, clock: .processing)
            let kind = Relation.Kind.project(inputs[0].references + [now])
            return extend(inputs[0], as: original, kind, fields: inputs[0].fields + [field])
        case .tableFunction:
            let fields = inputs[0].fields + original.appendedFields
            return extend(inputs[0], as: original, original.kind, fields: fields)
        case .union: return union(original, inputs)
        case .spark: return make(original.kind, inputs, original.fields)
        case .analytics(let call): return try analytics(original, inputs, call)
        case .match(let spec): return try match(original, inputs[0], spec)
        case .currentWatermark: return try currentWatermark(original, inputs[0])
        case .sort(let order, _, _) where original.isTimeOrder:
            return try timeOrder(original, inputs[0], time: order[0].column)
        case .sort: return make(original.kind, inputs, inputs[0].fields.withoutClocks())
        case .aggregate(let keys, let calls):
            return try aggregateByWindow(original, inputs[0], keys: keys, calls: calls)
                ?? make(original.kind, inputs, original.fields.withoutClocks())
        case .assignWindows(let window): return try assignWindows(original, inputs[0], window)
        case .windowAggregate(let window, let keys, let calls):
            let input = try timedInput(inputs[0], of: original, time: window.time, for: "a window")
            let bounds = original.fields[keys.count..<keys.count + 3]
            return try windowAggregate(original, input, window, keys, calls, bounds: Array(bounds))
        case .rank(let rank): return self.rank(original, inputs[0], rank)
        case .over(let over): return try self.over(original, inputs[0], over)
        case .join(let join): return try self.join(original, inputs[0], inputs[1], join)
        }
    }

    // MARK: Building relations

    func make(
        _ kind: Relation.Kind, _ inputs: [Relation], _ fields: [SQLField],
        windows: [WindowColumns] = []
    ) -> Relation {
        let signature = Relation.Signature(kind, inputs: inputs, fields: fields)
        if let equal = distinct[signature],
            !settings.streamPlanning.keepsInputNames || equal.fields == fields
        {
            return equal
        }
        let relation = Relation(kind, inputs: inputs, fields: fields, at: position)
        distinct[signature] = relation
        self.windows[relation] = windows.filter { fields[$0.time].clock != nil }.suffix(8)
        return relation
    }

    func filter(_ input: Relation, _ condition: BoundExpression) -> Relation {
        make(.filter(condition), [input], input.fields, windows: windows[input] ?? [])
    }

    /// A project that keeps the clocks and windows of the columns that it copies.
    func project(_ input: Relation, _ expressions: [BoundExpression], names: [String]) -> Relation {
        var expressions = expressions
        var kept = [WindowColumns]()
        var fields = input.fields(of: expressions, named: names)
        for var window in windows[input] ?? [] {
            window.starts = Set(expressions.copies(of: window.starts))
            window.ends = Set(expressions.copies(of: window.ends))
            guard !window.starts.isEmpty, !window.ends.isEmpty else { continue }
            if expressions.copies(of: [window.time]).isEmpty {
                expressions.append(input.reference(to: window.time))
                fields.append(input.fields[window.time])
            }
            window.time = expressions.copies(of: [window.time])[0]
            kept.append(window)
        }
        return make(.project(expressions), [input], fields, windows: kept)
    }

    /// Selects the columns that correspond to those of the original.
    func select(_ columns: [Int], of input: Relation, as original: Relation) -> Relation {
        project(input, columns.map(input.reference), names: original.names)
    }

    /// Adds an operator that appends columns to its input.
    /// - Parameter windows: nil keeps those of the input.
    func extend(
        _ input: Relation, as original: Relation, _ kind: Relation.Kind, fields: [SQLField],
        windows: [WindowColumns]? = nil
    ) -> Relation {
        let result = make(kind, [input], fields, windows: windows ?? self.windows[input] ?? [])
        let columns = Array(original.inputs[0].fields.indices) + (input.fields.count..<fields.count)
        return select(columns, of: result, as: original)
    }

    private func union(_ original: Relation, _ inputs: [Relation]) -> Relation {
        let fields = original.fields.enumerated().map { index, field in
            let clocks = Set(inputs.map { $0.fields[index].clock })
            return SQLField(
                field.name, field.type, clock: clocks.count == 1 ? clocks.first ?? nil : nil)
        }
        let trimmed = inputs.map {
            make(.project(Array($0.references[..<fields.count])), [$0], fields)
        }
        return make(.union, trimmed, fields)
    }

    // MARK: Time

    /// The input for an operator that waits for the time in a column.
    ///
    /// The engine uses the nearest clock below an operator. For processing time that clock is added
    /// here, and it hides event time from the operators above.
    func withClock(of column: Int, in input: Relation) -> Relation {
        guard input.fields[column].clock == .processing else { return input }
        let time = SQLField("PROCTIME()", .timestampLTZ(precision: 3), clock: .processing)
        let timed = make(.processingTime, [input], input.fields.withoutClocks() + [time])
        let columns = input.fields.indices.map { $0 == column ? input.fields.count : $0 }
        return select(columns, of: timed, as: input)
    }

    /// Whether a sort or an OVER clause holds the rows until processing time has ended. An operator
    /// that used this column's clock would drop them as late.
    private func arrivesAfterClock(of column: Int, in input: Relation) -> Bool {
        guard settings.isBounded, input.fields[column].clock == .processing else { return false }
        return PlanGraph([input]).relations.contains { next -> Bool in
            switch next.kind {
            case .sort(let order, _, _): return !order.isEmpty && !next.isTimeOrder
            case .over: return next.inputs[0].fields.allSatisfy { $0.clock == nil }
            default: return false
            }
        }
    }

    func withoutClocks(_ input: Relation) -> Relation {
        make(.project(input.references), [input], input.fields.withoutClocks())
    }

    /// Checks the input of a window or an OVER clause. If a bounded query cannot use the clock, the
    /// result has none and the operator waits for the end of the input.
    func timedInput(
        _ input: Relation, of original: Relation, time: Int, for operation: String
    ) throws(ScriptError) -> Relation {
        if input.isAppendOnly, input.fields[time].clock != nil,
            !arrivesAfterClock(of: time, in: input)
        {
            return withClock(of: time, in: input)
        }
        if settings.isBounded { return withoutClocks(input) }
        guard input.isAppendOnly else {
            throw ScriptError(
                "\(operation) requires append-only input, but its input has updates from an "
                    + "aggregation, a top-N, an outer join or an upsert table; apply it before "
                    + "that step, or add --bounded"
                    + (settings.earlyFire.isEnabled || settings.lateFire.isEnabled
                        ? ". With 'table.exec.window.*', a window's result has updates too" : ""))
        }
        throw ScriptError(
            Self.timeAttributeAdvice(operation, original.inputs[0].fields[time].name)
                + ", or add --bounded")
    }

    static func timeAttributeAdvice(_ operation: String, _ column: String) -> String {
        "\(operation) requires a time attribute, but '\(column)' is not one (an expression, an "
            + "aggregation, LEAD, FOLLOWING or a join without a time bound gives an ordinary "
            + "timestamp); use a column declared with WATERMARK FOR or AS PROCTIME()"
    }

    // MARK: Top-N and OVER

    private func rank(_ original: Relation, _ input: Relation, _ spec: RankSpec) -> Relation {
        var rank = spec
        var input = input
        if rank.isPlainLimit, input.isAppendOnly, !topNLimits.contains(original) {
            let limit = Relation.Kind.sort([], limit: rank.limit, offset: 0)
            input = make(limit, [input], input.fields.withoutClocks())
            guard rank.appendsNumber else { return input }
        }
        var clocks = Set<Int>()
        var kept = [WindowColumns]()
        if let window = windows[input]?.first(where: { $0.isIdentified(by: rank.partition) }) {
            rank.timing = .window(window.time)
            clocks = [window.time]
            kept = [window]
        } else if let order = rank.deduplicationOrder(of: input), !order.isDescending,
            !arrivesAfterClock(of: order.column, in: input)
        {
            input = withClock(of: order.column, in: input)
            rank.timing = .firstRow
            clocks = [order.column]
        }
        let fields = input.fields.withoutClocks(except: clocks) + original.appendedFields
        return extend(input, as: original, .rank(rank), fields: fields, windows: kept)
    }

    private func over(
        _ original: Relation, _ input: Relation, _ over: OverSpec
    ) throws(ScriptError) -> Relation {
        let time = over.order.first.flatMap { $0.isDescending ? nil : $0.column }
        if !settings.isBounded, time.flatMap({ input.fields[$0].clock }) == nil,
            let call = over.calls.first(where: { $0.function.numbering != nil })
        {
            throw ScriptError(
                "\(call.name) on a stream requires an upper limit; filter its result, as in "
                    + "QUALIFY row_num <= 10, or add --bounded")
        }
        if !settings.isBounded, let feature = over.wholePartitionFeature {
            throw ScriptError(
                "\(feature) requires all rows of a partition, so it cannot run on a stream; add "
                    + "--bounded")
        }
        let timed: Relation
        if let time {
            timed = try timedInput(input, of: original, time: time, for: "ORDER BY in OVER")
        } else if settings.isBounded {
            timed = withoutClocks(input)
        } else {
            throw ScriptError(
                "OVER on a stream requires ORDER BY with an ascending time attribute; order by the "
                    + "watermark column, or add --bounded")
        }
        // A row that waits for later rows is emitted after its watermark.
        let clocks = over.looksAhead ? [] : time.map { [$0] } ?? []
        let fields = timed.fields.withoutClocks(except: Set(clocks))
        return extend(
            timed, as: original, .over(over), fields: fields + original.appendedFields, windows: [])
    }
}

extension Relation {
    /// The fields that follow those of the first input, as ordinary columns.
    var appendedFields: [SQLField] { Array(fields[inputs[0].fields.count...]).withoutClocks() }
}

extension RankSpec {
    /// Whether this keeps any rows up to a number, like a LIMIT without ORDER BY.
    var isPlainLimit: Bool { partition.isEmpty && order.isEmpty && numbering == .rowNumber }

    /// The order, if this keeps the first or the last row of each key by a time attribute.
    func deduplicationOrder(of input: Relation) -> SortKey? {
        guard limit == 1, numbering == .rowNumber, order.count == 1, input.isAppendOnly,
            input.fields[order[0].column].clock != nil
        else { return nil }
        return order[0]
    }
}

extension [BoundExpression] {
    /// The indices of the expressions that are one of these columns.
    fileprivate func copies(of columns: Set<Int>) -> [Int] {
        indices.filter { columns.contains(self[$0].columnIndex ?? -1) }
    }
}
