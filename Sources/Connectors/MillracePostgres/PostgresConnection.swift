internal import CMillracePostgres
internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// A libpq connection whose calls block, but never beyond a timeout or the job's cancellation.
///
/// The server's errors are thrown as `PostgresError`, and all others as `ConnectorError`.
final class PostgresConnection {
    /// The result of the last statement of a request.
    struct Reply {
        var rows: [[String?]] = []
        var changedRows = 0
        var columns: [PostgresSession.Column] = []
    }

    private var handle: OpaquePointer?
    private let address: PostgresAddress
    /// How long the server may be silent.
    let timeout: Duration
    private let context: ConnectorContext
    /// If it is set, `timeout` does not apply, and it is called repeatedly after 5 s of silence.
    var onLongWait: (() -> Void)?
    /// How long `readCopy` has waited since the last message.
    private var silence = Duration.zero

    init(
        _ address: PostgresAddress, password: Secret?, timeout: Duration, context: ConnectorContext
    ) throws {
        self.address = address
        self.timeout = timeout
        self.context = context
        var failures: [String] = []
        for parameters in address.attempts {
            do {
                try connect(parameters, password: password)
                return
            } catch let error as ConnectorError where !error.needsAction {
                close()
                try checkCancellation()
                if !failures.contains(error.description) { failures.append(error.description) }
            }
        }
        throw ConnectorError(failures.joined(separator: "; "))
    }

    private func connect(_ given: [String: String], password: Secret?) throws {
        var parameters = given
        parameters["password"] = try password.flatMap(context.valueIfPresent)
        handle = withCStrings(parameters.map(\.key)) { keywords in
            withCStrings(parameters.map(\.value)) { PQconnectStartParams(keywords, $0, 0) }
        }
        PQsetNoticeProcessor(handle, { _, _ in }, nil)
        // Only verbose messages reveal the SQLSTATE of a refused connection.
        PQsetErrorVerbosity(handle, PQERRORS_VERBOSE)
        let start = ContinuousClock.now
        var status =
            PQstatus(handle) == CONNECTION_BAD ? PGRES_POLLING_FAILED : PGRES_POLLING_WRITING
        while status != PGRES_POLLING_OK {
            if status == PGRES_POLLING_FAILED { throw try connectFailure(password: password) }
            let events = status == PGRES_POLLING_READING ? POLLIN : POLLOUT
            try wait(for: events, since: start, limit: address.connectTimeout)
            status = PQconnectPoll(handle)
        }
        guard PQsetnonblocking(handle, 1) == 0 else { throw lost() }
    }

    deinit { close() }

    /// Disconnects, which rolls back an open transaction.
    func close() {
        PQfinish(handle)
        handle = nil
    }

    /// Runs statements without parameters. If the last is `COPY`, call `copy` and `endCopy` next.
    @discardableResult
    func execute(_ statements: String) throws -> Reply {
        guard PQsendQuery(handle, statements) == 1 else { throw lost() }
        return try reply()
    }

    /// Runs one statement with parameters in text format.
    @discardableResult
    func execute(_ statement: String, _ parameters: [String]) throws -> Reply {
        let sent = withCStrings(parameters) {
            PQsendQueryParams(handle, statement, Int32(parameters.count), nil, $0, nil, nil, 0)
        }
        guard sent == 1 else { throw lost() }
        return try reply()
    }

    /// Runs one statement whose parameters are ranges of `bytes`, in binary format.
    func execute(_ statement: String, binary ranges: [Range<Int>], of bytes: UnsafeRawBufferPointer)
        throws
    {
        let base = bytes.baseAddress?.assumingMemoryBound(to: CChar.self)
        let values = ranges.map { base?.advanced(by: $0.lowerBound) }
        let lengths = ranges.map { Int32($0.count) }
        let formats = ranges.map { _ in Int32(1) }
        let count = Int32(ranges.count)
        guard PQsendQueryParams(handle, statement, count, nil, values, lengths, formats, 0) == 1
        else { throw lost() }
        _ = try reply()
    }

    /// Sends a part of the input of `COPY`.
    func copy(_ bytes: UnsafeRawBufferPointer) throws {
        guard let base = bytes.baseAddress?.assumingMemoryBound(to: CChar.self), !bytes.isEmpty
        else { return }
        guard PQputCopyData(handle, base, Int32(bytes.count)) == 1 else { throw lost() }
        try flush()
    }

    /// Completes a `COPY`.
    func endCopy() throws {
        guard PQputCopyEnd(handle, nil) == 1 else { throw lost() }
        _ = try reply()
    }

