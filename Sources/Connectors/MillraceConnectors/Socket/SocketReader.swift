internal import Glibc
internal import MillraceBase
public import MillraceStreams

/// The connection of a `SocketSource`. It reconnects when the server closes the connection.
public final class SocketReader: SourceReader {
    /// After this long without data, the source has caught up.
    private static let quietPeriod = Duration.seconds(1)
    private static let reconnectDelay = Duration.milliseconds(500)

    private let source: SocketSource
    private let context: ConnectorContext
    private let lines: LineSplitter
    /// Negative while there is no connection.
    private var hasWarned = false
    private var descriptor: Int32 = -1
    /// The time of the last connect, read or disconnect.
    private var lastActivity = ContinuousClock.now

    init(_ source: SocketSource, _ context: ConnectorContext) throws(ConnectorError) {
        self.source = source
        self.context = context
        lines = LineSplitter(origin: source.address, skipsEmptyLines: source.skipsEmptyLines)
        try connect()
    }

    deinit { close() }

    /// Adds the lines that have arrived.
    public func poll(into batch: inout SourceBatch, timeout: Duration) throws -> SourceStatus {
        guard descriptor >= 0 else {
            // A failed connect would discard the batch.
            if batch.isEmpty { try reconnect(within: timeout) }
            return .more
        }
        guard waitForDescriptor(descriptor, toBe: POLLIN, timeout: timeout) else {
            guard .now - lastActivity >= Self.quietPeriod else { return .more }
            if lines.hasPartialLine, !hasWarned {
                hasWarned = true
                context.warn("\(source.address) sent text without a line ending; end lines with LF")
            }
            return .caughtUp
        }
        let space = lines.freeSpace
        let count = read(descriptor, space.baseAddress, space.count)
        let code = errno
        if count < 0, code == EAGAIN || code == EINTR { return .more }
        lastActivity = .now
        if count > 0 {
            lines.didRead(count, into: &batch)
            return .more
        }
        close()
        let next = source.reconnects ? "reconnecting" : "restart the query to reconnect"
        if count == 0 {
            lines.finish(into: &batch)
            if source.reconnects { return .caughtUp }
            context.warn("\(source.summary) has closed the connection; \(next)")
            return .finished
        }
        let dropped = lines.reset()
        context.warn(
            "the connection to \(source.address) was lost (\(errorText(code))); \(next)"
                + (dropped > 0 ? "; \(dropped) bytes of an incomplete line were dropped" : ""))
        return source.reconnects ? .more : .finished
    }

    /// Closes the connection.
    public func close() {
        if descriptor >= 0 { Glibc.close(descriptor) }
        descriptor = -1
    }

    private func reconnect(within timeout: Duration) throws(ConnectorError) {
        let delay = lastActivity + Self.reconnectDelay - .now
        // poll(2) ignores a negative descriptor, so this only sleeps.
        _ = waitForDescriptor(-1, toBe: 0, timeout: min(delay, timeout))
        if delay <= timeout { try connect() }
    }

    private func connect() throws(ConnectorError) {
        descriptor = try TCPDialer(source: source, context: context).connect()
        lastActivity = .now
        context.count("connections")
    }
}
