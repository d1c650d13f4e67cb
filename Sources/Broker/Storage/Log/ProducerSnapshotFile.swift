package import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

/// `<offset>.snapshot`: what a log knew of its producers at that offset, in Kafka's form: int16 1,
/// then a `ProducerSnapshot` whose CRC-32C covers all that follows it.
///
/// Kafka keeps a producer's last batch alone. One that sends several again after a clean stop would
/// then be told that they are out of order; so a second `ProducerSnapshot` follows with the batches
/// before the last, which Kafka passes over.
package enum ProducerSnapshotFile {
    /// Where the bytes begin that the CRC covers.
    private static let checksumStart = 6

    static func encode(_ states: ProducerStates) -> [UInt8] {
        var snapshot = ProducerSnapshot()
        snapshot.producerEntries = states.states.sorted { $0.key < $1.key }.map { id, state in
            var entry = ProducerSnapshot.ProducerEntry()
            entry.producerId = id
            entry.epoch = state.epoch
            entry.lastSequence = state.lastSequence
            entry.lastOffset = state.lastBatch?.lastOffset ?? -1
            entry.offsetDelta = state.lastBatch?.offsetDelta ?? 0
            entry.timestamp = state.lastTimestamp
            entry.coordinatorEpoch = state.coordinatorEpoch
            entry.currentTxnFirstOffset = state.transactionStart
            return entry
        }
        let earlier = earlierBatches(of: states)
        var writer = ByteWriter(capacity: 64 + 46 * snapshot.producerEntries.count)
        writer.writeInteger(1 as Int16)
        do throws(CodecError) {
            try snapshot.encode(into: &writer, version: 1)
            if !earlier.producerEntries.isEmpty { try earlier.encode(into: &writer, version: 1) }
        } catch {
            preconditionFailure("a snapshot has only fields of its version: \(error)")
        }
        let checksum = writer.withBytes {
            crc32c(UnsafeRawBufferPointer(rebasing: $0[checksumStart...]))
        }
        writer.overwriteInteger(checksum, at: 2)
        return writer.array()
    }

    private static func earlierBatches(of states: ProducerStates) -> ProducerSnapshot {
        var snapshot = ProducerSnapshot()
        for (id, state) in states.states.sorted(by: { $0.key < $1.key }) {
            for batch in state.earlierBatches {
                var entry = ProducerSnapshot.ProducerEntry()
                (entry.producerId, entry.epoch) = (id, state.epoch)
                (entry.lastSequence, entry.lastOffset) = (batch.lastSequence, batch.lastOffset)
                (entry.offsetDelta, entry.timestamp) = (batch.offsetDelta, batch.timestamp)
                snapshot.producerEntries.append(entry)
            }
        }
        return snapshot
    }

    /// - Throws: a text that says what is wrong.
    package static func decode(
        _ bytes: [UInt8]
    ) throws(SnapshotDefect) -> ProducerSnapshot { try read(bytes).last }

    /// The producers with their last batches, and the batches before those.
    private static func read(
        _ bytes: [UInt8]
    ) throws(SnapshotDefect) -> (last: ProducerSnapshot, earlier: ProducerSnapshot) {
        typealias Found = (last: ProducerSnapshot, earlier: ProducerSnapshot)
        let result = bytes.withUnsafeBytes { bytes -> Result<Found, SnapshotDefect> in
            guard bytes.count >= 10 else { return .failure(.cut) }
            var reader = ByteReader(bytes)
            do throws(CodecError) {
                let version = try reader.readInt16()
                guard version == 1 else { return .failure(.version(version)) }
                let covered = UnsafeRawBufferPointer(rebasing: bytes[checksumStart...])
                let snapshot = try ProducerSnapshot(from: &reader, version: 1)
                guard crc32c(covered) == snapshot.crc else { return .failure(.checksum) }
                let hasEarlier = reader.remaining > 0
                return .success(
                    (
                        snapshot,
                        hasEarlier
                            ? try ProducerSnapshot(from: &reader, version: 1) : ProducerSnapshot()
                    ))
            } catch {
                return .failure(.cut)
            }
        }
        return try result.get()
    }

    /// - Throws: as `decode`.
    static func states(
        from bytes: [UInt8], now: Instant
    ) throws(SnapshotDefect) -> ProducerStates {
        let (last, earlier) = try read(bytes)
        let former = Dictionary(grouping: earlier.producerEntries, by: \.producerId)
        var states = ProducerStates()
        for entry in last.producerEntries {
            var state = ProducerState(seenAt: now)
            for entry in (former[entry.producerId] ?? []) + [entry] where entry.lastOffset >= 0 {
                let batch = ProducerState.Batch(
                    lastSequence: entry.lastSequence, lastOffset: entry.lastOffset,
                    offsetDelta: entry.offsetDelta, timestamp: entry.timestamp)
                state.add(batch, epoch: entry.epoch)
            }
            state.begin(epoch: entry.epoch)
            state.lastTimestamp = entry.timestamp
            state.coordinatorEpoch = entry.coordinatorEpoch
            state.transactionStart = entry.currentTxnFirstOffset
            states.insert(state, id: entry.producerId)
        }
        return states
    }
}

/// What is wrong with a producer snapshot.
package enum SnapshotDefect: Error, Hashable, Sendable {
    case cut
    case version(Int16)
    case checksum
}
