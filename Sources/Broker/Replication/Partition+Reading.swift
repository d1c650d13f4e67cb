package import MillraceBase
package import Storage

// What readers ask of a partition. Of records they see those that are committed.
extension Partition {
    package var startOffset: Offset { log.startOffset }
    package var endOffset: Offset { log.endOffset }
    /// The end of what it surely has, and the epoch there: by these logs are compared where nobody
    /// is known to have all.
    package var wholeEnd: (epoch: LeaderEpoch, end: Offset) {
        guard let hole = log.holeAtOpening else { return (lastEpoch, endOffset) }
        return (hole > .zero ? log.epoch(of: Offset(hole.rawValue - 1)) ?? .none : .none, hole)
    }
    /// Of the last record, be it that its time was over since; `.none` while there was none.
    package var lastEpoch: LeaderEpoch {
        guard endOffset > .zero else { return .none }
        return log.epoch(of: endOffset + -1) ?? log.epoch(of: endOffset) ?? .none
    }
    package var byteCount: Int64 { log.byteCount }
    /// Whether its topic's records may be deleted before their time.
    package var isDeletable: Bool { log.config.deletes }

    /// Whole batches from `offset` on; nil if there are none. A follower discards a batch that the
    /// size limit cuts and fetches it again, so its reads are trimmed.
    package func read(
        from offset: Offset, maxBytes: Int, minOneBatch: Bool, as reader: LogReader = .consumer
    ) throws(StorageError) -> LogSlice? {
        try log.read(
            from: offset, maxBytes: maxBytes, upTo: end(for: reader), minOneBatch: minOneBatch,
            trims: reader == .replica)
    }

    /// Whether the record at `offset` was written so recently that it is in the page cache.
    package func isRecent(_ offset: Offset) -> Bool { offset >= recentEnds.previous }

    /// Returns a slice of `read` for a follower without its last batch, if that is incomplete.
    package func wholeBatches(
        of slice: LogSlice, from offset: Offset
    ) throws(StorageError) -> LogSlice {
        guard let end = try? log.endOffset(of: slice, upTo: endOffset) else { return slice }
        return try log.read(from: offset, maxBytes: slice.byteCount, upTo: end, minOneBatch: true)
            ?? slice
    }

    /// Where what a reader sees ends; exclusive.
    package func end(for reader: LogReader) -> Offset {
        switch reader {
        case .replica: log.endOffset
        case .consumer: highWatermark
        case .committedOnly: lastStableOffset
        }
    }

    /// Aborted transactions of which a slice that was read from `offset` on may hold records.
    package func abortedTransactions(
        in slice: LogSlice, from offset: Offset
    ) throws(StorageError) -> [AbortedTransaction] {
        try log.abortedTransactions(in: slice, from: offset)
    }

    /// Whether a transaction of the producer is open here, in this epoch of it if one is given.
    package func hasOpenTransaction(producer id: Int64, epoch: Int16? = nil) -> Bool {
        log.hasOpenTransaction(producer: id, epoch: epoch)
    }

    /// What is known of those who write here with an id.
    package var producers: [ProducerDescription] { log.producers() }

    /// The last epoch up to `epoch` that has records, and its end.
    package func end(of epoch: LeaderEpoch) -> (epoch: LeaderEpoch, end: Offset) {
        log.endOffset(for: epoch)
    }

    /// The epoch in which the record at `offset` was written.
    package func epoch(at offset: Offset) -> LeaderEpoch? { log.epoch(of: offset) }

    /// The first record of this time or a later one.
    package func offset(
        forTimestamp timestamp: Timestamp, for reader: LogReader = .consumer
    ) throws(StorageError) -> TimestampedOffset? {
        try log.offset(forTimestamp: timestamp, upTo: end(for: reader))
    }

    /// The record with the latest time. What a failure of this node could still take away is not
    /// told.
    package func offsetOfMaxTimestamp() throws(StorageError) -> TimestampedOffset? {
        guard let found = try log.offsetOfMaxTimestamp(), found.offset < highWatermark
        else { return nil }
        return found
    }
}
