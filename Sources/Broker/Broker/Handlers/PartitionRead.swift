internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Settings
internal import Storage

/// Reads the records of one partition for a fetch whose offset and epoch were validated.
struct PartitionRead {
    let partition: Partition
    var offset: Offset
    let bytesMax: Int
    /// Whether the first batch is returned even if it exceeds `bytesMax`.
    let minOneBatch: Bool
    let reader: LogReader
    let follower: NodeID?
    /// Whether the fetch waits if it finds no records.
    let canWait: Bool
    /// Whether it is for another broker's repair, which must not wait for this one's.
    var isRepair = false

    /// Bounds the memory that a stalled consumer's response takes in place of a descriptor.
    private static let copiedBytesMax = 256 << 10

    /// Adds the records to the outcome, or replaces it with an error.
    /// - Returns: false if there are no records yet or the read is postponed. The partition then
    ///   notifies its watchers when another read is worthwhile.
    func perform(into outcome: inout FetchOutcome, _ shard: Shard) -> Bool {
        let seen = shard.identity.seen(by: reader)
        if let tiering = shard.tiering, follower == nil, offset == partition.log.localStartOffset {
            tiering.reads.pass(offset, of: partition, shard)
        }
        guard offset < partition.end(for: seen) else { return false }
        let isRemote = offset < partition.log.localStartOffset
        // A consumer's remote records stay cached only if each of its fetches asks for them.
        guard bytesMax > 0 || minOneBatch || isRemote && follower == nil else { return true }
        if isRemote { return readRemote(into: &outcome, shard) }
        // While the shard holds too many files open, records are copied instead. A consumer then
        // gets a little from its first partition with records, so every fetch makes progress.
        let copies = !partition.log.allowsHoldingFiles
        let isRationed = copies && follower == nil
        guard minOneBatch || !isRationed else { return true }
        let bytesMax = isRationed ? min(bytesMax, Self.copiedBytesMax) : bytesMax
        let throttle = follower.flatMap { shard.throttles.sending(partition, to: $0, from: offset) }
        guard
            let limit = shard.deferredReads.admit(
                partition, from: offset, bytesMax: bytesMax, throttle: throttle,
                canWait: canWait && !copies, shard)
        else {
            outcome.isLoading = follower == nil
            return false
        }
        do throws(StorageError) {
            // A batch can be larger than a throttled transfer.
            switch try shard.repairs.read(
                partition, from: offset, maxBytes: limit,
                minOneBatch: minOneBatch || limit < bytesMax, as: seen, shard)
            {
            case .intact(let slice): outcome.slice = slice
            case .damaged(let state): return report(state, in: &outcome)
            }
            if let throttle, let slice = outcome.slice {
                if slice.byteCount == limit {
                    outcome.slice = try partition.wholeBatches(of: slice, from: offset)
                }
                throttle.charge(outcome.byteCount, at: shard.now.instant)
            }
            if reader == .committedOnly, let slice = outcome.slice {
                outcome.aborted = try partition.abortedTransactions(in: slice, from: offset)
            }
            if !shard.traffic.isEmpty { shard.meter(&outcome, of: partition, offset, as: seen) }
            // Copying the small slices after the first lets one response cover all partitions.
            if let slice = outcome.slice,
                copies || !minOneBatch && partition.log.prefersDetaching(slice)
            {
                outcome.slice = try partition.log.detached(slice)
            }
        } catch {
            shard.replicas.note(error)
            outcome = FetchOutcome(errorCode: error.errorCode.rawValue)
        }
        return true
    }

    /// Like `perform`, below the local start offset. A follower gets the leader's `LocalStart` in
    /// place of records.
    private func readRemote(into outcome: inout FetchOutcome, _ shard: Shard) -> Bool {
        if follower != nil {
            outcome.errorCode = ErrorCode.offsetMovedToTieredStorage.rawValue
            outcome.slice = try? partition.log.localStartSlice()
            return true
        }
        var result = RemoteReads.Outcome.failed
        if let tiering = shard.tiering, let tiered = tiering.partitions[partition.id] {
            result = tiering.reads.read(
                tiered, from: offset, upTo: partition.end(for: reader), maxBytes: bytesMax, shard)
        }
        switch result {
        case .records(let slice, let end, let aborted):
            guard slice.byteCount <= bytesMax || minOneBatch else { break }
            outcome.slice = slice
            if reader == .committedOnly { outcome.aborted = aborted }
            if shard.traffic[partition.id.topic] != nil {
                outcome.meteredRecords = Int32(clamping: end - offset)
            }
        case .skip(let next):
            var rest = self
            rest.offset = next
            return rest.perform(into: &outcome, shard)
        case .loading: outcome.isLoading = true
        case .failed: outcome = FetchOutcome(errorCode: ErrorCode.kafkaStorageError.rawValue)
        }
        return !outcome.isLoading
    }

    /// Handles a damaged first batch. Clients give up at CORRUPT_MESSAGE, so they get it only if no
    /// repair can succeed.
    /// - Returns: as `perform`.
    private func report(_ state: DamageRepairs.State, in outcome: inout FetchOutcome) -> Bool {
        if state == .repairing, !isRepair {
            outcome.isLoading = follower == nil
            return false
        }
        let isRetried = state == .postponed && follower == nil && !isRepair
        let code: ErrorCode = isRetried ? .notLeaderOrFollower : .corruptMessage
        outcome = FetchOutcome(errorCode: code.rawValue)
        return true
    }
}
