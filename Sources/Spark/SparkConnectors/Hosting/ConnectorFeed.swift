internal import LaneHost
internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLValues
internal import SparkRuntime
internal import SparkWire

/// Polls a source connector on a thread of its own, and buffers its records as rows.
final class ConnectorFeed: Sendable {
    /// The result of a poll.
    struct Batch: Sendable {
        let rows: StoredRows
        /// The changes of the reader's checkpoint that lead past the rows.
        var checkpoint: [String: [UInt8]?]
        /// Set if the notes of `RecordRows` have changed.
        var notes: [UInt8]?

        var byteCount: Int { rows.byteCount + 256 }
    }

    /// The state of the source after some batches.
    struct Progress: Sendable {
        var rowCount: Int
        var notes: [UInt8]
        var checkpoint: [String: [UInt8]] = [:]
    }

    private struct State {
        /// The batches that no trigger has taken.
        var batches: [Batch] = []
        /// The size of those, and of the taken ones that are not committed.
        var byteCount = 0
        /// The committed changes that the reader has not been told of.
        var unreported: [String: [UInt8]?] = [:]
        var addedAt = ContinuousClock.now
        /// When the latest poll began, if it has found the source caught up.
        var caughtUpAt: ContinuousClock.Instant?
        var hasPolled = false
        var hasEnded = false
        var failure: String?
        var isClosed = false

        var hasRows: Bool { batches.contains { $0.rows.count > 0 } }
    }

    /// The thread stops reading at this size.
    static let bufferedBytesMax = 64 << 20
    /// How long a source may fail before its query does.
    private static let retryTime = Duration.seconds(180)
    /// How long a record is assumed to take until a reader that has caught up returns it.
    private static let deliveryTime = Duration.seconds(2)

    private let input: ConnectorInput
    private let types: [SQLType]
    private let stopsAtEnd: Bool
    private let context: ConnectorContext
    private let wake: @Sendable () -> Void
    private let state = Monitor(State())

    /// - Parameter stopsAtEnd: Whether reading ends when the source has caught up.
    init(
        _ input: ConnectorInput, types: [SQLType], stopsAtEnd: Bool,
        warn: @escaping @Sendable (String) -> Void, wake: @escaping @Sendable () -> Void
    ) {
        self.input = input
        self.types = types
        self.stopsAtEnd = stopsAtEnd
        self.wake = wake
        context = input.context(warn: warn)
    }

    // MARK: The query's thread

    /// Returns after the first poll, which fixes where a new source starts.
    func start(from progress: Progress) throws {
        let code = startThread("spark-source", stackBytes: 8 << 20) { [self] in
            var failure: String?
            do { try run(from: progress) } catch { failure = context.presented("\(error)") }
            state.update { ($0.hasEnded, $0.failure) = (true, failure) }
            wake()
        }
        guard code == 0 else {
            state.update { $0.hasEnded = true }
            throw SparkError(.runtime, OutOfMemory.describeThreadFailure(code))
        }
        state.wait { $0.hasPolled || $0.hasEnded ? () : nil }
        if let failure = state.read({ $0.hasPolled ? nil : $0.failure }) { throw error(failure) }
    }

    /// Waits a moment for a trigger's worth of rows.
    /// - Parameter timeout: How long rows wait for more. A reader can be waiting for their commit.
    /// - Returns: whether `take` should be called.
    func gather(bytes: Int, timeout: Duration) -> Bool {
        let isReady = state.wait(seconds: 0.1) { state -> Bool? in
            if state.hasEnded || state.byteCount >= bytes { return true }
            guard !state.batches.isEmpty else { return nil }
            return !state.hasRows || .now - state.addedAt > timeout ? true : nil
        }
        return isReady ?? false
    }

    /// Removes batches of about this size.
    /// - Throws: the source's error, after all batches before it were taken.
    func take(bytes: Int) throws -> [Batch] {
        let (batches, failure) = state.update { state in
            var size = 0
            let taken = state.batches.prefix { batch in
                defer { size += batch.byteCount }
                return size < bytes
            }
            state.batches.removeFirst(taken.count)
            return (Array(taken), state.failure)
        }
        if batches.isEmpty, let failure { throw error(failure) }
        return batches
    }

    func didCommit(_ batches: [Batch]) {
        state.update { state in
            for batch in batches {
                state.byteCount -= batch.byteCount
                state.unreported.merge(batch.checkpoint) { $1 }
            }
        }
    }

    /// The size of the batches that are not committed.
    var byteCount: Int { state.read(\.byteCount) }
    var isReplayable: Bool { input.connector.isReplayable }

    /// Whether all rows were taken, and no more follow.
    var isExhausted: Bool { state.read { $0.hasEnded && $0.failure == nil && !$0.hasRows } }

    /// Whether the records that the source had at this time were taken.
    func isDrained(since time: ContinuousClock.Instant) -> Bool {
        state.read { state in
            guard !state.hasRows, state.failure == nil else { return false }
            return state.hasEnded || !input.connector.isReplayable
                || state.caughtUpAt ?? time >= time + Self.deliveryTime
        }
    }

    /// Waits briefly for the reader to release its connections.
    func close() {
        context.cancel()
        state.update { $0.isClosed = true }
        _ = state.wait(seconds: 2) { $0.hasEnded ? () : nil }
    }

    private func error(_ failure: String) -> SparkError {
        let subject = failure.hasPrefix("cannot ") ? "" : "cannot read \(input.connector.summary): "
        return SparkError(.runtime, subject + failure)
    }

