package import SQLEngine
internal import SQLValues
internal import Synchronization

/// Why a request to a data source or to a catalog has failed.
package struct DataSourceError: Error, CustomStringConvertible {
    /// The kinds of `StoreError` in _millrace/stores/errors.py.
    package enum Kind: Substring, Sendable {
        case analysis, argument, parse, unsupported, python, runtime
    }

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }

    init(_ failure: PythonFailure) {
        let advice = failure.kind == .memory ? "; it may have run out of memory" : ""
        kind = .runtime
        description = failure.description + advice
    }

    /// - Parameter text: The kind, a space and the message.
    init(response text: String) {
        let word = text.prefix { $0 != " " }
        kind = Kind(rawValue: word) ?? .runtime
        description = String(text.dropFirst(word.count + 1))
    }
}

/// Keeps the idle processes of one role, because each takes most of a second to start.
package final class DataSourcePool: Sendable {
    private struct Idle: Sendable {
        /// Needs no lock, because only the pool refers to an idle process.
        nonisolated(unsafe) let process: PythonProcess
        let imports: String
    }

    /// Each thread of the lanes can use a process in every round.
    package static let idleMax = max(ResourceSettings.processors, 4)

    private let runtime: PythonRuntime
    private let role: PythonLauncher.Role
    fileprivate let locations: any LocationService
    /// Nil after `close`.
    private let idle = Mutex<[Idle]?>([])

    package init(
        _ runtime: PythonRuntime, role: PythonLauncher.Role = .source,
        locations: any LocationService
    ) {
        self.locations = locations
        self.runtime = runtime
        self.role = role
    }

    /// Ends the idle processes now, and the others after their use.
    package func close() { _ = idle.withLock { $0.take() } }

    /// Takes an idle process that has the call's modules, or starts one.
    package func take(
        for call: DataSourceCall, isCancelled: @escaping () -> Bool
    ) throws(DataSourceError) -> DataSourceProcess {
        let imports = call.entries.filter { $0.key.hasPrefix("IMPORT ") }.values.sorted()
            .joined(separator: "\0")
        while let found = idle.withLock({ idle in
            idle?.lastIndex { $0.imports == imports }.flatMap { idle?.remove(at: $0) }
        }) {
            guard !found.process.isBroken else { continue }
            return DataSourceProcess(found.process, self, imports, isCancelled: isCancelled)
        }
        do {
            let process = try PythonProcess(runtime, role: role)
            return DataSourceProcess(process, self, imports, isCancelled: isCancelled)
        } catch { throw DataSourceError(error) }
    }

    fileprivate func keep(_ process: PythonProcess, imports: String) {
        process.isCancelled = { false }
        let entry = Idle(process: process, imports: imports)
        // A surplus process ends outside the lock.
        _ = idle.withLock { idle in
            idle?.append(entry)
            return idle?.count ?? 0 > Self.idleMax ? idle?.removeFirst() : nil
        }
    }
}

/// A borrowed process. _millrace/stores/worker.py describes its requests. It returns to its pool
/// when it is released, unless a request is unfinished.
package final class DataSourceProcess {
    /// The first byte of a message that is not a result.
    private enum Message: Unicode.Scalar {
        case failure = "E"
        /// These are questions in the middle of a request.
        case wantsRows = "I", expression = "V", location = "L"
    }

    private let process: PythonProcess
    private let pool: DataSourcePool
    private let imports: String
    private let request = ValueWriter()
    private var isBusy = false
    var locations: any LocationService

    fileprivate init(
        _ process: PythonProcess, _ pool: DataSourcePool, _ imports: String,
        isCancelled: @escaping () -> Bool
    ) {
        self.process = process
        self.pool = pool
        self.imports = imports
        locations = pool.locations
        process.isCancelled = isCancelled
    }

    deinit { if isBusy { process.kill() } else { pool.keep(process, imports: imports) } }

    /// Sends a request, and returns its result.
    @discardableResult package func send(
        _ operation: Unicode.Scalar, _ words: [String] = [], _ parts: [ArraySlice<UInt8>] = []
    ) throws(DataSourceError) -> ArraySlice<UInt8> {
        try post(operation, words, parts)
        return try result()
    }

    package func text(
        _ operation: Unicode.Scalar, _ words: [String] = []
    ) throws(DataSourceError) -> String {
        String(decoding: try send(operation, words), as: UTF8.self)
    }

    /// Sends a request without waiting for its result.
    package func post(
        _ operation: Unicode.Scalar, _ words: [String] = [], _ parts: [ArraySlice<UInt8>] = []
    ) throws(DataSourceError) {
        PythonProcess.begin(request, operation)
        request.append(.list(words.map(SQLValue.string)))
        for part in parts { part.withUnsafeBufferPointer(request.append(raw:)) }
        try post()
    }

    package func result() throws(DataSourceError) -> ArraySlice<UInt8> {
        guard let result = try receive() else { throw DataSourceError(.malformed) }
        return result
    }

    /// Closes the stream reader or the writer, even if its query is stopping. A process that takes
    /// too long is killed.
    package func finish() {
        guard !isBusy else { return }
        let deadline = ContinuousClock.now + .seconds(5)
        process.isCancelled = { .now > deadline }
        _ = try? send("X")
    }

    /// Runs a write. The next rows are encoded while the writer works on the previous ones.
    /// - Parameter addRows: Calls its argument after it has appended a row to `buffers`.
    @discardableResult package func write(
        _ words: [String], _ parts: [ArraySlice<UInt8>] = [], operation: Unicode.Scalar = "W",
        through buffers: ArrowBuffers, addRows: (() throws -> Void) throws -> Void
    ) throws -> ArraySlice<UInt8> {
        try post(operation, words, parts)
        var result: ArraySlice<UInt8>?
        var wantsRows: Bool { result == nil }
        func flush(_ operation: Unicode.Scalar) throws {
            if wantsRows { result = try receive() }
            PythonProcess.begin(request, operation)
            try buffers.move(to: request)
            if wantsRows { try post() }
        }
        try addRows {
            let isFull = buffers.rowCount >= 65_536 || buffers.encodedBytes >= 2 << 20
            if isFull { try flush("R") }
        }
        if buffers.rowCount > 0 { try flush("R") }
        while wantsRows { try flush("Z") }
        return result ?? []
    }

    private func post() throws(DataSourceError) {
        isBusy = true
        do { try process.post(request) } catch { throw DataSourceError(error) }
    }

    /// - Returns: nil if the process asks for rows.
    private func receive() throws(DataSourceError) -> ArraySlice<UInt8>? {
        while true {
            let response: [UInt8]
            do { response = try process.receive() } catch { throw DataSourceError(error) }

            let content = response.dropFirst()
            switch Message(rawValue: Unicode.Scalar(response[0])) {
            case .wantsRows: return nil
            case .expression:
                StoreExpression.respond(to: content, in: request)
                try post()
            case .location:
                let reply = locations.reply(to: content)
                try post(reply.operation, reply.words)
            case .failure:
                isBusy = false
                throw DataSourceError(response: String(decoding: content, as: UTF8.self))
            case nil:
                isBusy = false
                return content
            }
        }
    }
}

extension ArraySlice<UInt8> {
    /// Removes a part that its length in 4 bytes precedes; nil if there is none.
    package mutating func takeFramed() -> ArraySlice<UInt8>? {
        let size = prefix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
        guard count >= 4 + size else { return nil }
        defer { self = dropFirst(4 + size) }
        return dropFirst(4).prefix(size)
    }
}
