package import MillraceBase

// Detection of records that a log lost while the node was down.
extension PartitionLog {
    /// Starts recording the end offset in the directory's `LogEndTable`. If the log is shorter than
    /// it was, the directory is marked as having lost records.
    ///
    /// - Parameter savedHighWatermark: the checkpointed value, if it belongs to this topic. It is
    ///   used when the table has no entry, for example after a clean stop.
    /// - Returns: the end offset that the log should have reached; nil if nothing is missing.
    package func trackEnd(
        as partition: TopicPartition, savedHighWatermark: Offset?
    ) throws(StorageError) -> Offset? {
        let found = directory.logEnds?.entry(for: partition)
        let journaled = sync.stream?.state?.syncedEnd ?? .zero
        let expected = max(journaled, found?.previousEnd ?? savedHighWatermark ?? .zero)
        if endOffset < expected {
            // The mark must be durable before the entry is overwritten.
            try folder.guarded { () throws(FileFault) in try directory.noteLoss(in: topicID) }
        }
        if endOffset < journaled { restateSyncedEnd() }
        endEntry = found?.entry
        endEntry?.end = endOffset
        return endOffset < expected ? expected : nil
    }
}
