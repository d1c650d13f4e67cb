internal import MillraceBase
internal import MillraceConnectors
internal import SQLEngine
internal import SQLValues
internal import SparkPlans

/// Keeps the static sides of a streaming query's joins current. Spark computes them in every
/// trigger. Here, a side is computed again only if its result can have changed.
final class StaticTables {
    /// What a side's rows depend on, apart from databases, topics, seeds and the clock.
    private struct Version: Equatable {
        var tables: [TableDefinition]
        var files: [[FileEntry]]
        /// The session's rows. Those of a memory sink change.
        var rows: [StoredRows]

        static func == (left: Self, right: Self) -> Bool {
            left.tables == right.tables && left.files == right.files
                && left.rows.elementsEqual(right.rows, by: ===)
        }
    }

    private final class Side {
        let input: StaticInput
        /// Nil unless the rows are still valid for an equal version.
        var version: Version?
        var files: [TableDefinition: any StaticFileSource] = [:]

        init(_ input: StaticInput) { self.input = input }
    }

    /// The pause after reading from a server is this multiple of the time of the read, within
    /// these limits.
    private static let pause = (
        factor: 4, least: Duration.milliseconds(250), most: Duration.seconds(5)
    )
    private static let attemptsMax = 3

    /// The earliest start of the next trigger.
    private(set) var readyAt = ContinuousClock.now
    private let sides: [Side]
    /// Whether rows can reach a join in a trigger without data.
    private let joinsState: Bool
    private let context: ScanContext
    private let route: ClusterChoice.Route
    private let currentRelation: (Relation) throws -> Relation

    /// - Parameter currentRelation: Replaces the persisted parts of a side with their rows.
    init(
        _ inputs: [StaticInput], of query: Relation, _ context: ScanContext,
        route: ClusterChoice.Route, currentRelation: @escaping (Relation) throws -> Relation
    ) {
        sides = inputs.map(Side.init)
        self.context = context
        self.currentRelation = currentRelation
        joinsState = query.joinsStateWithStaticRows
        self.route = route
    }

    /// Computes the sides that a trigger may not have to compute again.
    func prepare() throws {
        for side in sides { _ = try refresh(side, time: nil) }
    }

    /// Call this before each trigger.
    /// - Parameter time: The trigger's `current_timestamp`.
    func refresh(time: Int64, hasData: Bool) throws {
        guard hasData || joinsState else { return }
        var remoteTime: Duration?
        for side in sides where !side.input.isModel {
            let start = ContinuousClock.now
            if try refresh(side, time: time) { remoteTime = (remoteTime ?? .zero) + (.now - start) }
        }
        guard let remoteTime else { return }
        readyAt = .now + min(max(remoteTime * Self.pause.factor, Self.pause.least), Self.pause.most)
    }

    /// - Parameter time: Nil before the first trigger.
    /// - Returns: whether the side is read from a server.
    private func refresh(_ side: Side, time: Int64?) throws -> Bool {
        let current = try currentRelation(side.input.relation)
        let reseeded = side.input.isModel ? nil : current.withNewSeeds
        let relation = reseeded ?? current
        let tables = relation.scannedTables
        let files = try files(in: tables, of: side)
        // A Python function can ask a server too.
        let isLive =
            tables.contains { [.jdbc, .kafka, .python].contains(SparkConnector($0)) }
            || relation.callsPython
        let rows = try tables.filter { SparkConnector($0) == .rows }.compactMap { table in
            try context.environment.rows.rows(of: table[option: "id"] ?? "")
        }
        var version = Version(tables: tables, files: try files.map { try $0.list() }, rows: rows)
        let isRemote = isLive || files.contains(where: \.isRemote)
        guard version != side.version else { return isRemote }
        let isVolatile = !side.input.isModel && (isLive || relation.readsClock || reseeded != nil)
        if isVolatile, time == nil { return isRemote }
        for table in files {
            table.limitCache(isReadOften: isVolatile, isOnlyTable: files.count == 1)
        }
        for attempt in 1... {
            do {
                try compute(side, as: relation, time: time ?? SystemClock.milliseconds())
                break
            } catch {
                // A file that was replaced after its listing cannot be read.
                let latest = try files.map { try $0.list() }
                guard latest != version.files, attempt < Self.attemptsMax else { throw error }
                version.files = latest
            }
        }
        side.version = isVolatile ? nil : version
        return isRemote
    }

    private func compute(_ side: Side, as relation: Relation, time: Int64) throws {
        let trigger = EnclosingTrigger(time: time, route: route, files: side.files)
        let enclosed = ScanContext(
            settings: context.settings, environment: context.environment, trigger: trigger,
            isCancelled: context.isCancelled)
        let rows = try BatchQuery.run(relation, order: .groups, enclosed)
        if let old = side.input.rows as? StoredRows, old.isEqual(to: rows) { return }
        side.input.rows = rows
    }

    private func files(in tables: [TableDefinition], of side: Side) throws -> [any StaticFileSource]
    {
        var byTable: [TableDefinition: any StaticFileSource] = [:]
        var all: [any StaticFileSource] = []
        for table in tables where SparkConnector(table) == .files && byTable[table] == nil {
            let files =
                try side.files[table] ?? context.environment.sources.staticFiles(table, context)
            byTable[table] = files
            all.append(files)
        }
        side.files = byTable
        return all
    }
}

extension Relation {
    var callsPython: Bool {
        PlanGraph([self]).relations.contains { relation in
            if case .spark(.python) = relation.kind { return true }
            return relation.rowExpressions.contains(where: \.callsPython)
        }
    }

    /// Whether a join with a static side reads the output of an operator that has state.
    fileprivate var joinsStateWithStaticRows: Bool {
        var hasState = [Relation: Bool]()
        var isFound = false
        func visit(_ relation: Relation) -> Bool {
            if let known = hasState[relation] { return known }
            let streams = relation.inputs.filter(\.isStreaming)
            var result = streams.map(visit).contains(true)
            if result, streams.count < relation.inputs.count { isFound = true }
            switch relation.kind {
            case .aggregate, .analytics, .spark(.python): result = true
            case .join where streams.count > 1: result = true
            default: break
            }
            hasState[relation] = result
            return result
        }
        _ = visit(self)
        return isFound
    }
}
