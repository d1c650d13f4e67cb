internal import MillraceBase
internal import SQLLanguage
internal import SQLPython
internal import SparkML
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// A `SparkSession` of a client: its settings, views, stored rows, operations and queries.
final class Session: Sendable {
    static let closed = SparkError(
        .runtime,
        "[INVALID_HANDLE.SESSION_CLOSED] the session was stopped; create a new one with "
            + "SparkSession.builder.getOrCreate()")

    let id: String
    let serverID = Uuid.random().standardText
    let server: ServerContext
    let streams = SessionStreams()
    let operations = OperationTable()
    let blockSets = BlockSets()
    let data: SessionData
    let planner: FramePlanner

    init(id: String, server: ServerContext, config: SessionConfig) {
        self.id = id
        self.server = server
        data = SessionData(id: id, server: server, config: config)
        planner = FramePlanner(environment: data)
        data.models.attach(to: self)
    }

    /// Splits the session id of a request. classic/batch_session.py appends a slash and a run id
    /// for the copy of the session that the function of that query has.
    static func parts(ofID id: String) -> (session: String, runID: String?) {
        guard let slash = id.utf8.firstIndex(of: UInt8(ascii: "/")) else { return (id, nil) }
        return (String(id[..<slash]), String(id[slash...].dropFirst()))
    }

    func setting(_ key: String) -> String? { data.config[key] }
    /// The settings that were set explicitly.
    var configuration: [String: String] { data.config.chosen }
    var querySettings: QuerySettings { data.settings }

    func frame(of relation: ProtoMessage<Proto.Relation>) throws(SparkError) -> DataFrame {
        // The batch queries of the analysis itself do not come from an earlier one.
        RequestScope.current?.origin = nil
        let frame = try planner.frame(of: relation)
        RequestScope.current?.origin = origin(of: frame)
        return frame
    }

    /// Nil unless executors could run the DataFrame.
    func origin(of frame: DataFrame) -> PlanOrigin? {
        var origin = frame.origin
        origin?.modules = { [artifacts = data.artifacts] in
            try artifacts.modules()
        }
        return origin
    }

    /// The relation to run for a DataFrame, which scans the rows of its persisted parts.
    func executable(_ frame: DataFrame) throws(SparkError) -> Relation {
        try data.executable(frame)
    }

    /// Stores rows, and returns the id of a CachedRemoteRelation that reads them.
    /// - Parameter suffix: See `FramePlanner.storedForm`.
    func holdRemote(_ rows: StoredRows, schema: [SparkField], suffix: String = "") -> String {
        let id = Uuid.random().standardText + suffix
        let lease = server.rows.add(rows)
        data.tables.withLock { $0.remote[id] = (lease, schema) }
        return id
    }

    func releaseRemote(_ id: String) {
        data.tables.withLock { $0.remote[id] = nil }
        data.persisted.removeUnreachable()
    }

    // MARK: Views

    /// Creates the table of a memory sink. Each plan that reads it fetches the current rows.
    func createMemoryTable(
        _ name: String, schema: [SparkField], rows: @escaping @Sendable () -> [StoredRows]
    ) {
        dropView(name)
        let lease = server.rows.add(types: schema.map(\.type), parts: rows)
        data.tables.withLock { $0.memory[name.lowercased()] = (lease, schema) }
    }

    /// The names of the temporary views and memory tables.
    var tableNames: [String] {
        Set(planner.viewNames.map { $0.lowercased() } + data.tables.withLock { $0.memory.keys })
            .sorted()
    }

    /// Runs a CreateDataFrameViewCommand. The view keeps the rows that it reads.
    func createView(_ command: ProtoMessage<Proto.CreateDataFrameViewCommand>) throws(SparkError) {
        let written = command.string(.name) ?? ""
        let isGlobal = command.bool(.isGlobal) == true
        let name = (try? Parser.sparkName(written))?.first?.text ?? written
        let place = try replacingView(name, isGlobal: isGlobal) { () throws(SparkError) in
            try planner.createView(command)
        }
        let leases = server.rows.leases(of: try view(name, isGlobal: isGlobal).relation)
        setRows(leases, ofView: name, at: place, isGlobal: isGlobal)
    }

