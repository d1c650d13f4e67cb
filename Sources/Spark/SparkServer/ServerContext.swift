internal import Glibc
internal import MillraceAuth
internal import MillraceBase
internal import QueryHost
internal import SQLLanguage
internal import SparkConnectors
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// The sessions of a server, and the resources that they share.
final class ServerContext: Sendable {
    private struct State {
        var port = 0
        var sessions: [String: Session] = [:]
        /// The ids of the latest released sessions.
        var released: [String] = []
        var isClosed = false
        var announced: Set<String> = []
    }

    let options: ServerOptions
    let token = Crypto.randomBytes(24).hexText
    let queries: QueryEnvironment
    let rows: RowStore
    let boundFrames = BoundFrames()
    let errors = ErrorReporter()
    /// The rows that global temporary views read, by view name in lower case.
    let globalViewRows = Mutex<[String: [RowLease]]>([:])
    private let config: SessionConfig
    private let state = Mutex(State())

    /// - Parameter config: the settings of a new session.
    init(options: ServerOptions, config: SessionConfig) {
        var config = config
        let messages = config.takeMessages()
        self.options = options
        self.config = config
        let cluster = SparkCluster(
            name: options.name ?? "spark", address: options.bootstrapServers,
            settings: options.clientSettings, job: options.job, warn: { Console.warn($0) })
        queries = QueryEnvironment(
            cluster: cluster, rows: RowRegistry(), sources: FormatSources(),
            programSettings: options.programSettings, python: options.interpreter)
        rows = RowStore(registry: queries.rows)
        announce(messages)
    }

    /// Prints the lines that this server has not printed before.
    func announce(_ lines: [String]) {
        for line in lines where state.withLock({ $0.announced.insert(line).inserted }) {
            Console.note(line)
        }
    }

    /// Refreshes the persisted DataFrames of all sessions that read a changed table.
    func refreshPersisted(reading isChanged: (TableDefinition) -> Bool) {
        for session in state.withLock({ $0.sessions.values }) {
            session.data.persisted.refresh(reading: isChanged)
        }
    }

    /// The connection string of a client.
    var remote: String { "sc://localhost:\(state.withLock { $0.port })/;token=\(token)" }

    func listen(on port: Int) { state.withLock { $0.port = port } }

    func existingSession(_ id: String) -> Session? {
        state.withLock { $0.sessions[Session.parts(ofID: id).session] }
    }

    /// Returns a session, and creates it at its first request.
    func session(_ requested: String) throws(SparkError) -> Session {
        let id = Session.parts(ofID: requested).session
        guard (1...64).contains(id.utf8.count) else {
            throw SparkError(
                .illegalArgument, "[INVALID_HANDLE.FORMAT] a session id must be a UUID")
        }
        return try state.withLock { state throws(SparkError) in
            if let session = state.sessions[id] { return session }
            guard !state.isClosed, !state.released.contains(id) else { throw Session.closed }
            let session = Session(id: id, server: self, config: config)
            state.sessions[id] = session
            return session
        }
    }

    /// Stops a session's queries and frees its data.
    func release(_ id: String, allowsReconnect: Bool) {
        let session = state.withLock { state in
            if !allowsReconnect { state.released = state.released.suffix(999) + [id] }
            return state.sessions[id]
        }
        // The session stays registered meanwhile, because a foreachBatch function that is still
        // running sends requests in it.
        session?.close()
        state.withLock { $0.sessions[id] = nil }
    }

    /// Whether a query has rows to write before it stops.
    var isHolding: Bool {
        state.withLock { $0.sessions.values.contains(where: \.streams.isHolding) }
    }

    func closeSessions() {
        let sessions = state.withLock { state in
            state.isClosed = true
            return state.sessions.values
        }
        for session in sessions { session.close() }
    }
}

/// Standard output, which the threads of several queries share.
enum ConsoleOutput {
    private static let lock = Mutex(())

    /// Writes a text in one piece.
    /// - Returns: false if the write has failed, such as after the reader has exited.
    @discardableResult static func write(_ text: String) -> Bool {
        lock.withLock { _ in SystemFiles.write(Array(text.utf8), to: STDOUT_FILENO) }
    }
}
