internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreams
internal import QueryHost
internal import SparkWire

/// Follows the exchange topic from its end, for as long as the process lives.
final class HeartbeatReader {
    /// A new leader can lag for a moment.
    private static let attemptsBeyondEnd = 25

    private let partition: NamedPartition
    private let cluster: SparkCluster
    private let link: PartitionLink
    private var offset: Int64?
    private var attemptsBeyondEnd = 0

    /// Call it on the thread that then calls `run`.
    init(_ partition: NamedPartition, in cluster: SparkCluster, settings: ClientSettings) throws {
        self.partition = partition
        self.cluster = cluster
        link = try PartitionLink(partition, settings)
    }

    /// Never returns. Swift 6.2 crashes on its optimized caller if the type says so.
    /// - Parameters:
    ///   - didOpen: Is called once, when later records are sure to be read.
    ///   - receive: Gets the value of each record, and an empty one for a damaged batch.
    func run(didOpen: () -> Void, receive: (Bytes) -> Void) {
        var failingSince: ContinuousClock.Instant?
        while true {
            do {
                if let offset {
                    try fetch(from: offset, receive)
                } else {
                    offset = try link.offset(at: .latest)
                    didOpen()
                }
                failingSince = nil
            } catch {
                let since = failingSince ?? .now
                failingSince = since
                // The driver creates the topic, so a missing one is not an executor's fault.
                if .now - since > .seconds(20), link.hasExisted {
                    cluster.notice(
                        "cannot read \(partition): \(SparkError(running: error).message)")
                }
                usleep(200_000)
            }
        }
    }

    private func fetch(from start: Int64, _ receive: (Bytes) -> Void) throws {
        do {
            if let fetched = try link.fetch(from: start) { pass(fetched, to: receive) }
        } catch ClientError.refused(.offsetOutOfRange, let text) {
            let first = try link.offset(at: .earliest)
            attemptsBeyondEnd += 1
            guard first > start || attemptsBeyondEnd > Self.attemptsBeyondEnd else {
                throw ClientError.refused(.offsetOutOfRange, text)
            }
            offset = first > start ? first : try link.offset(at: .latest)
        }
    }

    private func pass(_ fetched: FetchedRecords, to receive: (Bytes) -> Void) {
        let isRead = try? Cluster.forEachRecord(in: fetched) { _, _, value in
            receive(value?.assumingMemoryBound(to: UInt8.self) ?? Bytes(start: nil, count: 0))
            return true
        }
        if isRead == nil { receive(Bytes(start: nil, count: 0)) }
        offset = fetched.next.rawValue
        attemptsBeyondEnd = 0
    }
}
