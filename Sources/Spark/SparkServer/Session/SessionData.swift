internal import MillraceAuth
internal import MillraceBase
internal import SQLLanguage
internal import SQLPython
internal import SparkConnectors
internal import SparkML
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// The settings and rows that the plans of a session read. It also runs batch queries on them.
final class SessionData: FrameEnvironment, Sendable {
    /// Rows that plans find by name or id. Names are in lower case.
    struct Tables {
        var remote: [String: (rows: RowLease, schema: [SparkField])] = [:]
        var memory: [String: (rows: RowLease, schema: [SparkField])] = [:]
        var viewRows: [String: [RowLease]] = [:]
        /// The same for the functions' own views, by run id.
        var functionViewRows: [String: [String: [RowLease]]] = [:]
    }

    static let streamingAction = SparkError(
        .analysis,
        "Queries with streaming sources must be executed with writeStream.start(); to see the "
            + "rows, use writeStream.format(\"console\")")

    /// The settings of the program, and those of each function's copy of the session by run id.
    let configs: Mutex<(program: SessionConfig, copies: [String: SessionConfig])>
    let tables = Mutex(Tables())
    /// Those of the running queries, by run id.
    let functionSinks = Mutex<[String: FunctionSink]>([:])
    let artifacts = Artifacts()
    let models = ModelLibrary()
    let persisted: PersistedFrames
    let pool: PythonPool
    let catalog: TableCatalog
    /// The entries that load each class of `dataSource.register`, by name in lower case.
    let dataSources = Mutex<[String: [String: String]]>([:])
    let server: ServerContext
    /// Tells the session's graph results from those of other clients, whose plan ids can be equal.
    private let graphToken = Uuid.random().standardText

    init(id: String, server: ServerContext, config: SessionConfig) {
        catalog = TableCatalog(sessionID: id, server: server)
        self.server = server
        configs = Mutex((config, [:]))
        pool = PythonPool(executable: server.options.interpreter)
        persisted = PersistedFrames(store: server.rows)
    }

    /// The settings of the session that the current request uses.
    var config: SessionConfig {
        let function = function
        let pinned = RequestScope.current?.pinned
        return configs.withLock { all in
            var config = function?.copyID.flatMap { all.copies[$0] } ?? all.program
            // A function has the pins of its query, also where it uses the program's session.
            let own = pinned ?? function.flatMap { all.copies[$0.runID]?.pinned }
            if let own { config.pinned.merge(own) { $1 } }
            return config
        }
    }

    /// Changes those settings, and prints the messages about them.
    func configure<Result: Sendable>(
        _ change: (inout SessionConfig) throws(SparkError) -> Result
    ) throws(SparkError) -> Result {
        let id = function?.copyID
        var messages: [String] = []
        defer { server.announce(messages) }
        return try configs.withLock { all throws(SparkError) in
            var config = id.flatMap { all.copies[$0] } ?? all.program
            defer {
                messages = config.takeMessages()
                if let id { all.copies[id] = config } else { all.program = config }
            }
            return try change(&config)
        }
    }

    // MARK: Batch queries

    func executable(_ frame: DataFrame) throws(SparkError) -> Relation {
        try executable(frame.relation)
    }

    func executable(_ relation: Relation) throws(SparkError) -> Relation {
        // Another thread may drop a view that the DataFrame reads.
        let leases = server.rows.leases(of: relation)
        for lease in leases { RequestScope.hold(lease) }
        // A scan would report their failure as an error of the analysis.
        for lease in leases { try lease.deferred?.rows() }
        return try persisted.substitute(in: relation) { relation throws(SparkError) in
            persisted.note(try latestVersions(in: relation))
            // A later `sample` or `rand` depends on the order.
            let rows = try run(relation, order: .all)
            persisted.note(try latestVersions(in: relation))
            return rows
        }
    }

    /// The relation to run for an action, which a streaming DataFrame does not have.
    func batchRelation(_ frame: DataFrame) throws(SparkError) -> Relation {
        guard !frame.isStreaming else { throw Self.streamingAction }
        return try executable(frame)
    }

    /// - Parameter order: What the caller needs of the order after a shuffle.
    func rows(of frame: DataFrame, order: RowOrder.Need = .groups) throws(SparkError) -> StoredRows
    {
        try run(try batchRelation(frame), order: order)
    }

    func run(_ relation: Relation, order: RowOrder.Need) throws(SparkError) -> StoredRows {
        try BatchQuery.run(
            relation, origin: RequestScope.current?.origin, settings: settings, in: server.queries,
            order: order, isCancelled: RequestScope.cancellation)
    }

    // MARK: FrameEnvironment

    var settings: QuerySettings { config.querySettings }
    var impliedANSI: Bool? { config.impliedANSI }
    var variables: Variables { Variables { [values = config] in values[$0] } }
    var recordedSettings: [String: String]? {
        server.options.job?.processes == nil ? nil : config.recorded
    }
    var function: FunctionRequest? { RequestScope.current?.function }
    /// As in `FunctionSink`, if the request comes from the function of a query.
    var runningBatch: BatchNumbering? {
        function.flatMap { request in functionSinks.withLock { $0[request.runID] } }?.runningBatch
    }
    var python: any PythonInterpreter { pool }
    var learning: (any LearningLibrary)? { models }
    var pythonPaths: [String] { server.options.pythonFiles + artifacts.pythonPaths }

