public import MillraceBase

/// Where reading begins.
public enum StartPosition: Hashable, Sendable {
    /// The record of this offset, or the next that there is.
    case offset(Offset)
    /// The first record that there is.
    case earliest
    /// The end: only what is written from now on.
    case latest
    /// The first record of this time or later; the end if there is none.
    case time(Timestamp)

    /// What ListOffsets calls it.
    package var timestamp: Int64 {
        switch self {
        case .earliest: -2
        case .latest, .offset: -1
        case .time(let time): time.rawValue
        }
    }
}

/// Which records a consumer sees (`isolation.level`).
public enum IsolationLevel: Int8, Equatable, Sendable {
    /// All, whatever becomes of their transactions.
    case readUncommitted = 0
    /// Those of committed transactions and of none, up to the first that is not decided (KIP-98).
    case readCommitted = 1
}

/// How a consumer fetches. Names and defaults are Kafka's where it has them.
public struct ConsumerSettings: Equatable, Sendable {
    /// A broker waits for so many bytes …
    public var minBytes: Int32 = 1
    /// … or so long, in milliseconds.
    public var maxWaitMs: Int32 = 500
    /// What one answer holds, in bytes.
    public var fetchBytes: Int32 = 50 << 20
    /// What one answer holds of each partition, in bytes.
    public var partitionBytes: Int32 = 1 << 20
    /// Fetched bytes that nobody has polled yet; above it no more are asked for.
    public var bufferBytes = 64 << 20
    /// What is done about an offset that is not there, and where a group has committed none; nil:
    /// it is an error (`auto.offset.reset=none`). After a log truncation the consumer continues
    /// at the first offset that differs; with nil that is an error too.
    public var reset: StartPosition? = .latest
    /// Whether records of transactions are read before they are committed.
    public var isolation = IsolationLevel.readUncommitted
    package var backoff = Backoff()

    /// Kafka's defaults.
    public init() {}
}

/// Record batches as they came from a partition's leader: whole, the first may begin before
/// `from`. Those of aborted transactions are left out for who reads what is committed: then there
/// may be none.
package struct FetchedRecords: Equatable, Sendable {
    package var partition: NamedPartition
    /// Records below it were not asked for.
    package var from: Offset
    /// After the last batch.
    package var next: Offset
    package var bytes: [UInt8]
    package var highWatermark: Offset
    /// Up to where it could be read then: what is behind is of transactions that are open.
    package var readableEnd: Offset
    /// The leader epoch of the last batch.
    package var leaderEpoch = LeaderEpoch.none
    /// The number of offsets before `next` whose records the broker has removed (compaction).
    package var missing: Int64 = 0

    package init(
        partition: NamedPartition, from: Offset, next: Offset, bytes: [UInt8],
        highWatermark: Offset, readableEnd: Offset? = nil
    ) {
        self.partition = partition
        self.from = from
        self.next = next
        self.bytes = bytes
        self.highWatermark = highWatermark
        self.readableEnd = readableEnd ?? highWatermark
    }
}
