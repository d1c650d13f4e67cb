package import MillraceClientCore

// The event time of a lane's partitions, for a caller that chooses what to read next.
extension DrivenLane {
    /// The lowest watermark of a partition; nil if no operator waits for its time.
    /// - Parameter index: Into `LaneScope.partitions`.
    package func watermark(ofPartition index: Int) -> Int64? {
        let clocks = task.watermarks.inputs.values.flatMap(\.self)
        return task.watermarks.clocks.watermark(ofPartition: index, at: clocks)
    }

    /// The partitions that watermarks do not wait for.
    package var idlePartitions: Set<NamedPartition> {
        get { task.watermarks.clocks.idle }
        set { task.watermarks.clocks.idle = newValue.intersection(task.scope.partitions) }
    }

    /// The partitions that are too far ahead of a watermark to be read.
    package var pausedPartitions: Set<NamedPartition> { task.backpressure.pause?.partitions ?? [] }
}
