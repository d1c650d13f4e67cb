package import MillraceClient
internal import MillraceClientCore
internal import QueryHost
internal import SQLPython
internal import SparkWire
internal import Synchronization

/// The cluster connections that all queries of a process share. They open at their first use.
package final class SparkCluster: Sendable {
    private struct State {
        var connection: (admin: Admin, settings: ClientSettings)?
        /// Producers without a transactional id that no query is using.
        var idleProducers: [ProducerOptions: [Producer]] = [:]
        var hasResponded = false
        var warnings: Set<String> = []
        /// When each message about a wait was last reported.
        var notices: [String: ContinuousClock.Instant] = [:]
    }

    private static let idleProducersMax = 8
    private static let warningsMax = 1000

    /// The prefix of the topics of new checkpoints.
    package let name: String
    let address: String
    /// Set if a worker runs the program.
    package let job: SubmittedJob?
    /// Whether the address is a program's `kafka.bootstrap.servers`, and not the command's.
    private let isOfProgram: Bool
    private let loadSettings: @Sendable () throws -> ClientSettings
    private let report: @Sendable (String) -> Void
    private let state = Mutex(State())

    /// - Parameters:
    ///   - address: The bootstrap servers, for messages.
    ///   - warn: Gets each distinct warning once.
    package init(
        name: String, address: String,
        settings: @escaping @Sendable () throws -> ClientSettings, job: SubmittedJob? = nil,
        isOfProgram: Bool = false, warn: @escaping @Sendable (String) -> Void
    ) {
        self.name = name
        self.address = address
        self.job = job
        loadSettings = settings
        report = warn
        self.isOfProgram = isOfProgram
    }

    /// A cluster that the program's options name.
    func sibling(address: String, settings: ClientSettings) -> SparkCluster {
        SparkCluster(
            name: name, address: address, settings: { settings }, isOfProgram: true, warn: report)
    }

    /// How a user selects another cluster.
    var howToChange: String {
        isOfProgram
            ? "change the option \(KafkaEndpoint.addressKey)"
            : "pass another address with -b or MILLRACE_BOOTSTRAP_SERVER"
    }

    /// Reports a wait, unless it has just been reported.
    package func notice(_ text: String) {
        let isDue = state.withLock { state in
            state.notices = state.notices.filter { .now - $0.value < Self.noticeInterval }
            guard state.notices[text] == nil else { return false }
            state.notices[text] = .now
            return true
        }
        if isDue { report(text) }
    }

    package func warn(_ text: String) {
        let isNew = state.withLock {
            if $0.warnings.count >= Self.warningsMax { $0.warnings = [] }
            return $0.warnings.insert(text).inserted
        }
        if isNew { report(text) }
    }

    /// Whether a broker has ever responded. Until then, a failure suggests a wrong address.
    var hasResponded: Bool {
        get { state.withLock { $0.hasResponded } }
        set { state.withLock { $0.hasResponded = newValue } }
    }

    func connect() throws -> (admin: Admin, settings: ClientSettings) {
        try state.withLock { state in
            if let connection = state.connection { return connection }
            let settings = try loadSettings()
            let connection = (try wait { try await Admin.open(settings) }, settings)
            state.connection = connection
            return connection
        }
    }

    /// Returns a producer for the caller alone. Pass it to `reuse`, or close it.
    func producer(_ options: ProducerOptions, unless isCancelled: () -> Bool) throws -> Producer {
        if let idle = state.withLock({ $0.idleProducers[options]?.popLast() }) { return idle }
        let client = try options.connection(to: self)
        return try wait(unless: isCancelled) {
            try await Producer.open(client, options.settings)
        }
    }

    /// Keeps a producer whose records are all delivered.
    func reuse(_ producer: Producer, _ options: ProducerOptions) {
        state.withLock {
            if $0.idleProducers.values.joined().count < Self.idleProducersMax {
                $0.idleProducers[options, default: []].append(producer)
            } else {
                Task.detached { await producer.close() }
            }
        }
    }

    /// Closes the connections in the background. Stop the queries first.
    func close() {
        let (admin, producers) = state.withLock { state in
            defer {
                state.connection = nil
                state.idleProducers = [:]
            }
            return (state.connection?.admin, Array(state.idleProducers.values.joined()))
        }
        Task.detached {
            for producer in producers { await producer.close() }
            await admin?.close()
        }
    }
}

extension ProducerSettings {
    /// A query hands over many records at once and then waits for them, so nothing lingers.
    static func forQuery(batchBytes: Int) -> ProducerSettings {
        var settings = ProducerSettings()
        settings.createsTopics = false
        settings.batchBytes = batchBytes
        settings.linger = .zero
        return settings
    }
}

/// Runs asynchronous code and waits for its result or its error.
/// - Throws: `HostError.interrupted` soon after `isCancelled` returns true.
package func wait<Value: Sendable>(
    unless isCancelled: () -> Bool = { false },
    _ body: @escaping @Sendable () async throws -> Value
) throws -> Value {
    try blocking(isInterruptible: false, isCancelled: isCancelled) {
        () -> Result<Value, any Error> in
        do { return .success(try await body()) } catch { return .failure(error) }
    }.get()
}

extension SparkError {
    /// Converts any error of a running query.
    package init(running error: any Error) {
        switch error {
        case let error as SparkError: self = error
        case let error as DataSourceError: self.init(error)
        case let error as HostError where error.isInterruption:
            self = .interrupted
        case let error as HostError: self.init(.runtime, error.message)
        case let error as ClientError where error.isAuthorizationFailure:
            self.init(.runtime, "\(error); grant access with `millrace acl grant`")
        case let error as ClientError: self.init(.runtime, "a Kafka request failed: \(error)")
        default: self.init(.runtime, "\(error)")
        }
    }
}

extension HostError {
    var isInterruption: Bool { exitCode == Self.interrupted.exitCode }
}
