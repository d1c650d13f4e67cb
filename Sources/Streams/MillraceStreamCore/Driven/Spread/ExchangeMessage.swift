package import MillraceStreams

/// Identifies one start of one process of a job. It is random, and never 0.
package typealias RunID = UInt64

/// One loading of a query's lanes in the processes of a job. It lasts for any number of triggers,
/// until a process fails, leaves or joins. The next attempt starts from the last commit.
package struct AttemptID: Hashable, Sendable {
    package var driver: RunID
    /// Counts the attempts of all the driver's queries.
    package var number: Int64

    package init(driver: RunID, number: Int64) {
        self.driver = driver
        self.number = number
    }
}

/// Bytes that stay valid and unchanged while the object exists.
package protocol HeldBytes: AnyObject, Sendable {
    var bytes: Bytes { get }
}

/// What one process sends to another during an attempt.
package struct ExchangeMessage: Sendable {
    /// In the order of an attempt. The driver sends commands, and executors respond.
    package enum Kind: UInt8, Sendable {
        /// Starts an attempt, with the query's definition.
        case prepare
        case prepared
        /// Assigns the lanes, and names the committed state.
        case load
        case loaded
        /// Part of the static side of a join.
        case staticRows
        /// Starts a trigger.
        case begin
        /// One lane's input for the next round, as offsets, as a part of a table or as rows.
        case ranges, split, rows
        /// Orders the blocks of RDDs to the lanes that read them in the next round.
        case move
        case round
        /// Elements for the next keyed operator, from any process to any other.
        case blocks, lastBlocks
        /// Rows that have reached the sink in this round.
        case results
        case ran
        case report, reported
        /// Lets an executor write the rows that it has kept, but not publish them.
        case store, stored
        /// Requests those rows instead, as `results`.
        case gather
        /// Lends the transaction.
        case write, written
        case committed
        /// Ends the attempt.
        case close
        /// Ends the attempt for a cause that another attempt can avoid.
        case lost
        /// Ends the query with an error.
        case failed
    }

    package let kind: Kind
    package let body: any HeldBytes

    package init(_ kind: Kind, _ body: any HeldBytes) {
        self.kind = kind
        self.body = body
    }

    /// A copy of the body.
    package var content: [UInt8] { withExtendedLifetime(body) { Array(body.bytes) } }

    /// Decodes a body that is JSON.
    package func value<Value: Decodable>(as _: Value.Type = Value.self) throws -> Value {
        try withExtendedLifetime(body) { try JSONReader().read(Value.self, from: body.bytes) }
    }

    /// - Throws: if the message has another kind.
    package func expect(_ expected: Kind) throws(AttemptLost) -> ExchangeMessage {
        guard kind == expected else { throw AttemptLost("\(kind) arrived instead of \(expected)") }
        return self
    }
}

/// Ends an attempt. The query continues from its last commit in a new one.
package struct AttemptLost: Error, Equatable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// One process's messages in one attempt. Processes are numbered as in `LaneLayout.processes`.
/// The messages from one process to another keep their order, and none is skipped.
package protocol AttemptLink: AnyObject {
    /// May keep the message back until `flush`.
    func send(_ kind: ExchangeMessage.Kind, _ body: Bytes, to process: Int) throws
    func flush() throws
    /// - Returns: nil if the next message has not arrived.
    /// - Throws: if the attempt has ended.
    func take(from process: Int) throws -> ExchangeMessage?
}

extension AttemptLink {
    package func send(_ kind: ExchangeMessage.Kind, to process: Int) throws {
        try send(kind, Bytes(start: nil, count: 0), to: process)
    }

    package func send(_ kind: ExchangeMessage.Kind, bytes: [UInt8], to process: Int) throws {
        try bytes.withUnsafeBufferPointer { try send(kind, $0, to: process) }
    }

    /// Sends a value as JSON.
    package func send(
        _ kind: ExchangeMessage.Kind, value: some Encodable, to processes: some Sequence<Int>
    ) throws {
        let writer = JSONWriter()
        try writer.encode(value)
        let bytes = writer.withBytes { Array($0) }
        for process in processes { try send(kind, bytes: bytes, to: process) }
    }
}

/// Collects one response from each of some processes.
package struct Responses {
    private let kind: ExchangeMessage.Kind
    private var missing: [Int]
    package private(set) var messages: [Int: ExchangeMessage] = [:]

    package init(_ kind: ExchangeMessage.Kind, from processes: some Sequence<Int>) {
        self.kind = kind
        missing = Array(processes)
    }

    /// - Returns: whether all have responded.
    package mutating func collect(from link: any AttemptLink) throws -> Bool {
        for process in missing { messages[process] = try link.take(from: process)?.expect(kind) }
        missing = missing.filter { messages[$0] == nil }
        return missing.isEmpty
    }
}