    /// As in Spark (SPARK-30494), a view that gets another plan is no longer cached.
    func replacingView<Value>(
        _ name: String, isGlobal: Bool = false, _ replace: () throws(SparkError) -> Value
    ) throws(SparkError) -> Value {
        guard !data.persisted.isEmpty, isGlobal || tableNames.contains(name.lowercased()) else {
            return try replace()
        }

        // A view that does not exist, or no longer resolves, has nothing to release.
        let old = try? view(name, isGlobal: isGlobal)
        let value = try replace()
        guard let old else { return value }

        var prints = Fingerprints()
        let new = try view(name, isGlobal: isGlobal)
        if prints.value(of: old.relation) != prints.value(of: new.relation) {
            data.persisted.remove(old.relation)
        }
        return value
    }

    /// - Returns: whether the view or memory table existed.
    @discardableResult func dropView(_ name: String, isGlobal: Bool = false) -> Bool {
        if let frame = try? view(name, isGlobal: isGlobal) { data.persisted.remove(frame.relation) }
        let place = planner.dropView(named: name, isGlobal: isGlobal)
        return setRows(nil, ofView: name, at: place, isGlobal: isGlobal) || place != nil
    }

    /// Copies the settings, views and registered functions for the function of a new query.
    func add(_ function: FunctionSink, runID id: String) {
        data.functionSinks.withLock { $0[id] = function }
        let config = data.config
        let source = data.function?.copyID
        data.configs.withLock { $0.copies[id] = config }
        data.tables.withLock { tables in
            let rows = source.flatMap { tables.functionViewRows[$0] } ?? tables.viewRows
            tables.functionViewRows[id] = rows
        }
        planner.addCopy(forFunction: id)
    }

    /// Drops the views and functions of a terminated query's copy. Its settings remain, because the
    /// program can keep a DataFrame of the copy.
    func dropViews(ofFunction id: String) {
        planner.removeCopy(ofFunction: id)
        data.functionSinks.withLock { $0[id] = nil }
        data.tables.withLock { $0.functionViewRows[id] = nil }
        data.persisted.removeUnreachable()
    }

    private func view(_ name: String, isGlobal: Bool) throws(SparkError) -> DataFrame {
        try planner.table(named: (isGlobal ? "global_temp." : "") + name.quotedName)
    }

    /// - Returns: whether it has removed a memory table of that name.
    @discardableResult private func setRows(
        _ leases: [RowLease]?, ofView name: String, at place: ViewPlace?, isGlobal: Bool
    ) -> Bool {
        defer { data.persisted.removeUnreachable() }
        guard !isGlobal else {
            server.globalViewRows.withLock { $0[name.lowercased()] = leases }
            return false
        }
        return data.tables.withLock { tables in
            if let id = place?.functionID {
                tables.functionViewRows[id, default: [:]][name.lowercased()] = leases
            }
            guard place?.isShared ?? (data.function?.usesCopy != true) else { return false }
            tables.viewRows[name.lowercased()] = leases
            return tables.memory.removeValue(forKey: name.lowercased()) != nil
        }
    }

    // MARK: Life cycle

    /// Copies the settings, views and artifacts of another session.
    /// - Parameter runID: selects the settings of a function's copy of that session.
    func copy(from source: Session, runID: String?) throws(SparkError) {
        let all = source.data.configs.withLock { $0 }
        let tables = source.data.tables.withLock { $0 }
        data.configs.withLock { $0.program = runID.flatMap { all.copies[$0] } ?? all.program }
        data.tables.withLock { $0 = tables }
        let registered = source.data.dataSources.withLock { $0 }
        data.dataSources.withLock { $0 = registered }
        data.catalog.copy(from: source.data.catalog)
        planner.copy(from: source.planner)
        try data.artifacts.copy(from: source.data.artifacts)
    }

    func close() {
        streams.stopAll()
        operations.close()
        data.pool.close()
        data.catalog.close()
        blockSets.removeAll()
        data.persisted.removeAll()
        data.models.removeAll()
        server.boundFrames.removeAll(ofSession: id)
        data.tables.withLock { $0 = SessionData.Tables() }
        data.artifacts.removeAll()
    }
}
