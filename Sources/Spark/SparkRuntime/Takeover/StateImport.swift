internal import MillraceProtocol
internal import MillraceStreamCore
internal import QueryHost
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkWire

/// Copies the exported state of Spark's operators to those of the same query on Millrace.
struct StateImport {
    /// What the user can state where the export does not show it.
    struct Choices {
        /// For each aggregation that needs one, the order of its calls: `2,1;1,3,2`.
        var callOrders: String?
        var acceptsOtherNames: Bool
    }

    private typealias Refusal = StoreConversion.Refusal

    private static let rowsPerTransaction = 200_000
    private static let progressInterval = Duration.seconds(10)

    private let name: String
    private let query: CompiledQuery
    private let export: StateExport
    private var conversions: [(state: String, conversion: StoreConversion)] = []

    /// Checks everything but the exported rows.
    /// - Returns: nil if there is no state to import.
    init?(
        from checkpoint: SparkCheckpoint, _ origin: SparkOrigin, into query: CompiledQuery,
        _ choices: Choices
    ) throws {
        name = checkpoint.name
        self.query = query

        guard origin.lastCommitted >= 0, checkpoint.hasState || query.keepsRows else { return nil }
        guard checkpoint.hasState, query.keepsRows else {
            throw SparkTakeover.changedProgram(
                checkpoint.hasState
                    ? "it has state, and the query has none"
                    : "it has no state, and the query has some", in: checkpoint.name)
        }

        // An export cannot help with these.
        let operators = try Self.namedOperators(of: query)
        for relation in operators {
            do { _ = try Self.groups(of: relation, in: query) } catch {
                throw Self.explain(error, of: relation, in: checkpoint.name)
            }
        }

        export = try StateExport(of: checkpoint, origin)
        guard export.operators.count == operators.count else {
            throw SparkTakeover.changedProgram(
                "it has \(counted(export.operators.count, "operator")) with state, and the query "
                    + "has \(operators.count)", in: name)
        }
        guard !operators.isEmpty else {
            throw SparkTakeover.changedProgram("it has no state, and the query has some", in: name)
        }
        try match(operators, choices)
    }

    /// Spark's state has the program's column names, which the query's own plan can lose.
    private static func namedOperators(of query: CompiledQuery) throws -> [Relation] {
        var settings = query.query.settings
        settings.streamPlanning.keepsInputNames = true
        let named = try Planner.plan([.init(query.written, into: nil)], settings: settings)
        return statefulOperators(in: named.outputs[0].relation)
    }

    /// In the order of Spark's numbers: an operator precedes its inputs. One that has two readers
    /// occurs twice, as in Spark.
    private static func statefulOperators(in relation: Relation) -> [Relation] {
        guard relation.isStreaming else { return [] }

        let own = relation.stateKind == nil ? [] : [relation]
        return own + relation.inputs.flatMap(statefulOperators)
    }

    /// - Returns: nil for an operator that is not an aggregation.
    private static func groups(of relation: Relation, in query: CompiledQuery) throws(Refusal)
        -> GroupConversion?
    {
        switch relation.kind {
        case .spark(.aggregate(let keys, let calls, _)),
            .spark(.sessions(let keys, let calls, _, _)):
            try GroupConversion(relation, keys: keys, calls: calls, settings: query.query.settings)
        case .spark: nil
        default: throw .unsupported("this operator")
        }
    }

    private mutating func match(_ operators: [Relation], _ choices: Choices) throws(SparkError) {
        let aggregationCount = operators.count { $0.stateKind == "aggregation" }
        var orders = CallOrders(query.written).aggregations[...]
        if orders.count != aggregationCount { orders = [] }

        var stated = (choices.callOrders ?? "").split(separator: ";")[...]
        func nextStated() -> [Int]? {
            stated.popFirst()?.split { ", ".contains($0) }.map { (Int($0) ?? 0) - 1 }
        }

        let names = KeyNames(in: choices.acceptsOtherNames ? nil : query.written)
        let running = Self.statefulOperators(in: query.query.outputs[0].relation)
        var seen: Set<String> = []
        for (index, relation) in operators.enumerated() {
            guard running.count == operators.count, let state = query.states[running[index]],
                running[index].kind == relation.kind,
                running[index].inputs.map(\.types) == relation.inputs.map(\.types)
            else { throw Self.explain(.unsupported("this operator"), of: relation, in: name) }

            let order = relation.stateKind == "aggregation" ? orders.popFirst() : nil
            guard seen.insert(state).inserted else { continue }

            do {
                let found = try conversions(
                    of: relation, from: export.operators[index], orders: order, names,
                    statedOrder: nextStated)
                conversions += found.map { (state, $0) }
            } catch { throw Self.explain(error, of: relation, in: name) }
        }
    }

