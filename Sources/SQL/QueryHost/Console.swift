internal import Glibc
internal import MillraceBase
package import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Standard output and standard error. Only one thread at a time may use them.
package enum Console {
    private static let bufferBytes = 1 << 20

    private nonisolated(unsafe) static var pending: [UInt8] = []
    /// A failed write, which the next `flush` reports.
    private nonisolated(unsafe) static var failure: HostError?
    /// The height of the live table above the cursor.
    private nonisolated(unsafe) static var liveLines = 0
    /// How often output was added.
    nonisolated(unsafe) package private(set) static var bufferedBlocks = 0

    /// Whether standard output can show a table that changes.
    package static let isTerminal =
        isatty(STDOUT_FILENO) == 1 && environmentVariable("TERM") != "dumb"

    package static var size: (columns: Int, rows: Int) {
        var size = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0
        else { return (80, 24) }
        return (Int(size.ws_col), Int(size.ws_row))
    }

    // MARK: Results

    /// Adds to the output. It is written at the next `flush`, or when much has accumulated.
    @Sendable package static func buffer(_ bytes: Bytes) {
        pending.append(contentsOf: bytes)
        bufferedBlocks += 1
        if pending.count >= bufferBytes { drain() }
    }

    package static func buffer(line: String) {
        var text = line + "\n"
        text.withUTF8(buffer)
    }

    package static func flush() throws(HostError) {
        drain()
        defer { failure = nil }
        if let failure { throw failure }
    }

    /// Forgets the output of a failed query. A live table stays on the screen.
    package static func discard() {
        pending = []
        failure = nil
        liveLines = 0
    }

    /// Whether more output is pointless.
    package static var hasFailed: Bool { failure != nil }

    private static func drain() {
        defer { pending.removeAll(keepingCapacity: true) }
        guard failure == nil, !write(pending, to: STDOUT_FILENO) else { return }
        failure =
            errno == EPIPE
            ? .closedPipe : errno == EINTR ? .interrupted : .system("cannot write the results")
    }

    /// Throws if the reader of a pipe has exited, which a query without results would not notice.
    package static func checkReader() throws(HostError) {
        var entry = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
        if poll(&entry, 1, 0) == 1, entry.revents & Int16(POLLERR) != 0 { throw .closedPipe }
    }

    /// - Returns: false if it has failed, with the cause in `errno`.
    private static func write(_ bytes: [UInt8], to file: Int32) -> Bool {
        var rest = bytes[...]
        while !rest.isEmpty {
            var entry = pollfd(fd: file, events: Int16(POLLOUT), revents: 0)
            // After Ctrl-C, a reader that does not read must not keep the query alive.
            if Interrupt.isSet, poll(&entry, 1, 1000) == 0 {
                errno = EINTR
                return false
            }
            let size = Interrupt.isSet ? min(rest.count, 4096) : rest.count
            let count = rest.withUnsafeBytes { Glibc.write(file, $0.baseAddress, size) }
            guard count >= 0 || errno == EINTR || errno == EAGAIN else { return false }
            if count < 0, errno == EAGAIN { poll(&entry, 1, 100) }
            rest = rest.dropFirst(max(count, 0))
        }
        return true
    }

    // MARK: The live table

    /// Whether a live table is on the screen. A message removes it.
    package static var showsLiveTable: Bool { liveLines > 0 }

    /// Replaces the live table. Its lines must fit the terminal.
    package static func showLive(_ lines: [String]) throws(HostError) {
        pending += (liveLines > 0 ? "\r\u{1B}[\(liveLines)A" : "").utf8
        for line in lines { pending += "\u{1B}[2K\(line)\n".utf8 }
        pending += "\u{1B}[J".utf8
        liveLines = lines.count
        try flush()
    }

    /// Leaves the live table on the screen as ordinary output.
    package static func keepLiveTable() { liveLines = 0 }

    package static func removeLiveTable() { if liveLines > 0 { try? showLive([]) } }

    // MARK: Messages

    /// Replaces standard error. It is set once, before the query starts, and then only read.
    nonisolated(unsafe) package static var onMessage: ((String, _ isWarning: Bool) -> Void)?

    package static func note(_ text: String) {
        if let onMessage { return onMessage(text, false) }
        removeLiveTable()
        let line = text.escapedForDisplay(keepingLayout: true) + "\n"
        _ = write(Array(line.utf8), to: STDERR_FILENO)
    }

    package static func warn(_ text: String) {
        if let onMessage { return onMessage(text, true) }
        note("millrace: warning: \(text)")
    }

    package static func report(_ error: HostError) {
        guard !error.message.isEmpty else { return }
        note((error.isLocated ? "" : "millrace: ") + error.message)
    }

    // MARK: Statements without a query

    package static func write(text: String, asJSON: Bool) throws(HostError) {
        guard !asJSON else { return try write(list: [[text]], columns: ["result"], asJSON: true) }
        let trimmed = text.last == "\n" ? String(text.dropLast()) : text
        buffer(line: trimmed.escapedForDisplay(keepingLayout: true))
        try flush()
    }

    package static func write(list rows: [[String]], columns names: [String], asJSON: Bool)
        throws(HostError)
    {
        let fields = names.map { SQLField($0, .string) }
        if asJSON {
            let encoder = JSONRowEncoder(fields)
            let line = ValueWriter()
            let columns = fields.map { Column($0.type) }
            for row in rows {
                for (column, text) in zip(columns, row) { column[0] = .string(text) }
                encoder.append(columns, at: 0, to: line.reset())
                line.append(byte: UInt8(ascii: "\n"))
                buffer(line.bytes)
            }
        } else {
            var table = TextTable(fields)
            let cells = rows.map { $0.map { $0.escapedForDisplay() } }
            table.fit(cells)
            for line in table.header + cells.map(table.line) { buffer(line: line) }
        }
        try flush()
    }
}
