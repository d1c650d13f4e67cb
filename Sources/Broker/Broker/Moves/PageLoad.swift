package import MillraceBase
package import Storage

/// A part of a log that a disk thread reads into the page cache for a waiting fetch.
package struct PageLoad: Sendable {
    /// Identifies the read that waits for a load.
    package struct Key: Hashable, Sendable {
        package let partition: TopicPartition
        let offset: Offset
        let isIndex: Bool
    }

    package let key: Key
    package let range: UncachedRange
}