    private func conversions(
        of relation: Relation, from stores: [StateExport.Store], orders: [[Int]]?,
        _ names: KeyNames, statedOrder: () -> [Int]?
    ) throws(Refusal) -> [StoreConversion] {
        guard case .spark(let spark) = relation.kind,
            stores.count == (relation.inputs.count == 2 ? 2 : 1)
        else { throw .changedProgram("is of another kind") }

        if let groups = try Self.groups(of: relation, in: query) {
            let sessionKey: Int? = if case .sessions(_, _, let key, _) = spark { key } else { nil }
            let conversion = try groups.conversion(
                of: stores[0], sessionKey: sessionKey, orders: orders,
                names: names, statedOrder: statedOrder)
            return [conversion]
        }

        switch spark {
        case .deduplicate(let spec):
            return [try StoreConversion(spec, of: relation, from: stores[0], names: names)]
        case .streamJoin(let join, let watermarks):
            return try stores.indices.map { side throws(Refusal) in
                try StoreConversion(join, watermarks, side: side, of: relation, from: stores[side])
            }
        case .python(let call):
            guard let state = call.state else { return [] }
            let conversion = try StoreConversion(
                call, state, of: relation, from: stores[0], names: names)
            return [conversion]
        default: throw .unsupported("this operator")
        }
    }

    private static func explain(_ refusal: Refusal, of relation: Relation, in name: String)
        -> SparkError
    {
        let kind = relation.stateKind ?? "operator"
        switch refusal {
        case .changedProgram(let cause):
            return SparkTakeover.changedProgram("its \(kind) \(cause)", in: name)
        case .unsupported(let part):
            return .unsupported(
                "taking over the state of \(part) (\(kind)) from Spark's checkpoint \(name)",
                instead: "keep this query on Spark, or use a new checkpointLocation to start over")
        case .unknownOrder(let calls):
            let list = calls.enumerated().map { "\($0 + 1) is \($1)" }.joined(separator: ", ")
            return SparkError(
                .analysis,
                "Spark's checkpoint \(name) does not show in which order an aggregation has stored "
                    + "its functions; call explain() on the query in Spark, and set the writer's "
                    + "option \(StreamingQuery.Options.callOrdersKey) to the order in its "
                    + "functions=[…], as numbers with commas between them: \(list)")
        }
    }

    // MARK: Copying

    /// Writes the state topic of a checkpoint that has no claim yet, so a failure loses nothing.
    func copy(to checkpoint: Checkpoint, resources: LaneResources) throws {
        let count = Int(checkpoint.lanes)
        let changes = StateChanges(lanes: count, memoryBytes: 32 << 20)
        let lanes = QueryLanes(
            query, lanes: count, own: nil, resources: resources,
            isCancelled: checkpoint.client.isCancelled, changes: changes)
        defer { lanes.driven.close() }

        let total = conversions.sum(of: \.conversion.store.rowCount)
        var progress = (rows: 0, committed: 0, time: ContinuousClock.now)
        func commit() throws {
            try lanes.driven.collectChanges()
            try checkpoint.commit(imported: try changes.take())
            progress.committed = progress.rows

            let isDue = progress.time + Self.progressInterval <= .now
            guard isDue || progress.rows == total && total > Self.rowsPerTransaction else { return }
            progress.time = .now
            Console.note("millrace: imported \(progress.rows) of \(total) rows of state")
        }

        Console.note("millrace: importing \(counted(total, "row")) of state from \(name)")
        try lanes.describingFailures {
            try lanes.driven.settle()
            for (state, conversion) in conversions {
                try add(conversion, to: state, in: lanes) { rowCount in
                    progress.rows += rowCount
                    if progress.rows - progress.committed >= Self.rowsPerTransaction {
                        try commit()
                    }
                }
            }
            try commit()
        }
    }

    private func add(
        _ conversion: StoreConversion, to state: String, in lanes: QueryLanes,
        didAdd: (_ rowCount: Int) throws -> Void
    ) throws {
        let importers = lanes.operators.compactMap { $0.importer(of: state) }
        guard importers.count == lanes.count else {
            throw SparkError(.runtime, "internal error: the state \(state) cannot be imported")
        }

        try export.read(conversion.store) { columns, rowCount in
            for row in 0..<rowCount {
                let entry: ImportedEntry
                do { entry = try conversion.entry(columns, row) } catch is UnsafeValues.Mismatch {
                    throw SparkTakeover.changedProgram(
                        "it has collected values of another type", in: name)
                }

                let key = UnsafeRawBufferPointer(entry.key)
                importers[Int(Hashes.partition(forKey: key, count: Int32(lanes.count)))](entry)
            }

            for lane in lanes.driven.all { try lane.pause() }
            lanes.watchMemory()
            try didAdd(rowCount)
        }
    }
}

extension Relation {
    /// The kind of a planned operator that keeps rows between triggers, for messages.
    fileprivate var stateKind: String? {
        switch kind {
        case .spark(.aggregate), .spark(.sessions): "aggregation"
        case .spark(.deduplicate): "deduplication"
        case .spark(.streamJoin): "join"
        case .spark(.python(let call)) where call.state != nil: "applyInPandasWithState"
        case .rank, .sort: "limit"
        case .analytics(let call) where !call.isPrediction: "learning function"
        default: nil
        }
    }
}
