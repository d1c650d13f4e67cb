internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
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
    private let connections: PeerConnections
    private let seal: HeartbeatSeal
    private var offset: Int64?
    private var attemptsBeyondEnd = 0

    /// Call it on the thread that then calls `run`.
    init(
        _ partition: NamedPartition, in cluster: SparkCluster, settings: ClientSettings,
        for connections: PeerConnections
    ) throws {
        self.connections = connections
        seal = HeartbeatSeal(key: connections.key)
        self.partition = partition
        self.cluster = cluster
        link = try PartitionLink(partition, settings)
    }

    func run() -> Never {
        var failingSince: ContinuousClock.Instant?
        while true {
            do {
                if let offset {
                    try fetch(from: offset)
                } else {
                    offset = try link.offset(at: .latest)
                    connections.update { $0.roster.isListening = true }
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

    private func fetch(from start: Int64) throws {
        do {
            if let fetched = try link.fetch(from: start) { receive(fetched) }
        } catch ClientError.refused(.offsetOutOfRange, let text) {
            let first = try link.offset(at: .earliest)
            attemptsBeyondEnd += 1
            guard first > start || attemptsBeyondEnd > Self.attemptsBeyondEnd else {
                throw ClientError.refused(.offsetOutOfRange, text)
            }
            offset = first > start ? first : try link.offset(at: .latest)
        }
    }

    private func receive(_ fetched: FetchedRecords) {
        let isRead = try? Cluster.forEachRecord(in: fetched) { _, _, value in
            receive(value?.assumingMemoryBound(to: UInt8.self) ?? Bytes(start: nil, count: 0))
            return true
        }
        if isRead == nil { connections.endpoint.take { $0.drop() } }
        connections.followRoster()
        offset = fetched.next.rawValue
        attemptsBeyondEnd = 0
    }

    private func receive(_ record: Bytes) {
        guard let (envelope, content) = seal.open(record),
            let heartbeat = try? ProcessHeartbeat.read(content)
        else { return connections.endpoint.take { $0.drop() } }
        connections.update { $0.note(heartbeat, in: envelope) }
    }
}
