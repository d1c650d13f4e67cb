internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol
internal import Raft

/// Connections to a listener for controllers: nodes of the cluster, and tools that ask them.
struct PeerConnections {
    private(set) var connections: [ShardConnection?] = []
    /// The replica that last fetched the metadata log on a connection.
    private struct Fetcher {
        var replica: ReplicaKey
        var process: String
        var askedAt: Instant
    }
    /// By the connection's slot.
    private var fetchers: [UInt32: Fetcher] = [:]

    mutating func open(_ key: ConnectionKey, _ info: ConnectionInfo) {
        while connections.count <= Int(key.slot) { connections.append(nil) }
        connections[Int(key.slot)] = ShardConnection(key: key, info: info)
    }

    /// - Returns: whether it was open.
    mutating func close(_ key: ConnectionKey) -> Bool {
        guard isOpen(key) else { return false }
        connections[Int(key.slot)] = nil
        fetchers[key.slot] = nil
        return true
    }

    /// Takes note of a process that asks for the metadata log.
    ///
    /// - Returns: false if another one, which is still connected, asked as the same replica within
    ///   `window`: they have copies of one directory, and would be counted as one voter.
    mutating func admit(
        _ replica: ReplicaKey, of process: String, on key: ConnectionKey, at now: Instant,
        within window: Duration
    ) -> Bool {
        let isTaken = fetchers.contains { slot, other in
            // A fetch that waits here is answered within the window.
            let isWaiting = (connections[Int(slot)]?.outstanding ?? 0) > 0
            return other.replica == replica && other.process != process
                && (isWaiting || now - other.askedAt < window)
        }
        guard !isTaken else { return false }
        fetchers[key.slot] = Fetcher(replica: replica, process: process, askedAt: now)
        return true
    }

    func isOpen(_ key: ConnectionKey) -> Bool {
        Int(key.slot) < connections.count && connections[Int(key.slot)]?.key == key
    }

    func connection(_ key: ConnectionKey) -> ShardConnection? {
        isOpen(key) ? connections[Int(key.slot)] : nil
    }

    func info(_ key: ConnectionKey) -> ConnectionInfo? {
        isOpen(key) ? connections[Int(key.slot)]?.info : nil
    }

    mutating func begin(_ key: ConnectionKey, bytes: Int) -> UInt64? {
        guard isOpen(key) else { return nil }
        return connections[Int(key.slot)]?.begin(bytes: bytes)
    }

    func outstanding(_ key: ConnectionKey) -> Int {
        isOpen(key) ? connections[Int(key.slot)]?.outstanding ?? 0 : 0
    }

    /// Answers leave in the order of the requests.
    mutating func finish(_ token: ReplyToken, with reply: Reply, send: (Reply) -> Void) {
        guard isOpen(token.connection) else { return }
        connections[Int(token.connection.slot)]?.finish(
            token.sequence, bytes: token.bytes, with: reply, send: send)
    }

    /// The APIs that every controller serves, whether it is active or not.
    private static let ownAPIs: [ApiKey] = [
        .fetch, .apiVersions, .vote, .beginQuorumEpoch, .endQuorumEpoch, .fetchSnapshot, .envelope,
        .describeCluster,
    ]

    /// The versions of each API that a controller listener serves.
    static let served: [ApiKey: ClosedRange<Int16>] = Dictionary(
        uniqueKeysWithValues: (ownAPIs + SessionGate.apis).map { ($0, $0.requestSchema.versions) }
            + ControllerAPI.all.map { ($0.api, $0.versions) })

    /// Requests of one connection that may wait for answers; a node has a few, one a purpose.
    static let outstandingMax = 1_000
}
