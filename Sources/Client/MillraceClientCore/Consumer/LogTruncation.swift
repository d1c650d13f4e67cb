package import MillraceBase

/// The leader no longer has records that a consumer has read. Their offsets may have been reused.
package struct LogTruncation: Hashable, Sendable, CustomStringConvertible {
    package var partition: NamedPartition
    /// The consumer's position before the truncation was detected.
    package var position: Offset
    /// The first offset that is known to differ.
    package var offset: Offset
    /// The leader's epoch for the record before `offset`.
    package var epoch: LeaderEpoch

    package var description: String {
        "\(partition) was truncated to offset \(offset.rawValue) after it had been read up to "
            + "offset \(position.rawValue)"
    }
}
