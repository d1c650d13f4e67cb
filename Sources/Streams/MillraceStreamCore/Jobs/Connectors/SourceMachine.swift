package import MillraceBase
internal import MillraceRecords
package import MillraceStreams

/// Polls a source and commits each batch to the journal together with its checkpoint changes.
///
/// Every commit also stores a random token. After a broker failure the token shows whether the
/// interrupted commit took effect, so the reader stays open and no polled record is lost or
/// repeated, even if the source cannot replay. An unknown token means that another process has run
/// the source; the reader is then reopened from that process's checkpoint.
package final class SourceMachine: ConnectorMachine {
    private enum Reader { case closed, opening, idle, polling, finished }

    private static let tokenEntry = "commit"
    /// Holds the `cleanup` of a `RetainingSource`, for `job delete`.
    package static let cleanupEntry = "cleanup"
    /// Precedes the reader's own checkpoint keys.
    private static let entryPrefix = "reader/"

    private let topic: String
    private let cleanup: [UInt8]?
    private let partitions: Int32
    private let settings: ConnectorSettings
    private let backlogLimit: Int
    /// Whether the lanes wait for the source before they read their streams.
    private let isTable: Bool
    private var hasCaughtUp = false
    private let log: CheckpointLog
    private var health: ConnectorHealth
    private var random: SeededGenerator
    private var reader = Reader.closed
    /// Whether the outstanding call belongs to a reader that was given up.
    private var isReplyStale = false
    /// Polled and not committed. The first may be in a transaction.
    private var batches: [SourceBatch] = []
    /// The committed checkpoint changes that the reader has not been told of.
    private var unreported: [String: [UInt8]?] = [:]
    private var committedToken: [UInt8]?
    private var attemptedToken: [UInt8]?
    private var pollAt = Instant.zero
    private var averageRecordBytes = 0
    private var nextPartition = 0
    private var releaseAt: Instant?
    private var isReleased = false

    /// - Parameter partitions: the journal's partition count.
    package init(
        _ source: PlannedSource, of plan: Plan, partitions: Int32, settings: ConnectorSettings,
        seed: UInt64
    ) {
        topic = source.topic
        self.partitions = partitions
        self.settings = settings
        backlogLimit = plan.connectorBacklogBytes
        random = SeededGenerator(seed: seed)
        isTable = plan.tableTopics.contains(source.topic)
        log = CheckpointLog(
            plan.connectors, owner: "in.\(source.name)", settings: settings.lane,
            seed: random.next())
        let status = ConnectorStatus(
            name: source.name, direction: .source, summary: source.connector.summary,
            guarantee: source.connector.isReplayable ? "exactly-once" : ConnectorStatus.atMostOnce)
        cleanup = (source.connector as? any RetainingSource).map { Array($0.cleanup.utf8) }
        health = ConnectorHealth(status, backoff: settings.backoff, seed: random.next())
    }

    package var status: ConnectorStatus { health.status }

    package var deadline: Instant {
        guard !isReleased else { return .distantFuture }
        let own = releaseAt ?? (canOpen ? health.retryAt : canPoll ? pollAt : .distantFuture)
        return min(own, log.deadline)
    }

    private var canOpen: Bool { reader == .closed && log.isReady && batches.isEmpty }
    private var canPoll: Bool { reader == .idle && batches.count < 2 && !status.isPaused }

    package func step(
        _ event: ConnectorEvent, at now: Instant, _ time: Timestamp,
        into out: inout [ConnectorEffect]
    ) {
        guard !isReleased else { return }
        log.step(event, at: now, time, into: &out)
        switch event {
        case .revoked: releaseAt = releaseAt ?? now + settings.releaseTimeout
        case .replied(let reply): receive(reply, at: now, time, into: &out)
        case .backlog(let records):
            health.status.backlog = records
            health.status.isPaused = records > backlogLimit / max(averageRecordBytes, 1)
        default: break
        }
        repeat {
            while let outcome = log.nextOutcome() { apply(outcome, at: time, into: &out) }
        } while commitNextBatch(into: &out)
        advance(at: now, into: &out)
    }

    private func receive(
        _ reply: ConnectorReply, at now: Instant, _ time: Timestamp,
        into out: inout [ConnectorEffect]
    ) {
        guard !isReplyStale else {
            isReplyStale = false
            reader = .closed
            return
        }
        switch reply {
        case .opened:
            reader = .idle
            hasCaughtUp = false
        case .polled(let batch, let status):
            if !batch.isEmpty { batches.append(batch) }
            if !batch.isEmpty || status != .more { health.connectorDidWork() }
            if settings.lane.pace != .fixed, !batch.isEmpty {
                let pause = CommitPacer.steadyPause(settings.lane.pace, lanes: 1)
                pollAt = min(pollAt, now + max(pause, ConnectorSettings.shortestPause))
            }
            if batch.isFull { pollAt = now }
            if isTable, status != .more, !hasCaughtUp {
                var mark = SourceBatch()
                mark.marksCatchUp = true
                hasCaughtUp = true
                batches.append(mark)
            }
            let isEnd = status == .finished || status == .caughtUp && settings.stopsAtEnd
            reader = isEnd ? .finished : .idle
            // A transaction starts only after the last one's markers are written. So once this
            // empty batch is committed, lanes can read all earlier ones.
            if isEnd { batches.append(SourceBatch()) }
        case .failed(let error):
            reader = .closed
            if releaseAt == nil { out.append(health.fail(error, at: now, time)) }
        case .written, .rejected: break
        }
    }

    private func apply(
        _ outcome: CheckpointLog.Outcome, at time: Timestamp, into out: inout [ConnectorEffect]
    ) {
        switch outcome {
        case .committed: didCommit()
        case .interrupted(let error): out.append(health.interrupt(error, at: time))
        case .loaded:
            let token = log.entries[Self.tokenEntry]
            if batches.isEmpty { health.logDidWork() }
            if token != nil, token == attemptedToken { didCommit() }
            attemptedToken = nil
            guard token != committedToken else { return }
            committedToken = token
            batches = []
            isReplyStale = reader == .opening || reader == .polling
            if !isReplyStale { reader = .closed }
        }
    }

    private func didCommit() {
        let batch = batches.removeFirst()
        unreported.merge(batch.checkpoint) { $1 }
        committedToken = attemptedToken
        attemptedToken = nil
        health.logDidWork()
        health.status.records += batch.count
        if batch.count > 0 { averageRecordBytes = batch.byteCount / batch.count }
    }

    /// - Returns: whether it has started a transaction.
    private func commitNextBatch(into out: inout [ConnectorEffect]) -> Bool {
        guard log.isReady, let batch = batches.first else { return false }
        attemptedToken = Array(String(random.next(), radix: 16).utf8)
        var changes = [Self.tokenEntry: attemptedToken]
        for (key, value) in batch.checkpoint { changes[Self.entryPrefix + key] = .some(value) }
        if let cleanup, log.entries[Self.cleanupEntry] != cleanup {
            changes[Self.cleanupEntry] = cleanup
        }
        log.commit(changes, into: &out) { journal(batch, $0) }
        return true
    }

    /// Records without a key go to all partitions in turn, so that none falls behind in time.
    private func journal(_ batch: SourceBatch, _ append: (CheckpointLog.Portion) -> Void) {
        if batch.marksCatchUp {
            append(.copied((0..<partitions).map { Journal.mark(topic: topic, partition: $0) }))
        }
        batch.withRecords { parts in
            var runs = PartitionRuns(topic: topic, partitions: partitions)
            var index = 0
            var turn = nextPartition
            let rejections = batch.rejections
            for (key, value, location, time) in parts {
                defer { index += 1 }
                guard !rejections.isEmpty, let cause = rejections[index] else {
                    let record = BorrowedRecord(
                        key: key, value: value, header: location, timestamp: time)
                    runs.add(record, keyless: turn) { append(.borrowed($0, $1)) }
                    turn += 1
                    continue
                }
                runs.finish { append(.borrowed($0, $1)) }
                let record = Journal.record(
                    rejecting: Array(value), at: location.map { Array($0) }, cause: cause,
                    topic: topic)
                append(.copied([record]))
            }
            runs.finish { append(.borrowed($0, $1)) }
            nextPartition = turn % Int(partitions)
        }
    }

    private func advance(at now: Instant, into out: inout [ConnectorEffect]) {
        if let releaseAt {
            let hasWork = reader == .polling || !batches.isEmpty
            isReleased = now >= releaseAt || !hasWork
            if isReleased { out.append(.released) }
        } else if canOpen, now >= health.retryAt {
            var checkpoint: [String: [UInt8]] = [:]
            for (key, value) in log.entries where key.utf8.starts(with: Self.entryPrefix.utf8) {
                let own = key.utf8.dropFirst(Self.entryPrefix.utf8.count)
                checkpoint[String(decoding: own, as: UTF8.self)] = value
            }
            reader = .opening
            unreported = [:]
            out.append(.call(.openReader(checkpoint: checkpoint)))
        } else if canPoll, now >= pollAt {
            reader = .polling
            pollAt = now + min(settings.lane.interval / 2, .milliseconds(50))
            out.append(.call(.poll(committed: exchange(&unreported, with: [:]))))
        } else if reader == .finished, batches.isEmpty, !status.isComplete {
            health.status.isComplete = true
            out.append(.completed)
        }
    }
}
