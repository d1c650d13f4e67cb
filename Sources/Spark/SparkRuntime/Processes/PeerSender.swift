internal import MillraceStreamCore
internal import PeerSockets
internal import SparkWire

/// Keeps a connection to one other process, and writes the queued messages to it on its own thread.
final class PeerSender: Sendable {
    private struct Queue {
        /// Whole messages, each with the only connection that may carry it.
        var chunks: [(connection: Int, bytes: [UInt8])] = []
        /// Includes the chunks that are being written.
        var byteCount = 0
        var socket: PeerSocket?
        var isWanted = true
    }

    /// Beyond this, queries wait for the receiver.
    private static let queueBytes = 2 << 20
    /// Between attempts to connect, and between checks of an idle connection.
    private static let pauseSeconds = 0.5

    private let receiver: RunID
    private let address: ProcessHeartbeat.Address
    private let queue = Monitor(Queue())

    init(to receiver: RunID, at address: ProcessHeartbeat.Address) {
        self.receiver = receiver
        self.address = address
    }

    /// Waits while the queue is full.
    /// - Parameter check: Throws to give up.
    func awaitRoom(check: () throws -> Void) rethrows {
        while queue.read({ $0.byteCount >= Self.queueBytes }) {
            try check()
            _ = queue.wait(seconds: 0.1) { $0.byteCount < Self.queueBytes ? () : nil }
        }
    }

    /// The messages are dropped if that connection fails, which also ends their attempt.
    func enqueue(_ bytes: [UInt8], on connection: Int) {
        queue.update {
            guard $0.isWanted else { return }
            $0.chunks.append((connection, bytes))
            $0.byteCount += bytes.count
        }
    }

    /// Makes `run` return, also if it is blocked by a frozen receiver.
    func stop() {
        queue.update {
            $0.isWanted = false
            $0.socket?.interrupt()
        }
    }

    func run(in connections: PeerConnections) {
        repeat {
            do { try connect(in: connections) } catch {
                connections.update { $0.didFail(to: receiver, "\(error)") }
            }
            queue.update { $0 = Queue(isWanted: $0.isWanted) }
        } while queue.wait(seconds: Self.pauseSeconds, until: { $0.isWanted ? nil : () }) == nil
    }

    private func connect(in connections: PeerConnections) throws(PeerError) -> Never {
        let socket = try PeerSocket.connect(to: address.host, port: address.port)
        queue.update {
            $0.socket = socket
            if !$0.isWanted { socket.interrupt() }
        }
        let stream = try PeerStream(over: socket, route: address.route, key: connections.key)
        let (sender, number) = connections.endpoint.read { ($0.roster.id, $0.nextConnection) }
        var start: [UInt8] = []
        PeerFrames.append([sender, receiver, UInt64(number)], to: &start)
        try stream.write(start)
        try stream.flush()
        connections.update { $0.didConnect(number, to: receiver) }

        while true {
            let chunks = queue.wait(seconds: Self.pauseSeconds) { queue in
                defer { queue.chunks = [] }
                return queue.chunks.isEmpty ? nil : queue.chunks
            }
            guard let chunks else {
                try socket.checkOpen()
                continue
            }
            for chunk in chunks where chunk.connection == number { try stream.write(chunk.bytes) }
            try stream.flush()
            queue.update { $0.byteCount -= chunks.sum(of: \.bytes.count) }
        }
    }
}
