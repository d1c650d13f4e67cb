public import MillraceBase
public import MillraceClientCore
internal import MillraceRecords
internal import Synchronization

/// Reads records: of partitions that it is assigned, or as a member of a group, of those that the
/// group gives it. One task polls at a time; the other calls may come from any.
///
/// Fetching goes on between polls, up to `bufferBytes`. Nothing is committed but by `commit`, and
/// with `GroupSettings.commitsOnRevoke` before a rebalance: what earlier polls gave, once there was
/// another.
public final class Consumer: Sendable {
    private let thread: ClientThread<ConsumerDriver>
    private let inbox: Inbox
    private let isClosed = Atomic<Bool>(false)

    private init(thread: ClientThread<ConsumerDriver>, inbox: Inbox) {
        self.thread = thread
        self.inbox = inbox
    }

    /// Starts a consumer.
    /// - Parameter group: for `subscribe` and `commit`.
    /// - Throws: `.settings`.
    public static func open(
        _ client: ClientSettings, _ settings: ConsumerSettings = ConsumerSettings(),
        group: GroupSettings? = nil
    ) async throws(ClientError) -> Consumer {
        let inbox = Inbox()
        let seed = UInt64.random(in: 0 ... .max)
        let thread = try await ClientThread<ConsumerDriver>.start(name: "consumer") {
            loop throws(ClientError) in
            ConsumerDriver(
                try Router(loop, client), settings, group: group, inbox: inbox, seed: seed)
        }
        return Consumer(thread: thread, inbox: inbox)
    }

    /// Reads these partitions and no others from now on.
    public func assign(_ starts: [NamedPartition: StartPosition]) async throws(ClientError) {
        try await perform { $0.assign(starts) }
    }

    /// Joins the group for these topics; partitions come as the group gives them.
    public func subscribe(_ topics: [String]) async throws(ClientError) {
        try await perform { $0.subscribe(topics) }
    }

    /// Goes on elsewhere in a partition that is read.
    public func seek(
        _ partition: NamedPartition, to start: StartPosition
    ) async throws(ClientError) {
        try await perform { $0.seek(partition, start) }
    }

    /// Stops fetching these partitions until `resume`, or until they are no longer assigned.
    /// `poll` still returns the records that were already requested. Partitions that are not
    /// assigned are ignored.
    public func pause(_ partitions: Set<NamedPartition>) async throws(ClientError) {
        try await changePaused { $0.formUnion(partitions) }
    }

    /// Continues fetching paused partitions.
    public func resume(_ partitions: Set<NamedPartition>) async throws(ClientError) {
        try await changePaused { $0.subtract(partitions) }
    }

    /// Pauses and resumes partitions in one step, so that no fetch is sent in between.
    package func changePaused(
        _ change: @escaping @Sendable (inout Set<NamedPartition>) -> Void
    ) async throws(ClientError) {
        try await perform { $0.changePaused(change) }
    }

    /// Like `poll`, but returns one partition's batches without decoding them, and does not move
    /// `positions`. Use only one of the two methods.
    package func pollBatches(timeout: Duration) async throws(ClientError) -> FetchedRecords? {
        guard !isClosed.load(ordering: .acquiring) else { throw .closed }
        var found = try inbox.take(1)
        if case .nothing = found, timeout > .zero {
            await waitForRecords(timeout)
            found = try inbox.take(1)
        }
        guard case .fetched(let fetched) = found else { return nil }
        thread.post { [count = fetched.bytes.count] in $0.taken(count) }
        return fetched
    }

    /// The partitions that cannot be fetched now.
    package func failures() async -> [NamedPartition: PartitionFailure] {
        await thread.ask { driver, done in done(driver.failures) } ?? [:]
    }

    /// Why records may not be arriving: a connection failure, a partition's error or a throttle.
    package func obstacle() async -> String? {
        if let trouble { return trouble.error.description }
        if let failure = await failures().min(by: { $0.key < $1.key }) {
            return "\(failure.key): \(failure.value.error)"
        }
        return await thread.ask { driver, done in done(driver.throttle?.description) } ?? nil
    }

    /// The error for a caller that has waited too long for records.
    package func timeout(waitingFor what: String) async -> ClientError {
        if let trouble { return trouble.error }
        return .timedOut(what, cause: await obstacle())
    }

