internal import MillraceStreamCore
internal import PeerSockets
internal import SQLValues
internal import SparkWire
internal import Synchronization

/// The direct connections of this process with the others of its job. Each has a thread.
final class PeerConnections: Sendable {
    /// Connections that have not proved the key yet. It is above the number of a job's processes.
    private static let handshakesMax = 300
    private static let stackBytes = 512 << 10

    let endpoint: Monitor<ExchangeEndpoint>
    /// The endpoint's `changeCount` at the latest wakeup. The threads of queries wait here, so that
    /// a message does not wake those that wait for the endpoint.
    let arrivals = Monitor(0)
    private let handover: PeerHandover
    /// A sender stays until its thread has ended, so a process never has two.
    private let senders = Mutex<[RunID: PeerSender]>([:])
    private let handshakes = Atomic(0)

    init(_ handover: PeerHandover, _ endpoint: Monitor<ExchangeEndpoint>) {
        self.handover = handover
        self.endpoint = endpoint
    }

    var key: [UInt8] { handover.key }

    /// Changes the endpoint, and wakes all threads that this concerns.
    func update<Value>(_ change: (inout ExchangeEndpoint) -> Value) -> Value {
        defer { wakeQueries() }
        return endpoint.update(change)
    }

    func wakeQueries() {
        let count = endpoint.read(\.changeCount)
        if arrivals.read({ $0 < count }) { arrivals.update { $0 = max($0, count) } }
    }

    /// Returns when the worker has gone.
    func acceptAll() {
        while let socket = handover.accept() {
            guard handshakes.load(ordering: .relaxed) < Self.handshakesMax else { continue }
            handshakes.add(1, ordering: .relaxed)
            let code = startThread("peer-receiver", stackBytes: Self.stackBytes) { [self] in
                let stream = try? PeerStream(accepting: socket, key: key)
                handshakes.subtract(1, ordering: .relaxed)
                if let stream { PeerReceiver(stream, of: self).run() }
                socket.interrupt()
            }
            if code != 0 { handshakes.subtract(1, ordering: .relaxed) }
        }
    }

    /// Connects to the processes that have appeared, and gives up on those that have gone.
    func followRoster() {
        let partners = endpoint.read(\.roster.partners)
        senders.withLock { senders in
            for (id, sender) in senders where !partners.contains(where: { $0.id == id }) {
                sender.stop()
            }
            for (id, heartbeat) in partners where senders[id] == nil {
                guard let address = heartbeat.address else { continue }
                let sender = PeerSender(to: id, at: address)
                let code = startThread("peer-sender", stackBytes: Self.stackBytes) { [self] in
                    sender.run(in: self)
                    self.senders.withLock { $0[id] = nil }
                }
                if code == 0 { senders[id] = sender }
            }
        }
    }

    func sender(to receiver: RunID) -> PeerSender? { senders.withLock { $0[receiver] } }
}
