package import MillraceBase
package import MillraceClientCore
internal import MillraceStreams

// A run whose caller reads the input and decides when to commit.
extension LocalRun {
    /// Runs fetched records through the lane that owns their partition.
    package func read(_ fetched: FetchedRecords) throws(LaneFailure) {
        if let task = place(of: fetched.partition)?.task { try read(fetched, by: task) }
    }

    /// Records that a partition was read up to where it ended when the run started.
    package func didCatchUp(_ partition: NamedPartition) {
        caughtUp.insert(partition)
        place(of: partition)?.task.didCatchUp(partition)
    }

    /// Records that a partition has no more records, so that watermarks do not wait for it.
    package func didEnd(_ partition: NamedPartition) {
        ended.insert(partition)
        if let (task, index) = place(of: partition) { task.endTime(ofPartition: index) }
    }

    /// The lowest watermark of a partition; nil if no operator waits for its time.
    package func watermark(of partition: NamedPartition) -> Int64? {
        guard let (task, index) = place(of: partition) else { return nil }
        let clocks = task.watermarks.inputs.values.flatMap(\.self)
        return task.watermarks.clocks.watermark(ofPartition: index, at: clocks)
    }

    /// The partitions that watermarks do not wait for.
    package var idlePartitions: Set<NamedPartition> {
        get { Set(tasks.flatMap(\.watermarks.clocks.idle)) }
        set {
            for task in tasks {
                task.watermarks.clocks.idle = newValue.intersection(task.scope.partitions)
            }
        }
    }

    /// The partitions that are too far ahead of a watermark to be read.
    package var pausedPartitions: Set<NamedPartition> {
        Set(tasks.flatMap { $0.backpressure.pause?.partitions ?? [] })
    }

    /// Whether the batch should end before more is read.
    package var isBatchFull: Bool { tasks.contains(where: \.isBatchFull) }

    /// Whether a timer or an operator needs a commit without new input.
    package func needsCommit(at now: Timestamp) -> Bool {
        tasks.contains { $0.wantsCommit || $0.wakeTime <= now.rawValue }
    }

    private func place(of partition: NamedPartition) -> (task: StreamTask, index: Int)? {
        inputIndices[partition].map { (tasks[Int(partition.index % lanes)], $0) }
    }
}
