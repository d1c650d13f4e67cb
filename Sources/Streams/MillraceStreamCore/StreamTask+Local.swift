package import MillraceClientCore
internal import MillraceStreams

// What a driver needs to run a task without a `Lane`, as `millrace sql` does.
extension StreamTask {
    /// The lowest watermark of a source partition; nil if no operator waits for its time.
    package func watermark(ofPartition index: Int) -> Int64? {
        watermarks.clocks.watermark(
            ofPartition: index, at: watermarks.inputs.values.flatMap(\.self))
    }

    /// The source partitions that watermarks do not wait for.
    package var idlePartitions: Set<NamedPartition> {
        get { watermarks.clocks.idle }
        set { watermarks.clocks.idle = newValue }
    }

    /// The source partitions that are too far ahead of a watermark to be read.
    package var pausedPartitions: Set<NamedPartition> { backpressure.pause?.partitions ?? [] }
}