    // MARK: The reader's thread

    private func run(from start: Progress) throws {
        let host = ConnectorHost(.source(input.connector), context: context)
        let rows = input.makeRows()
        defer { host.close() }
        var progress = start
        var isOpen = false
        var failures: (count: Int, since: ContinuousClock.Instant)?
        // A source that cannot replay has no end that it could catch up with.
        let endsAt = input.connector.isReplayable ? nil : ContinuousClock.now + .seconds(1)
        while let committed = awaitRoom(isOpen: isOpen) {
            let began = ContinuousClock.now
            let call: ConnectorCall =
                isOpen ? .poll(committed: committed) : .openReader(checkpoint: progress.checkpoint)
            switch host.perform(call) {
            case .polled(let batch, let status):
                try add(batch, as: rows, &progress, caughtUpAt: status == .more ? nil : began)
                if !batch.isEmpty || status != .more { failures = nil }
                let isAtEnd = status == .caughtUp || endsAt.map { .now >= $0 } == true
                if status == .finished || stopsAtEnd && isAtEnd { return }
                if batch.isEmpty { pause(until: began + .milliseconds(status == .more ? 10 : 50)) }
            case .failed(let error) where input.waitsForServer && !context.isCancelled:
                if failures == nil { context.warn("\(error); retrying every second") }
                isOpen = false
                failures = (0, began)
                state.update { $0.hasPolled = true }
                pause(until: .now + .seconds(1))
            case .failed(let error):
                let (count, since) = failures ?? (0, began)
                guard input.connector.isReplayable, !error.needsAction, !context.isCancelled,
                    state.read(\.hasPolled), .now - since < Self.retryTime
                else { throw error }
                context.warn("\(input.connector.summary): \(error); retrying")
                isOpen = false
                failures = (count + 1, since)
                state.update { $0.caughtUpAt = nil }
                pause(until: .now + .milliseconds(250 << min(count, 5)))
            default: isOpen = true
            }
        }
    }

    /// A new reader may let its system discard what precedes its checkpoint, so it is opened only
    /// when all batches are committed.
    /// - Returns: the changes that were committed since the last call; nil after `close`.
    private func awaitRoom(isOpen: Bool) -> [String: [UInt8]?]? {
        state.wait { $0.isClosed || $0.byteCount < (isOpen ? Self.bufferedBytesMax : 1) ? () : nil }
        return state.update { $0.isClosed ? nil : exchange(&$0.unreported, with: [:]) }
    }

    private func pause(until end: ContinuousClock.Instant) {
        guard .now < end else { return }
        _ = state.wait(seconds: (end - .now) / .seconds(1)) { $0.isClosed ? () : nil }
    }

    private func add(
        _ polled: SourceBatch, as format: any RecordRows, _ progress: inout Progress,
        caughtUpAt: ContinuousClock.Instant?
    ) throws {
        guard !polled.isEmpty else {
            return state.update { ($0.hasPolled, $0.caughtUpAt) = (true, caughtUpAt) }
        }
        let notes = progress.notes
        let rows = try convert(polled, format, &progress)
        for (key, value) in polled.checkpoint { progress.checkpoint[key] = value }
        if case let advice?? = polled.checkpoint[SourceMachine.cleanupEntry],
            input.connector is any RetainingSource
        {
            context.warn(String(decoding: advice, as: UTF8.self))
        }
        let batch = Batch(
            rows: rows, checkpoint: polled.checkpoint,
            notes: progress.notes == notes ? nil : progress.notes)
        state.update {
            $0.batches.append(batch)
            $0.byteCount += batch.byteCount
            ($0.hasPolled, $0.caughtUpAt, $0.addedAt) = (true, caughtUpAt, .now)
        }
        wake()
    }

    private func convert(
        _ batch: SourceBatch, _ format: any RecordRows, _ progress: inout Progress
    ) throws -> StoredRows {
        let rows = StoredRows.Builder(types: types, memoryBytes: .max)
        let now = SystemClock.milliseconds()
        let rejections = batch.rejections
        func add(_ parts: SourceBatch.Parts) throws {
            for (index, part) in parts.enumerated() {
                let record = ConnectorRecord(
                    key: part.key?.assumingMemoryBound(to: UInt8.self),
                    value: part.value.assumingMemoryBound(to: UInt8.self),
                    location: part.location?.assumingMemoryBound(to: UInt8.self),
                    microseconds: (part.time == .none ? now : part.time.rawValue) &* 1000,
                    position: progress.rowCount + rows.count)
                if !rejections.isEmpty, let cause = rejections[index] {
                    try reject(record, cause)
                } else {
                    try format.add(record, to: rows, notes: &progress.notes)
                }
            }
        }
        var outcome = Result<Void, any Error>.success(())
        batch.withRecords { parts in outcome = Result { try add(parts) } }
        try outcome.get()
        progress.rowCount += rows.count
        return try rows.finish()
    }

    private func reject(_ record: ConnectorRecord, _ cause: String) throws {
        let place = record.location.map { " at \(String(decoding: $0, as: UTF8.self))" } ?? ""
        guard input.lostRecords == .stop else {
            return context.warn("skipped the record\(place): \(cause)")
        }
        let fix = input.connector.isReplayable ? "; to skip it, set failOnDataLoss to false" : ""
        throw ConnectorError("bad record\(place): \(cause)\(fix)")
    }
}
