internal import CMillraceHTTP
internal import Glibc
internal import MillraceNet
internal import Synchronization

/// The unfinished responses of one server.
///
/// Unchecked: other threads touch only `inbox`; everything else belongs to the server thread.
final class HTTPExchanges: @unchecked Sendable {
    private struct Entry {
        let exchange: HTTPExchange
        let request: OpaquePointer
        /// Stream bytes that libevent has not written yet.
        var bufferedBytes = 0
    }

    private struct Inbox {
        var steps: [(connection: UInt, exchange: HTTPExchange, step: HTTPExchange.Step)] = []
        /// The address of the event that wakes the server thread; 0 once the server has stopped.
        var wake: UInt = 0
    }

    /// How much of a pipelined request is read while a response is unfinished.
    private static let readAheadBytes = 4096
    /// How much unsent data the kernel accepts. Its default hides a slow reader for megabytes.
    private static let kernelBacklogBytes: Int32 = 64 * 1024

    private let inbox = Mutex(Inbox())
    private let lingering: HTTPLingeringClose
    /// By `evhttp_connection`, which serves one request at a time.
    private var entries: [OpaquePointer: Entry] = [:]

    init(base: OpaquePointer) throws(NetError) {
        lingering = HTTPLingeringClose(base: base)
        let wake = event_new(
            base, -1, 0, { _, _, context in HTTPExchanges.from(context)?.runSteps() }, context)
        guard let wake else { throw .system("event_new", ENOMEM) }
        let address = UInt(bitPattern: wake)
        inbox.withLock { $0.wake = address }
    }

    private var context: UnsafeMutableRawPointer { Unmanaged.passUnretained(self).toOpaque() }

    private static func from(_ context: UnsafeMutableRawPointer?) -> HTTPExchanges? {
        context.map { Unmanaged<HTTPExchanges>.fromOpaque($0).takeUnretainedValue() }
    }

    func isActive(_ connection: OpaquePointer) -> Bool { entries[connection] != nil }

    /// Takes over a request until its exchange finishes or its connection closes.
    func begin(_ request: OpaquePointer) -> HTTPExchange? {
        guard let connection = evhttp_request_get_connection(request) else { return nil }
        let address = UInt(bitPattern: connection)
        let exchange = HTTPExchange { [self] exchange, step in
            inbox.withLock { inbox in
                guard let wake = OpaquePointer(bitPattern: inbox.wake) else { return }
                if inbox.steps.isEmpty { event_active(wake, EV_READ, 0) }
                inbox.steps.append((address, exchange, step))
            }
        }
        entries[connection] = Entry(exchange: exchange, request: request)
        Self.watchForDisconnect(connection)
        return exchange
    }

    /// libevent is about to free `connection`.
    func closed(_ connection: OpaquePointer) {
        guard let entry = entries.removeValue(forKey: connection) else {
            return lingering.add(bufferevent_getfd(evhttp_connection_get_bufferevent(connection)))
        }
        // After an I/O error, libevent detaches an unanswered request and leaves it to its owner.
        if evhttp_request_get_connection(entry.request) == nil {
            evhttp_request_free(entry.request)
        }
        entry.exchange.didDisconnect()
    }

    /// Call after the connections are closed and before the event base is freed.
    func close() {
        let wake = inbox.withLock { inbox in
            defer { inbox = Inbox() }
            return inbox.wake
        }
        if let wake = OpaquePointer(bitPattern: wake) { event_free(wake) }
        lingering.closeAll()
    }

    private func runSteps() {
        let steps = inbox.withLock { inbox in
            defer { inbox.steps = [] }
            return inbox.steps
        }
        for (address, exchange, step) in steps {
            // A new connection may have the address of a closed one.
            guard let connection = OpaquePointer(bitPattern: address),
                let entry = entries[connection], entry.exchange === exchange
            else { continue }
            switch step {
            case .respond(let response):
                finish(connection)
                HTTPCore.send(response, to: entry.request)
            case .begin(let head):
                HTTPCore.addHeaders(of: head, to: entry.request)
                evhttp_send_reply_start(entry.request, Int32(clamping: head.status), nil)
                write(head.body, to: connection, entry.request)
            case .write(let bytes): write(bytes, to: connection, entry.request)
            case .end:
                finish(connection)
                evhttp_send_reply_end(entry.request)
            }
        }
    }

    private func write(_ bytes: [UInt8], to connection: OpaquePointer, _ request: OpaquePointer) {
        guard let buffer = evbuffer_new() else { return evhttp_connection_free(connection) }
        defer { evbuffer_free(buffer) }
        _ = bytes.withUnsafeBytes { evbuffer_add(buffer, $0.baseAddress, $0.count) }
        entries[connection]?.bufferedBytes += bytes.count
        evhttp_send_reply_chunk_with_cb(
            request, buffer,
            { connection, context in HTTPExchanges.from(context)?.drained(connection) }, context)
    }

    private func drained(_ connection: OpaquePointer?) {
        guard let connection, let entry = entries[connection] else { return }
        entries[connection]?.bufferedBytes = 0
        entry.exchange.didSend(entry.bufferedBytes)
    }

    /// Keeps reading, because only a read reports that the client has closed the connection.
    private static func watchForDisconnect(_ connection: OpaquePointer) {
        let stream = evhttp_connection_get_bufferevent(connection)
        // libevent's read callback aborts the process if it runs while a response is pending.
        var onWrite: bufferevent_data_cb?
        var onEvent: bufferevent_event_cb?
        var argument: UnsafeMutableRawPointer?
        bufferevent_getcb(stream, nil, &onWrite, &onEvent, &argument)
        bufferevent_setcb(stream, nil, onWrite, onEvent, argument)
        bufferevent_setwatermark(stream, Int16(EV_READ), 0, readAheadBytes)
        // A client of a stream sends nothing, but it must keep reading.
        var silence = timeval(tv_sec: Int(HTTPCore.silenceSeconds), tv_usec: 0)
        bufferevent_set_timeouts(stream, nil, &silence)
        bufferevent_enable(stream, Int16(EV_READ))
        let options: [Int32: Int32] = [TCP_NODELAY: 1, TCP_NOTSENT_LOWAT: kernelBacklogBytes]
        for (option, var value) in options {
            setsockopt(bufferevent_getfd(stream), Int32(IPPROTO_TCP), option, &value, 4)
        }
    }

    /// Returns the connection to libevent, which resumes reading after the response.
    private func finish(_ connection: OpaquePointer) {
        entries[connection] = nil
        let stream = evhttp_connection_get_bufferevent(connection)
        bufferevent_setwatermark(stream, Int16(EV_READ), 0, 0)
        bufferevent_disable(stream, Int16(EV_READ))
        evhttp_connection_set_timeout(connection, HTTPCore.silenceSeconds)
    }
}
