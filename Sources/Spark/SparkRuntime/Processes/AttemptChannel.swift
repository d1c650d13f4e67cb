internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLValues
internal import SparkWire

/// One process's messages in one attempt. Only the query's thread uses it.
final class AttemptChannel: AttemptLink {
    /// Some rows in a message.
    struct Rows {
        /// What the sender has added to say where they belong.
        let labels: (Int, Int)
        /// Whether the sender's rows end here.
        let isLast: Bool
        private let count: Int
        private let message: ExchangeMessage
        private let bytes: Bytes

        init(_ message: ExchangeMessage) {
            var reader = StoreKeyReader(message.body.bytes)
            labels = (Int(reader.number()), Int(reader.number()))
            isLast = reader.number() != 0
            count = Int(reader.number())
            self.message = message
            bytes = reader.rest
        }

        func add(to builder: StoredRows.Builder) {
            withExtendedLifetime(message) { builder.append(encoded: bytes, rowCount: count) }
        }
    }

    private static let bufferBytes = 256 << 10

    let id: AttemptID
    /// As in `LaneLayout`. An executor knows only the driver until it has the layout.
    var members: [LaneLayout.Process]
    private let processes: JobProcesses
    private let isCancelled: @Sendable () -> Bool
    /// The messages that wait for `flush`, by receiver.
    private var outgoing: [Int: [UInt8]] = [:]
    private let buffer = StoreKey()

    init(
        _ id: AttemptID, members: [LaneLayout.Process], of processes: JobProcesses,
        isCancelled: @escaping @Sendable () -> Bool
    ) {
        self.id = id
        self.members = members
        self.processes = processes
        self.isCancelled = isCancelled
    }

    deinit {
        if processes.role.isDriver { sendLast(.close, text: "", to: members.indices.dropFirst()) }
        processes.endpoint.take { [id] in $0.remove(id) }
    }

    var hasEnded: Bool { processes.endpoint.read { $0.ending(of: id) != nil } }

    func isAlive(_ process: RunID) -> Bool { processes.endpoint.read { $0.roster[process] != nil } }

    // MARK: Sending

    func send(_ kind: ExchangeMessage.Kind, _ body: Bytes, to process: Int) throws {
        PeerFrames.append(kind, body, of: id, to: &outgoing[process, default: []])
        if outgoing[process]?.count ?? 0 > Self.bufferBytes { try flush(to: process) }
    }

    /// Sends rows in at least one message.
    func send(_ kind: ExchangeMessage.Kind, _ rows: StoredRows, labels: (Int, Int), to process: Int)
        throws
    {
        for index in 0..<max(rows.blocks.count, 1) {
            let block = rows.blocks.isEmpty ? nil : rows.blocks[index]
            try send(
                kind, block, labels: labels, isLast: index + 1 >= rows.blocks.count, to: process)
        }
    }

    /// Sends one message of `Rows`.
    func send(
        _ kind: ExchangeMessage.Kind, _ block: RowBlock?, labels: (Int, Int), isLast: Bool,
        to process: Int
    ) throws {
        buffer.reset()
        for number in [labels.0, labels.1, isLast ? 1 : 0, block?.rowCount ?? 0] {
            buffer.append(number: Int64(number))
        }
        if let block { buffer.append(bytes: block.bytes) }
        block?.releasePages()
        try send(kind, buffer.bytes, to: process)
    }

    func flush() throws {
        for process in outgoing.keys.sorted() { try flush(to: process) }
    }

    private func flush(to process: Int) throws {
        guard let bytes = outgoing.removeValue(forKey: process) else { return }
        let receiver = members[process].id
        let connection = processes.endpoint.take { [id] in
            $0.ending(of: id) == nil ? $0.connection(to: receiver, for: bytes.count, of: id) : nil
        }
        guard let connection else { return try checkEnding() }
        let sender = processes.connections.sender(to: receiver)
        sender?.enqueue(bytes, on: connection)
        try sender?.awaitRoom {
            try checkEnding()
            guard !isCancelled() else { throw HostError.interrupted }
        }
    }

    /// Sends a message that needs no response, even if the attempt has ended. If it is lost, so is
    /// the connection, and the receiver notices that.
    func sendLast(_ kind: ExchangeMessage.Kind, text: String, to receivers: some Sequence<Int>) {
        var bytes: [UInt8] = []
        Array(text.utf8).withUnsafeBufferPointer { PeerFrames.append(kind, $0, of: id, to: &bytes) }
        for receiver in receivers.map({ members[$0].id }) {
            let connection = processes.endpoint.take { [id] in
                $0.connection(to: receiver, for: bytes.count, of: id)
            }
            guard let connection else { continue }
            processes.connections.sender(to: receiver)?.enqueue(bytes, on: connection)
        }
    }

    // MARK: Receiving

    func take(from process: Int) throws -> ExchangeMessage? {
        try checkEnding()
        return processes.endpoint.take { [id, sender = members[process].id] in
            $0.take(of: id, from: sender)
        }
    }

    private func checkEnding() throws {
        switch processes.endpoint.read({ $0.ending(of: id) }) {
        case nil: return
        case .lost(let loss): throw loss
        case .failed(let message, let sender):
            let text = withExtendedLifetime(message) {
                String(decoding: message.body.bytes, as: UTF8.self)
            }
            let worker = members.first { $0.id == sender }?.worker ?? ""
            throw SparkError(.runtime, "\(text) (on worker \(worker))")
        }
    }

    /// Repeats a step whenever messages have arrived, until it has a result.
    func wait<Value>(_ step: () throws -> Value?) throws -> Value {
        try flush()
        while true {
            let seen = processes.endpoint.read(\.changeCount)
            if let value = try step() { return value }
            repeat {
                try checkEnding()
                guard !isCancelled() else { throw HostError.interrupted }
            } while processes.connections.arrivals.wait(seconds: 0.1) { $0 > seen ? () : nil }
                == nil
        }
    }

    /// Waits for all messages of one process's rows.
    func receiveRows(_ kind: ExchangeMessage.Kind, from process: Int, into rows: StoredRows.Builder)
        throws
    {
        var isLast = false
        while !isLast {
            let part = Rows(try responses(kind, from: [process])[0])
            part.add(to: rows)
            isLast = part.isLast
        }
    }

    /// Waits for a response from each of some executors, and returns them in that order.
    func responses(_ kind: ExchangeMessage.Kind, from executors: [Int]) throws -> [ExchangeMessage]
    {
        var responses = Responses(kind, from: executors)
        try wait { try responses.collect(from: self) ? () : nil }
        return executors.compactMap { responses.messages[$0] }
    }
}
