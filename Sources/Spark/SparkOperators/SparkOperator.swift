package import SQLValues
internal import Synchronization

/// An operator that only Spark's plans have. A bound plan has `watermark`, `deduplicate`, `python`,
/// `observe`, `partitioning` and `shares`; the planner adds the others.
package enum SparkOperator: Hashable, Sendable {
    /// Makes a column the event time and records its maximum. The delay is in milliseconds.
    /// The copies of one `withWatermark` below different filters have the same `stream`, and share
    /// their maximum.
    case watermark(column: Int, delay: Int64, stream: Int)
    case deduplicate(Deduplication)
    case python(PythonGroupCall)
    case observe(ObservationSpec)
    case partitioning(Partitioning)
    /// Appends which of `count` consecutive parts of about equal size has the row, as an INT.
    /// Neighbors with equal keys, if there are any keys, stay together.
    case shares(count: Int, keys: [Int])
    /// The rows of a batch query, which are the static side of a join.
    case staticRows(StaticInput)
    /// An aggregation that emits at the end of a trigger, as the output mode requires.
    /// `timeKey` is the index of the key by which the watermark closes a group.
    case aggregate(keys: [Int], calls: [AggregateCall], timeKey: Int?)
    /// An aggregation that merges the groups whose sessions touch. `sessionKey` is an index into
    /// `keys`.
    case sessions(keys: [Int], calls: [AggregateCall], sessionKey: Int, hasEventTime: Bool)
    /// Sorts the rows of each trigger.
    case sort([SortKey], limit: Int64?)
    case staticJoin(JoinSpec)
    case keyFilter(KeyFilter)
    case streamJoin(JoinSpec, JoinWatermarks)

    /// The ordinary operator that has the same columns, if there is one.
    var base: Relation.Kind? {
        switch self {
        case .watermark, .deduplicate, .python, .observe, .partitioning, .shares, .staticRows,
            .keyFilter:
            nil
        case .aggregate(let keys, let calls, _), .sessions(let keys, let calls, _, _):
            .aggregate(keys: keys, calls: calls)
        case .sort(let order, let limit): .sort(order, limit: limit, offset: 0)
        case .staticJoin(let join), .streamJoin(let join, _): .join(join)
        }
    }

    /// The input columns that an operator of a bound plan reads.
    package var columns: [Int] {
        switch self {
        case .watermark(let column, _, _): [column]
        case .deduplicate(let spec): spec.keys + (spec.time.map { [$0] } ?? [])
        case .observe(let observation): observation.calls.flatMap(\.columns)
        case .shares(_, let keys): keys
        // No column is pruned, so the indices never change.
        case .python(let call): Array(call.input.indices)
        default: []
        }
    }

    /// Replaces the indices in `columns`.
    package func mappingColumns(_ map: (Int) -> Int) -> SparkOperator {
        switch self {
        case .watermark(let column, let delay, let stream):
            return .watermark(column: map(column), delay: delay, stream: stream)
        case .deduplicate(var spec):
            spec.keys = spec.keys.map(map)
            spec.time = spec.time.map(map)
            return .deduplicate(spec)
        case .shares(let count, let keys): return .shares(count: count, keys: keys.map(map))
        case .observe(var observation):
            observation.calls = observation.calls.map { $0.mappingColumns(map) }
            return .observe(observation)
        default: return self
        }
    }
}

/// Keeps the first row of each key.
package struct Deduplication: Hashable, Sendable {
    package var keys: [Int]
    /// The event time, by which late rows are dropped. If it is a key, the watermark evicts keys.
    package var time: Int?
    /// For `dropDuplicatesWithinWatermark`: how many microseconds after the time of its first row a
    /// key is evicted.
    package var lifetime: Int64?
}

/// How the watermark limits the state of a join of two streams.
package struct JoinWatermarks: Hashable, Sendable {
    /// What applies to one input. Columns are that input's own.
    package struct Side: Hashable, Sendable {
        /// The event time.
        package var time: Int?
        /// A row is evicted when its time is at most the watermark plus this many milliseconds.
        package var eviction: Int64?
        /// A row that does not satisfy this is padded at once instead of being stored.
        package var precondition: BoundExpression?

        package init() {}
    }

    /// The left input, then the right one.
    package var sides = [Side(), Side()]
    /// The index of a key that is an event time or its window. The watermark then evicts by it.
    package var timeKey: Int?
    /// The left time minus the right time of all matches is within these microseconds.
    package var bounds: ClosedRange<Int64>?

    package init() {}
}

/// Rows that never change, and that any thread can read.
package protocol FixedRows: Sendable {
    var count: Int { get }
    func forEachBatch(_ body: (Batch) -> Void)
}

/// The static side of a join. The driver fills it, and can replace its rows between triggers.
package final class StaticInput: Hashable, Sendable {
    /// A batch query that is not planned yet.
    package let relation: Relation
    private let current = Mutex<(any FixedRows)?>(nil)
    private let changes = Atomic(0)
    private let keySets = Mutex<[Int: KeySet]>([:])

    package init(_ relation: Relation) { self.relation = relation }

    /// For the small side of a join in a batch query, whose rows are set once.
    package convenience init(fields: [SQLField]) {
        self.init(Relation(.values([]), fields: fields))
    }

    /// The values of a column of such a side. The first call of a process collects them.
    package func keys(in column: Int) -> KeySet? {
        keySets.withLock { sets in
            if sets[column] == nil { sets[column] = rows.map { KeySet($0, column: column) } }
            return sets[column]
        }
    }

    /// Changes when the rows do.
    var generation: Int { changes.load(ordering: .relaxed) }

    /// Whether the rows are those of a training function, which runs only once.
    package var isModel: Bool {
        guard case .analytics(let call) = relation.kind, case .training = call.function else {
            return false
        }
        return true
    }

    /// Nil until the driver has computed them.
    package var rows: (any FixedRows)? {
        get { current.withLock { $0 } }
        set {
            current.withLock { $0 = newValue }
            changes.add(1, ordering: .relaxed)
        }
    }

    package static func == (left: StaticInput, right: StaticInput) -> Bool { left === right }

    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}

