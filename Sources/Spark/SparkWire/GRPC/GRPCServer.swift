internal import CMillrace
internal import Glibc
internal import SQLValues
internal import Synchronization

/// A gRPC server on the loopback addresses that requires a bearer token on every call.
///
/// One thread does all I/O. Each call's handler runs on another thread and may block.
package final class GRPCServer: Sendable {
    package static let messageBytesMax = 128 << 20
    private static let connectionsMax = 128

    package let port: Int
    let wakeup: Wakeup
    let pool: HandlerPool
    private let authorization: [UInt8]
    private let listeners: [Int32]
    private let isStopping = Atomic(false)
    private let hasStopped = Monitor(false)

    /// Starts the server. Port 0 picks a free port.
    /// - Parameters:
    ///   - describeThreadFailure: explains the error number of a call's thread that cannot start.
    ///   - handler: serves one call and returns its status.
    package init(
        port: Int, token: String, stackBytes: Int,
        describeThreadFailure: @escaping @Sendable (Int32) -> String,
        handler: @escaping @Sendable (GRPCCall) -> GRPCStatus
    ) throws(SparkError) {
        authorization = Array("Bearer \(token)".utf8)
        pool = HandlerPool(
            stackBytes: stackBytes, describeFailure: describeThreadFailure, handler: handler)
        wakeup = try Wakeup()
        (listeners, self.port) = try Loopback.listen(on: port)
        let error = startThread("spark-grpc", stackBytes: 1 << 20) { self.run() }
        guard error == 0 else {
            for listener in listeners { close(listener) }
            throw .system("cannot start a thread", error)
        }
    }

    /// Closes all sockets and cancels all calls. It does not wait for their handlers.
    package func stop() {
        isStopping.store(true, ordering: .releasing)
        wakeup.signal()
        hasStopped.wait { $0 ? () : nil }
    }

    /// Checks an `authorization` header, in a time that does not depend on where it differs.
    func accepts(authorization value: UnsafeBufferPointer<UInt8>) -> Bool {
        value.count == authorization.count
            && zip(value, authorization).reduce(UInt8(0)) { $0 | ($1.0 ^ $1.1) } == 0
    }

    private func run() {
        var connections: [HTTP2Connection] = []
        var buffer = [UInt8](repeating: 0, count: 256 << 10)
        while !isStopping.load(ordering: .acquiring) {
            var events =
                connections.map(\.interest)
                + (listeners + [wakeup.descriptor]).map {
                    pollfd(fd: $0, events: Int16(POLLIN), revents: 0)
                }
            guard poll(&events, nfds_t(events.count), -1) > 0 else { continue }
            if events.last?.revents != 0 { wakeup.clear() }
            let ready = events.dropFirst(connections.count).dropLast().filter { $0.revents != 0 }
            connections = zip(connections, events).compactMap { connection, event in
                let isReadable = event.revents & ~Int16(POLLOUT) != 0
                if !isReadable || connection.read(with: &buffer), connection.write() {
                    return connection
                }
                connection.close()
                return nil
            }
            for listener in ready { accept(from: listener.fd, into: &connections) }
        }
        for connection in connections {
            _ = connection.write()
            connection.close()
        }
        for listener in listeners { close(listener) }
        pool.stop()
        hasStopped.update { $0 = true }
    }

    private func accept(from listener: Int32, into connections: inout [HTTP2Connection]) {
        let socket = millrace_accept(listener, nil, nil)
        guard socket >= 0 else {
            // The listener stays readable until a descriptor is free.
            if errno == EMFILE || errno == ENFILE { usleep(10_000) }
            return
        }
        if connections.count == Self.connectionsMax {
            // Other users of the host must not be able to occupy all connections.
            guard let oldest = connections.firstIndex(where: { !$0.isAuthenticated }) else {
                return _ = close(socket)
            }
            connections.remove(at: oldest).close()
        }
        _ = millrace_set_no_delay(socket)
        let connection = HTTP2Connection(socket: socket, server: self)
        if connection.open() { connections.append(connection) } else { connection.close() }
    }
}

/// Interrupts the I/O thread's wait.
final class Wakeup: Sendable {
    let descriptor = eventfd(0, Int32(EFD_NONBLOCK | EFD_CLOEXEC))

    init() throws(SparkError) {
        guard descriptor >= 0 else { throw .system("cannot create an eventfd", errno) }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    func signal() { eventfd_write(descriptor, 1) }

    func clear() {
        var count: eventfd_t = 0
        eventfd_read(descriptor, &count)
    }
}