    /// Passes on the rows of `COPY … TO STDOUT`, or the messages of a replication stream, until
    /// `body` returns false or none is available. It waits only for the first.
    /// - Parameter end: when it stops reading. The default is after `limit`.
    /// - Returns: false if the output has ended.
    func readCopy(
        waiting limit: Duration, until end: ContinuousClock.Instant? = nil,
        _ body: (UnsafeMutableBufferPointer<UInt8>) throws -> Bool
    ) throws -> Bool {
        let end = end ?? ContinuousClock.now + limit
        var wait = Int32(min(limit / .milliseconds(1), 1000))
        while true {
            var buffer: UnsafeMutablePointer<CChar>?
            let count = Int(PQgetCopyData(handle, &buffer, 1))
            if count > 0 {
                defer { PQfreemem(buffer) }
                wait = 0
                silence = .zero
                let bytes = UnsafeMutableRawBufferPointer(start: buffer, count: count)
                if try body(bytes.assumingMemoryBound(to: UInt8.self)) { continue }
                return true
            }
            guard count == 0 else {
                guard count == -1 else { throw lost() }
                _ = try reply()
                return false
            }
            var descriptor = pollfd(fd: PQsocket(handle), events: Int16(POLLIN), revents: 0)
            guard poll(&descriptor, 1, max(wait, 0)) > 0 else { break }
            guard PQconsumeInput(handle) == 1 else { throw lost() }
            if ContinuousClock.now >= end { return true }
        }
        silence += .milliseconds(wait)
        guard silence < timeout else { throw timedOut(after: timeout) }
        return true
    }

    /// Throws if the job is stopping.
    func checkCancellation() throws {
        if context.isCancelled {
            throw ConnectorError("the sink was stopped")
        }
    }

    private func flush() throws {
        while true {
            let status = PQflush(handle)
            if status == 0 { return }
            guard status == 1 else { throw lost() }
            // The server may not read until its own output has been read.
            try wait(for: POLLIN | POLLOUT, since: .now, limit: timeout)
            guard PQconsumeInput(handle) == 1 else { throw lost() }
        }
    }

    private func reply() throws -> Reply {
        try flush()
        var reply = Reply()
        var failure: (any Error)?
        while true {
            while PQisBusy(handle) == 1 {
                try wait(for: POLLIN, since: .now, limit: timeout)
                guard PQconsumeInput(handle) == 1 else { throw failure ?? lost() }
            }
            guard let result = PQgetResult(handle) else { break }
            defer { PQclear(result) }
            switch PQresultStatus(result) {
            case PGRES_COPY_IN, PGRES_COPY_OUT, PGRES_COPY_BOTH: return reply
            case PGRES_COMMAND_OK, PGRES_TUPLES_OK:
                reply.changedRows = Int(String(cString: PQcmdTuples(result))) ?? 0
                reply.columns = (0..<PQnfields(result)).map {
                    PostgresSession.Column(
                        name: String(cString: PQfname(result, $0)), typeID: PQftype(result, $0),
                        modifier: PQfmod(result, $0))
                }
                reply.rows = (0..<PQntuples(result)).map { row in
                    (0..<PQnfields(result)).map { column in
                        PQgetisnull(result, row, column) == 1
                            ? nil : String(cString: PQgetvalue(result, row, column))
                    }
                }
            default:
                guard let error = PostgresError(result) else { throw failure ?? lost() }
                failure = failure ?? error
            }
        }
        if let failure { throw failure }
        return reply
    }

    private func wait(for events: Int32, since start: ContinuousClock.Instant, limit: Duration)
        throws
    {
        var descriptor = pollfd(fd: PQsocket(handle), events: Int16(events), revents: 0)
        guard descriptor.fd >= 0 else { throw lost() }
        while poll(&descriptor, 1, 100) <= 0 {
            try checkCancellation()
            let elapsed = ContinuousClock.now - start
            if elapsed >= .seconds(5) { onLongWait?() }
            if elapsed >= limit, onLongWait == nil { throw timedOut(after: limit) }
        }
    }

    private func timedOut(after limit: Duration) -> ConnectorError {
        ConnectorError(
            "\(address) did not respond within \(limit); check the server and the network")
    }

    private var lastMessage: String {
        let lines = String(cString: PQerrorMessage(handle)).split(separator: "\n")
        return PostgresError.oneLine(
            lines.filter { !$0.hasPrefix("LOCATION:") }.joined(separator: " "))
    }

    private func lost() -> ConnectorError {
        ConnectorError("the connection to \(address) was lost: \(lastMessage)")
    }

    private func connectFailure(password: Secret?) throws -> ConnectorError {
        let message = lastMessage
        var advice: String?
        if PQconnectionNeedsPassword(handle) == 1 {
            if let password { _ = try context.value(of: password) }
            advice = password.map { "\($0) is empty" } ?? "pass a secret as `password:`"
        } else if message.contains("28P01:") {
            advice = "check the user in the URL and \(password?.description ?? "the password")"
        } else if message.contains("42501:"), address.parameters["replication"] != nil {
            let user = TableLayout.quoted(address.parameters["user"] ?? "USER")
            advice = "as a superuser, run: ALTER ROLE \(user) REPLICATION"
        } else if ["28000:", "3D000:", "42501:"].contains(where: { message.contains($0) }) {
            advice = "check the user and the database in the URL, and the server's pg_hba.conf"
        } else if message.contains("certificate") {
            advice =
                "use a host name in the server's certificate, and add sslrootcert=CA_FILE "
                + "to the URL if the CA is private; sslmode=require skips the check"
                + address.exemptionAdvice
        } else if message.contains("does not support SSL") {
            advice =
                "enable TLS on the server, or add sslmode=disable to the URL"
                + address.exemptionAdvice
        }
        return ConnectorError(
            "cannot connect to \(address): \(message)\(advice.map { "; \($0)" } ?? "")",
            needsAction: advice != nil)
    }
}
