internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRecords
internal import MillraceRuntime
internal import MillraceStreamCore
internal import Synchronization

/// Stores the output of one job in its log topic. It acts as the job, whose ACLs cover that topic.
final class JobLogWriter: Sendable {
    /// How a worker reaches the topics of its jobs.
    struct Access: Sendable {
        let client: ClientSettings
        let admin: Admin
        let login: JobLogin?
        let log: Log
    }

    private struct State {
        var task: Task<Void, Never>?
        /// Set while the job is cancelled, or the worker stops.
        var isEnding = false
        /// Whether the job has no ACLs for its topic.
        var isDenied = false
        var isFailing = false
        var hasStarted = false
        var hasWritten = false
        var lines = LogTail.Lines()
        var report = LogTail.Lines()
    }

    /// The connections close after this time without output.
    private static let idleTime = Duration.seconds(30)
    private static let interval = Duration.milliseconds(250)

    let tail: LogTail
    private let topics: JobTopics
    private let access: Access
    private let state = Mutex(State())

    init(job: String, _ access: Access) {
        tail = LogTail(member: access.client.clientID)
        topics = JobTopics(job)
        self.access = access
    }

    /// The last lines for the worker's report, if they or their state have changed.
    func takeReport() -> LogTail.Lines? {
        state.withLock { state in
            var lines = tail.takeChanged() ?? state.lines
            defer { state.lines = lines }
            lines.isStored = state.hasWritten && !state.isFailing

            // Reading a report needs no ACL on the log topic, so it omits that topic's lines.
            var report = access.login != nil && !state.isDenied ? LogTail.Lines() : lines
            report.isStored = lines.isStored
            report.outputWarning = lines.outputWarning
            report.bottleneck = lines.bottleneck
            defer { state.report = report }
            return report == state.report ? nil : report
        }
    }

    var isIdle: Bool { state.withLock { $0.task == nil } && !tail.hasChunks }

    /// Starts to write if there is output. The first call creates the topic in any case, because
    /// a cluster that is low on disk space later would refuse that.
    func update(isEnding: Bool) {
        state.withLock { state in
            state.isEnding = isEnding
            guard state.task == nil, tail.hasChunks || !state.hasStarted else { return }

            state.hasStarted = true
            state.task = Task { await run() }
        }
    }

    func wait() async { await state.withLock { $0.task }?.value }

    private var isEnding: Bool { state.withLock { $0.isEnding } }

    private func run() async {
        defer { state.withLock { $0.task = nil } }
        var unsent: [LogChunk] = []

        for attempt in 0... {
            do { return try await connectAndWrite(&unsent) } catch {
                state.withLock {
                    $0.isDenied = (error as? ClientError)?.isAuthorizationFailure == true
                    $0.isFailing = true
                }
                guard !isEnding else { return _ = tail.takeChunks() }
                access.log.warn(
                    "cannot store a job's log; retrying", code: "worker.log", about: topics.job,
                    ["job": "\(topics.job)", "cause": "\(error)"])
            }
            for _ in 0..<4 << min(attempt, 5) where !isEnding { await pause() }
        }
    }

    /// The task is never cancelled.
    private func pause() async { try? await Task.sleep(for: Self.interval) }

    private func connectAndWrite(_ unsent: inout [LogChunk]) async throws {
        var token: JobToken?
        if access.login != nil {
            token = try await JobToken(job: topics.job, admin: access.admin, log: access.log) {}
        }
        defer { token?.revoke() }

        var settings = ProducerSettings()
        settings.createsTopics = false
        settings.codec = .gzip
        settings.deliveryTimeout = .seconds(30)

        // A replaced token needs new connections.
        var isIdle = false
        while !isIdle {
            let secret = token?.fileContents
            let client = token.flatMap { access.login?.client(token: $0) } ?? access.client
            try await prepareTopic(client)

            let producer = try await Producer.open(client, settings)
            defer { Task { await producer.close() } }
            isIdle = try await write(&unsent, with: producer) { token?.fileContents == secret }
        }
    }

    private func prepareTopic(_ client: ClientSettings) async throws(ClientError) {
        let admin = try await Admin.open(client)
        defer { Task { await admin.close() } }

        if try await admin.describeTopics([topics.log]).first?.partitions.isEmpty != false {
            // `job delete` may have removed the topic of a cancelled job.
            guard !isEnding else { throw .closed }
            do throws(ClientError) {
                try await admin.createTopic(TopicPolicy.log(topics).newTopic(partitions: 1))
            } catch .refused(.topicAlreadyExists, _) {
                // Another worker was faster.
            }
        }
    }

    /// - Returns: Whether it has ended for lack of output.
    private func write(
        _ unsent: inout [LogChunk], with producer: Producer, while isValid: () -> Bool
    ) async throws(ClientError) -> Bool {
        var writtenAt = ContinuousClock.now
        while isValid() {
            if unsent.isEmpty { unsent = tail.takeChunks() }
            if unsent.isEmpty {
                if isEnding || .now - writtenAt > Self.idleTime { return true }
                await pause()
                continue
            }

            let records = unsent.map {
                ProducerRecord(topic: topics.log, partition: 0, key: $0.key, value: $0.text)
            }
            for result in try await producer.send(records) {
                _ = try result.get()
                unsent.removeFirst()
            }
            state.withLock {
                $0.isFailing = false
                $0.isDenied = false
                $0.hasWritten = true
            }
            writtenAt = .now
            await pause()
        }
        return false
    }
}