    /// The next records, in each partition's order; none if none came within `timeout`, or when
    /// the end of all partitions has been reached meanwhile (`isAtEnd`).
    /// - Throws: what ended the reading of a partition or the membership; the next poll goes on
    ///   with the others. A partition with records that cannot be read ends before them: `seek`
    ///   passes them over.
    public func poll(
        max limit: Int = 500, timeout: Duration = .seconds(1)
    ) async throws(ClientError) -> [ConsumerRecord] {
        var mayWait = true
        inbox.beginPoll()
        let contexts = CodecContexts()
        while true {
            guard !isClosed.load(ordering: .acquiring) else { throw .closed }
            switch try inbox.take(max(limit, 1)) {
            case .records(let records): return records
            case .fetched(let fetched):
                thread.post { $0.taken(fetched.bytes.count) }
                let decoded = RecordDecoder.records(of: fetched, contexts: contexts)
                if let error = decoded.error {
                    _ = await thread.ask { driver, done in
                        driver.spoil(fetched.partition, error)
                        done(())
                    }
                }
                inbox.put(decoded, of: fetched)
            case .nothing:
                guard mayWait, !Task.isCancelled else { return [] }
                mayWait = false
                await waitForRecords(timeout)
            }
        }
    }

    private func waitForRecords(_ timeout: Duration) async {
        await withTaskCancellationHandler {
            await inbox.wait { waiter in thread.post { $0.limit(waiter, timeout) } }
        } onCancel: {
            inbox.wake(nil)
        }
    }

    /// The offset to go on from in each partition that records were polled of.
    public var positions: [NamedPartition: Offset] { inbox.positions }

    /// The partitions that are read now.
    public var assignment: Set<NamedPartition> { inbox.assigned }

    /// Whether the group has given this consumer its share, which may be no partition at all.
    public var isMember: Bool { inbox.isMember }

    /// Whether everything was polled that there was when the brokers were last asked.
    public var isAtEnd: Bool { inbox.isAtEnd }

    /// Why the brokers or the group's coordinator are unavailable, and since when; nil while they
    /// respond. Reading resumes automatically.
    public var trouble: (error: ClientError, since: ContinuousClock.Instant)? { inbox.trouble }

    /// Commits `positions` for the group.
    public func commit() async throws(ClientError) {
        let offsets = positions.mapValues { CommittedOffset(offset: $0) }
        guard !offsets.isEmpty else { return }
        try await commit(offsets)
    }

    /// Commits these offsets: of the next records to be read.
    public func commit(
        _ offsets: [NamedPartition: CommittedOffset]
    ) async throws(ClientError) {
        try await run { driver, done in driver.commit(offsets, done) }
    }

    /// Goes back to the first records that were polled and not committed: after a transaction that
    /// was aborted, so that the next one has them again.
    public func rewind() async throws(ClientError) {
        try await perform { $0.rewind() }
    }

    /// For a producer that commits them in a transaction.
    var uncommitted: PolledOffsets { inbox.uncommitted }

    /// The offsets with their leader epochs, for a producer that commits them in a transaction.
    func withEpochs(_ offsets: [NamedPartition: Offset]) async -> [NamedPartition: CommittedOffset]
    {
        let plain = offsets.mapValues { CommittedOffset(offset: $0) }
        guard !isClosed.load(ordering: .acquiring) else { return plain }
        return await thread.ask { driver, done in done(driver.withEpochs(offsets)) } ?? plain
    }

    /// A transaction has committed these.
    func committed(_ offsets: [NamedPartition: Offset]) { inbox.committed(offsets) }

    /// Leaves the group and ends connections and thread. Nothing is committed.
    public func close() async {
        guard !isClosed.exchange(true, ordering: .acquiringAndReleasing) else { return }
        _ = await thread.ask { driver, done in driver.close { done(()) } }
        inbox.close()
        thread.stop()
    }

    /// Runs a command that cannot fail.
    private func perform(
        _ command: @escaping @Sendable (ConsumerDriver) -> Void
    ) async throws(ClientError) {
        try await run { driver, done in
            command(driver)
            done(nil)
        }
    }

    /// Runs a command on the loop and waits for what it says.
    private func run(
        _ command: @escaping @Sendable (ConsumerDriver, @escaping (ClientError?) -> Void) -> Void
    ) async throws(ClientError) {
        guard !isClosed.load(ordering: .acquiring) else { throw .closed }
        let error: ClientError?? = await thread.ask { driver, done in command(driver, done) }
        if let error = error ?? .closed { throw error }
    }
}
