internal import MillraceClientCore
internal import MillraceStreamCore
internal import QueryHost
package import SQLEngine
internal import SQLLanguage
package import SQLValues
package import SparkPlans
package import SparkWire

/// Runs bounded queries. The caller's thread drives their lanes.
package enum BatchQuery {
    /// The size up to which a plan with a union is expanded into a tree.
    private static let expandedSizeMax = 200

    /// What a Kafka record is assumed to take, to choose the number of lanes.
    private static let recordBytes = 200
    /// The size of a join's right side that a LIMIT waits for.
    private static let smallSideBytes = 4 << 20

    /// Plans and runs a relation. Without a sort, the rows keep the order of the input.
    /// - Parameters:
    ///   - origin: The analysis that the relation comes from, if executors could run it.
    ///   - order: What the caller needs of the order after a shuffle.
    package static func run(
        _ relation: Relation, origin: PlanOrigin? = nil, settings: QuerySettings,
        in environment: QueryEnvironment,
        order: RowOrder.Need = .groups, isCancelled: @escaping @Sendable () -> Bool = { false }
    ) throws(SparkError) -> StoredRows {
        let context = ScanContext(
            settings: settings, environment: environment,
            provenance: origin.map { QueryProvenance(origin: $0, relation: relation) },
            isCancelled: isCancelled)
        return try run(relation, order: order, context)
    }

    /// Like `run`, but lets each process of a large query store its own rows.
    /// - Parameter plan: Nil if the destination needs all rows in the driver.
    package static func write(
        _ relation: Relation, origin: PlanOrigin?, settings: QuerySettings,
        in environment: QueryEnvironment, isCancelled: @escaping @Sendable () -> Bool,
        plan: QueryResult.Planner?
    ) throws(SparkError) -> QueryResult {
        let context = ScanContext(
            settings: settings, environment: environment,
            provenance: origin.map { QueryProvenance(origin: $0, relation: relation) },
            isCancelled: isCancelled)
        let result: QueryResult = try run(
            relation, isPlanned: false, order: .loose, planner: plan, context
        ) {
            own, lanes in
            guard let plan, let group = lanes.group else { return .rows(own) }
            return try group.store(own, in: lanes, plan: plan.plan).map(QueryResult.stored)
                ?? .rows(try group.gathered(after: own))
        }
        guard let plan, case .rows(let rows) = result else { return result }
        do {
            return try ScatteredWrite.run(
                rows, plan, resources: settings.resources, in: environment, isCancelled: isCancelled
            ).map(QueryResult.stored) ?? result
        } catch { throw SparkError(running: error) }
    }

    static func run(
        _ relation: Relation, isPlanned: Bool = false, order: RowOrder.Need, _ context: ScanContext
    ) throws(SparkError) -> StoredRows {
        try run(relation, isPlanned: isPlanned, order: order, planner: nil, context) {
            rows, _ in rows
        }
    }

    /// - Parameter finish: Gets the driver's rows. If it loses an executor, the query runs again.
    private static func run<Value>(
        _ relation: Relation, isPlanned: Bool, order: RowOrder.Need, planner: QueryResult.Planner?,
        _ context: ScanContext, finish: (StoredRows, QueryLanes) throws -> Value
    ) throws(SparkError) -> Value {
        var spread: BatchSpread?
        if context.provenance != nil,
            let query = QuerySpread(in: context.environment, isCancelled: context.isCancelled)
        {
            do {
                spread = BatchSpread(
                    query: query, order: order, isWriting: planner != nil,
                    route: try planner?.route())
            } catch { throw SparkError(running: error) }
        }
        while true {
            let result = FinalRows(types: relation.types, pool: context.environment.resources.pool)
            do {
                let compiled = try compile(
                    relation, isPlanned: isPlanned, order: order, columns: nil, context)
                let lanes = try execute(compiled, context, spread: spread, receive: result.append)
                return try finish(try result.finish(), lanes)
            } catch let loss as AttemptLost {
                try spread?.query.note(loss)
            } catch { throw SparkError(running: error) }
        }
    }

    /// Writes a relation as `df.write.format("kafka")` does, without a transaction.
    /// - Parameter options: The writer's options, with keys in lower case.
    package static func writeToKafka(
        _ relation: Relation, origin: PlanOrigin? = nil, options: [String: String],
        settings: QuerySettings,
        in environment: QueryEnvironment, isCancelled: @escaping @Sendable () -> Bool = { false }
    ) throws(SparkError) {
        var settings = settings
        settings.isBounded = true
        let client = try TopicClient(
            for: options, settings: settings, in: environment, isCancelled: isCancelled)
        let sink = try KafkaSink(relation.fields, options: options, in: environment, client: client)
        let context = ScanContext(
            settings: settings, environment: environment,
            provenance: origin.map { QueryProvenance(origin: $0, relation: relation) },
            isCancelled: isCancelled)
        do {
            try environment.clusters.route([], sink: sink, settings: settings)
            let compiled = try compile(
                relation, isPlanned: false, order: .rows, columns: sink.neededColumns, context)
            try sink.prepare()
            if origin == nil, compiled.query.outputs.allSatisfy(\.relation.isAppendOnly) {
                try execute(compiled, context) { rows, _ in
                    try sink.pending.adopt(rows)
                    try sink.sendPending()
                }
            } else {
                // A record cannot be retracted, and a lost process repeats the query. So the result
                // must be complete first.
                try run(relation, order: .rows, context).forEachBatch(sink.append)
            }
            try sink.flush()
        } catch { throw SparkError(running: error) }
    }

    static func compile(
        _ relation: Relation, isPlanned: Bool, order: RowOrder.Need, columns: [Int]?,
        _ given: ScanContext
    ) throws(SparkError) -> CompiledQuery {
        guard !relation.scannedTables.contains(where: \.isStream) else {
            throw SparkError(
                .analysis,
                "Queries with streaming sources must be executed with writeStream.start()")
        }
        var context = given
        context.settings.isBounded = true
        context.settings.outputMode = nil
        let registry = context.environment.rows
        // The compiled scans keep their rows.
        var stored: [String] = []
        defer { for id in stored { registry[id] = nil } }
        func store(_ part: Relation, order: RowOrder.Need) throws(SparkError)
            -> JoinStaging.Computed
        {
            let rows = try run(part, isPlanned: true, order: order, context)
            stored.append(registry.add(rows))
            let schema = part.fields.map { SparkField($0.name, $0.type) }
            return (rows, DataFrame(rows: stored[stored.count - 1], schema: schema).relation)
        }

        if !isPlanned { context.measured = MeasuredTables(of: relation, context) }
        var planned = relation
        let stores = StoreScans()
        let pushdown = stores.pushdown(context)
        if !isPlanned {
            let root = try plan(relation, context.settings, pushdown)
            context.filteredSources = stores.sources
            context.provenance?.pushdown = pushdown.outcome
            context.provenance?.planned = (root, root)
            planned = try UnionOrder(root).rewrittenRoot { input throws(SparkError) in
                let need = min(max(RowOrder([root], need: order).highestNeed, order), .all)
                return try store(input, order: need).scan
            }
        }
        if let measured = context.measured, measured.isLarge, order < .oneLane {
            let spread = QuerySpread(in: context.environment, isCancelled: context.isCancelled)
            // The order of a single lane must not depend on the processes.
            let isSpread = context.provenance != nil && order < .all
            let staging = JoinStaging(
                planned, estimates: RowEstimates(statistics: measured.statistics(of:)),
                passes: context.settings.resources.joinPasses,
                processCount: isSpread ? spread?.processCount ?? 1 : 1)
            planned = try staging.rewrittenRoot { side throws(SparkError) in
                try store(side, order: order < .all ? .none : .all)
            }
        }
        try pushdown.offerToFiles(of: planned, settings: context.settings)
        context.filteredSources.merge(stores.sources) { _, new in new }
        context.provenance?.planned?.part = planned
        return try CompiledQuery(planned, context, isPlanned: true, order: order, columns: columns)
    }

    static func plan(
        _ relation: Relation, _ settings: QuerySettings, _ pushdown: StorePushdown
    ) throws(SparkError) -> Relation {
        let unmarked = PlanGraph([try relation.resolvingFileColumns()]).unmarkedRoots[0]
        let relation = unmarked.separatingFileScans()
        // Filters can then move into each input of the union.
        let isExpanded = relation.expandedSize <= expandedSizeMax && hasUnion(relation)
        let root = isExpanded ? relation.expanded : relation
        return try pushdown.plan(root, settings: settings).outputs[0].relation
    }

    private static func hasUnion(_ relation: Relation) -> Bool {
        relation.kind == .union || relation.inputs.contains(where: hasUnion)
    }

    @discardableResult private static func execute(
        _ compiled: CompiledQuery, _ context: ScanContext, spread: BatchSpread? = nil,
        receive: (_ added: StoredRows, _ retracted: StoredRows) throws -> Void
    ) throws -> QueryLanes {
        let environment = context.environment
        try environment.clusters.route(
            compiled.sources, settings: context.settings, within: context.trigger?.route)
        let ranges = try compiled.sources.map { try Self.ranges(of: $0.options, $0.client) }
        let relations = PlanGraph(compiled.query.outputs.map(\.relation)).relations
        let stopsEarly = relations.contains(where: \.isEarlyLimit)
        let resources = context.settings.resources
        let bytes = try inputBytes(of: compiled, relations, ranges: ranges)
        func load(_ count: Int, own: [Int32]?) throws -> QueryLanes {
            try .empty(
                compiled, lanes: count, own: own, in: environment, isCancelled: context.isCancelled)
        }
        var ordered = try scans(of: compiled, stopsEarly: stopsEarly, context)
        let lanes: QueryLanes
        if let spread, !stopsEarly, try spread.isWorthwhile(for: compiled, &ordered, bytes: bytes) {
            var task = QueryTask(order: QueryTask.orders.firstIndex(of: spread.order))
            task.lanes = spread.query.laneCount(resources)
            task.route = spread.route
            lanes = try spread.query.load(compiled, task, states: nil) {
                try load(task.lanes, own: $0)
            }
        } else {
            // One lane is faster for small input.
            let isLarge =
                resources.lanes ?? resources.threadCount > 1 && bytes > compiled.smallBytes
            lanes = try load(isLarge ? resources.laneCount : 1, own: nil)
        }
        try lanes.begin(
            BeginCommand(wallTime: context.time, holdsFrom: spread?.holdsFrom(compiled, ordered)))
        let readsInRuns = spread?.readsInRuns(compiled, ordered) == true
        let rows = RowFeed(ordered, stopsEarly: stopsEarly, readsInRuns: readsInRuns)
        let topics = zip(ranges, compiled.sources).map { KafkaFeed($0, of: $1) }
        try DriverSteps.measure(.init(of: relations, reading: ordered, in: lanes)) {
            try lanes.run(.bounded, feeds: [rows] + topics, receive: receive, perform: { _ in })
        }
        lanes.warnings.forEach(environment.cluster.warn)
        for metrics in try ObservedMetrics.take(from: lanes) {
            let text = SparkText(timeZone: compiled.query.settings.timeZone)
            try ObservedMetrics.receive?(metrics.message(text))
        }
        return lanes
    }

    /// The scans in the order in which they are read. A join's right side comes first, so that the
    /// result follows the left side, and an outer join need not retract its rows. But a LIMIT must
    /// not wait for a large right side.
    private static func scans(
        of compiled: CompiledQuery, stopsEarly: Bool, _ context: ScanContext
    ) throws -> [RowFeed.Source] {
        let all = compiled.scansWithJoinKeys(context)
        func isSmall(_ side: Relation) throws -> Bool {
            let scans = PlanGraph([side]).relations.compactMap { compiled.batchScans[$0] }
            let sizes = try scans.map { try $0.byteCount() ?? 0 }
            return sizes.reduce(0, +) <= smallSideBytes
        }
        var scans = [RowFeed.Source]()
        var seen = Set<Relation>()
        var open = compiled.query.outputs.map(\.relation)
        while let next = open.popLast() {
            guard seen.insert(next).inserted else { continue }
            if let scan = all[next] { scans.append(scan) }
            if case .join = next.kind, try !stopsEarly || isSmall(next.inputs[1]) {
                open += next.inputs
            } else {
                open += next.inputs.reversed()
            }
        }
        return scans
    }

    /// The size of the input that lanes could share. Learning and graph functions get one lane,
    /// because their results can depend on the order of all rows.
    private static func inputBytes(
        of compiled: CompiledQuery, _ relations: [Relation], ranges: [OffsetRanges]
    ) throws -> Int {
        let learns = relations.contains { if case .analytics = $0.kind { true } else { false } }
        guard !learns else { return 0 }
        var bytes = ranges.flatMap(\.values).sum { min($0.count, 1 << 40) } * recordBytes
        for scan in compiled.batchScans.values {
            bytes += try scan.byteCount() ?? compiled.query.settings.resources.splitBytes
        }
        return bytes
    }

    private static func ranges(
        of source: KafkaSourceOptions, _ client: TopicClient
    ) throws -> OffsetRanges {
        let snapshot = try client.snapshot(of: source)
        if let missing = source.missingInput(in: snapshot) {
            throw SparkError(
                .runtime,
                "\(missing) does not exist; check the source's options, or create it with "
                    + "`millrace topic create`")
        }
        let starts = try client.offsets(at: source.start, isStart: true, of: source, in: snapshot)
        let ends = try client.offsets(at: source.end, isStart: false, of: source, in: snapshot)
        var ranges = OffsetRanges()
        for (partition, last) in snapshot.ends.sorted(by: { $0.key < $1.key }) {
            let start = starts[partition] ?? last
            let end = ends[partition] ?? last
            if start > end, source.end != .latest {
                throw SparkError(
                    .illegalArgument,
                    "the starting offset \(start) of \(partition) is after its ending offset \(end)"
                )
            }
            // Records can arrive between the lookups of the end and of a time.
            let isExplicit =
                source.start.hasOffsets && start > last || source.end.hasOffsets && end > last
            if isExplicit {
                try client.reportDataLoss(
                    "\(partition) ends at offset \(last), before \(max(start, end))", of: source)
            }
            ranges[partition] = min(start, last)..<max(min(start, last), min(end, last))
        }
        return ranges
    }
}

extension KafkaSourceOptions {
    /// The first topic or assigned partition that a snapshot lacks.
    func missingInput(in snapshot: TopicSnapshot) -> String? {
        if case .partitions(let all) = subscription {
            return all.first { snapshot.ends[$0] == nil }.map { "partition \($0)" }
        }
        return topics?.first { snapshot.ends[NamedPartition($0, 0)] == nil }.map { "topic \($0)" }
    }
}

extension KafkaSourceOptions.Bound {
    fileprivate var hasOffsets: Bool { if case .offsets = self { true } else { false } }
}
