internal import CMillrace
internal import Glibc
internal import MillraceBase
package import MillraceNet
internal import Synchronization

/// A worker's port for the connections between job processes. It reads only which process a
/// connection is for, and gives it the socket. The process then does the TLS handshake.
package final class PeerRouter: Sendable {
    /// A connection that has not named its process yet.
    private struct Arrival {
        let descriptor: Int32
        let deadline: ContinuousClock.Instant
        var received: [UInt8] = []
    }

    private static let magic = Array("MRP1".utf8)
    private static let preambleBytes = 12
    /// Beyond this number, each new connection displaces the oldest that is still silent.
    private static let arrivalsMax = 256

    /// Where other workers connect.
    package let host: String
    package var port: UInt16 { listener.address.port }
    private let listener: ListeningSocket
    /// The worker's end of each process's `PeerHandover`, by the process's preamble.
    private let routes = Mutex<[[UInt8]: Int32]>([:])

    /// Serves the port for as long as the process lives.
    package init(_ listener: ListeningSocket, advertising host: String) throws(NetError) {
        self.listener = listener
        self.host = host
        try WorkerThread.detached(name: "peer-router") { [self] in serve() }
    }

    /// The bytes that precede TLS on a connection.
    static func preamble(for route: UInt64) -> [UInt8] {
        magic + withUnsafeBytes(of: route.bigEndian) { Array($0) }
    }

    /// Adds a process that is about to start.
    /// - Returns: the descriptor of its `PeerHandover`, which the caller closes, and its route.
    package func add(key: [UInt8]) throws(PeerError) -> (descriptor: Int32, route: UInt64) {
        let route = UInt64.random(in: 0 ... .max)
        let ends = try PeerHandover.makePair(key: key, route: route, host: host, port: port)
        routes.withLock { $0[Self.preamble(for: route)] = ends.worker }
        return (ends.process, route)
    }

    package func remove(_ route: UInt64) {
        routes.withLock { _ = $0.removeValue(forKey: Self.preamble(for: route)).map(close) }
    }

    private func serve() {
        var arrivals: [Arrival] = []
        while true {
            var watched = ([listener.descriptor] + arrivals.map(\.descriptor)).map {
                pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
            }
            poll(&watched, nfds_t(watched.count), arrivals.isEmpty ? -1 : 500)
            arrivals = zip(arrivals, watched.dropFirst()).compactMap { arrival, state in
                var arrival = arrival
                if state.revents == 0 || receive(&arrival), .now < arrival.deadline {
                    return arrival
                }
                close(arrival.descriptor)
                return nil
            }
            guard watched[0].revents != 0 else { continue }

            let descriptor = millrace_accept(listener.descriptor, nil, nil)
            guard descriptor >= 0 else {
                // Without free descriptors, the listener stays readable.
                usleep(10_000)
                continue
            }
            if arrivals.count >= Self.arrivalsMax { close(arrivals.removeFirst().descriptor) }
            let deadline = ContinuousClock.now + .seconds(PeerSocket.setupSeconds)
            arrivals.append(Arrival(descriptor: descriptor, deadline: deadline))
        }
    }

    /// - Returns: whether more of the preamble is to come.
    private func receive(_ arrival: inout Arrival) -> Bool {
        let missing = Self.preambleBytes - arrival.received.count
        var bytes = [UInt8](repeating: 0, count: missing)
        let count = recv(arrival.descriptor, &bytes, missing, 0)
        guard count > 0 else { return count < 0 && errno == EAGAIN }
        arrival.received += bytes[..<count]
        guard count == missing else { return true }

        routes.withLock { [arrival] routes in
            guard let handover = routes[arrival.received] else { return }
            PeerHandover.pass(arrival.descriptor, over: handover)
        }
        return false
    }
}