extension PlanGraph {
    /// The small sides of a planned batch query, in the same order in each process.
    package var staticInputs: [StaticInput] {
        var seen = Set<StaticInput>()
        return relations.compactMap { relation -> StaticInput? in
            switch relation.kind {
            case .spark(.staticRows(let input)): input
            case .spark(.keyFilter(let filter)): filter.source
            default: nil
            }
        }.filter { seen.insert($0).inserted }
    }
}

extension Relation {
    /// Whether the relation or one of its inputs calls `current_timestamp` or a function of it.
    package var readsClock: Bool {
        func reads(_ expression: BoundExpression) -> Bool {
            expression.kind == .call(.now) || expression.operands.contains(where: reads)
        }
        return PlanGraph([self]).relations.contains { next in
            let expressions: [BoundExpression] =
                switch next.kind {
                case .values(let rows): Array(rows.joined())
                case .project(let all), .tableFunction(_, let all, _): all
                case .filter(let condition): [condition]
                case .join(let join): join.condition.map { [$0] } ?? []
                default: []
                }
            return expressions.contains(where: reads)
        }
    }

    /// `withWatermark`, which has no effect on a batch.
    /// - Parameter stream: identifies the call, which may be bound once for each of its readers.
    package func withWatermark(column: Int, delay text: String, stream: Int) throws(ScriptError)
        -> Relation
    {
        let delay = try SparkInterval(parsing: text).approximateMicroseconds
        guard delay >= 0 else {
            throw ScriptError("the delay of withWatermark must not be negative, but is '\(text)'")
        }
        guard fields[column].type.isInstant else {
            throw ScriptError(
                "[EVENT_TIME_IS_NOT_ON_TIMESTAMP_TYPE] the event time '\(fields[column].name)' has "
                    + "the type \(fields[column].type.sparkName), but must be a timestamp; convert "
                    + "it with cast('timestamp') or to_timestamp")
        }
        guard isStreaming else { return self }
        let kind = Kind.spark(.watermark(column: column, delay: delay / 1000, stream: stream))
        return Relation(kind, inputs: [self], fields: fields)
    }

    /// `dropDuplicates`, `distinct` or `dropDuplicatesWithinWatermark`.
    package func deduplicated(keys: [Int], withinWatermark: Bool) throws(ScriptError) -> Relation {
        var spec = Deduplication(keys: keys)
        if withinWatermark {
            let marks = TimeMarks().of(self)
            guard let time = marks.eventTime(preferring: keys), let delay = marks[time].delay else {
                throw ScriptError(
                    "dropDuplicatesWithinWatermark is not supported on "
                        + (isStreaming
                            ? "streaming DataFrames without watermark; call withWatermark first"
                            : "batch DataFrames; use dropDuplicates"))
            }
            spec.time = time
            spec.lifetime = delay * 1000
        }
        guard isStreaming || isAppendOnly else {
            var rank = RankSpec(partition: keys, order: [], limit: 1)
            rank.appendsNumber = false
            return Relation(.rank(rank), inputs: [self], fields: fields)
        }
        return Relation(.spark(.deduplicate(spec)), inputs: [self], fields: fields)
    }

    /// The ordinary operator with the same columns in place of a `SparkOperator`, for descriptions.
    var base: Relation? {
        guard case .spark(let spark) = kind, let base = spark.base else { return nil }
        return Relation(base, inputs: inputs, fields: fields)
    }
}

extension OperatorText {
    func text(_ spark: SparkOperator) -> String {
        let base = relation.base.map { OperatorText($0, name: name).line } ?? ""
        switch spark {
        case .watermark(let time, let delay, _):
            return "Watermark \(column(time)) delay=\(PlanText.duration(delay * 1000))"
        case .deduplicate(let spec):
            return "Deduplicate keys=\(Self.list(spec.keys.map(column)))"
                + (spec.lifetime == nil ? "" : " withinWatermark")
        case .python(let call):
            // Checkpoints have this text, so it omits the keys for partitions, which have keywords.
            let keyCount = call.keyCount - (call.function.pickled?.keywords.count ?? 0)
            return "Pandas \(call.function.name.asPlanName) "
                + "keys=\(Self.list((0..<keyCount).map(column)))"
                + (call.state.map { " withState \($0.timeout.rawValue)" } ?? "")
        case .observe(let observation):
            return "Observe \(observation.name.asPlanName) "
                + Self.list(observation.calls.map { text($0) })
        case .partitioning(let partitioning): return "Partitioning \(partitioning.rule)"
        case .shares(let count, _): return "Shares \(count)"
        case .staticRows: return "StaticRows " + Self.list(relation.fields.map(\.name.asPlanName))
        case .sessions: return "Session" + base
        case .aggregate, .sort: return base
        case .staticJoin: return "Static" + base
        case .keyFilter(let filter): return "KeyFilter \(column(filter.column))"
        case .streamJoin: return "Stream" + base
        }
    }
}