    func isPersisted(_ relation: Relation) -> Bool { persisted.stores(relation) }

    func collect(_ frame: DataFrame) throws(SparkError) -> [[SQLValue]] {
        Array(try rows(of: frame))
    }

    func store(
        key: ArraySlice<UInt8>, schema: [SparkField],
        rows: (any ArrowValueSink) throws(SparkError) -> Void
    ) throws(SparkError) -> String {
        let types = schema.map(\.type)
        let digest = ScramHash.sha256.digest(Array(key) + Array("\(types)".utf8))
        let lease = try server.rows.localRelation(digest: digest) { () throws(SparkError) in
            try StoredRows.decoding(types, rows)
        }
        return RequestScope.hold(lease)
    }

    func rows(of task: GraphTask) throws(SparkError) -> DataFrame {
        let inputs = [task.vertices.relation, task.edges.relation]
        let settings = settings
        let leases = inputs.flatMap(server.rows.leases)
        // A client that sends its whole plan with each action can persist the result only if
        // each analysis of that DataFrame gives the same scan.
        var prints = Fingerprints()
        let key =
            "\(graphToken) \(task.planID.map { "\($0)" } ?? Uuid.random().standardText) "
            + "\(task.method.hashValue) \(inputs.map { prints.value(of: $0) })"
        let lease = server.rows.deferred(digest: ScramHash.sha256.digest(Array(key.utf8))) {
            [weak self] () throws(SparkError) in
            defer { withExtendedLifetime(leases) {} }
            guard let self else { throw SparkError(.runtime, "the graph's session was stopped") }
            return try compute(task, settings: settings)
        }
        return lease.frame(task.schema)
    }

    private func compute(_ task: GraphTask, settings: QuerySettings) throws(SparkError)
        -> StoredRows
    {
        let isCancelled = RequestScope.cancellation
        // The new scope has no origin, because the current request may be for another plan.
        return try RequestScope(isCancelled: isCancelled).run { () throws(SparkError) in
            let inputs = try [task.vertices, task.edges].map { frame throws(SparkError) in
                try BatchQuery.run(
                    try executable(frame), settings: settings, in: server.queries,
                    isCancelled: isCancelled)
            }
            return try GraphRun.run(
                task, vertices: inputs[0], edges: inputs[1], isCancelled: isCancelled)
        }
    }

    func cachedArtifact(hash: String) throws(SparkError) -> [UInt8] {
        try artifacts.cachedData(hash: hash)
    }

    func remoteRelation(id: String) throws(SparkError) -> DataFrame {
        guard let (lease, schema) = tables.withLock({ $0.remote[id] }) else {
            throw SparkError(
                .analysis,
                "the DataFrame's rows were released; use the DataFrame of foreachBatch only "
                    + "inside the function, or keep the result of its localCheckpoint()")
        }
        return lease.frame(schema)
    }

    func boundFrame(id: String) throws(SparkError) -> BoundFrame {
        try server.boundFrames.frame(id: id)
    }

    func boundFrame(planID: Int64, besides id: String) -> BoundFrame? {
        server.boundFrames.frame(planID: planID, besides: id)
    }

    func memoryTable(named name: String) -> DataFrame? {
        tables.withLock { $0.memory[name] }.map { $0.rows.frame($0.schema) }
    }

    func warn(_ text: String) { server.queries.cluster.warn(text) }

    var fileSession: FileSession {
        FileSession(
            configuration: config.chosen, timeZone: settings.timeZone,
            cluster: server.queries.cluster, python: server.options.interpreter)
    }

    func resolve(
        _ request: FileRequest
    ) throws(SparkError) -> (fields: [SparkField], options: [SQLOption]) {
        try FileTable.resolve(
            request, in: fileSession, isCancelled: RequestScope.cancellation)
    }

    var defaultFormat: String { config["spark.sql.sources.default"] ?? "parquet" }

    func parse(_ strings: DataFrame, as request: FileRequest) throws(SparkError) -> DataFrame {
        let (fields, parsed) = try StringRecords(
            try rows(of: strings), request, in: fileSession,
            isCancelled: RequestScope.cancellation
        ).parse()
        return server.rows.add(parsed).frame(fields.map { SparkField($0.name, $0.type) })
    }

    func schema(ofJDBC table: TableDefinition) throws(SparkError) -> [SparkField] {
        try JDBCSource(
            table, settings: settings, in: server.queries, isCancelled: RequestScope.cancellation
        ).schema()
    }

    func schema(ofChanges table: TableDefinition) throws(SparkError) -> [SparkField] {
        try CapturedTableSource(table, in: server.queries).schema()
    }

    func check(_ table: TableDefinition) throws(SparkError) { try KafkaSourceOptions.check(table) }
}
