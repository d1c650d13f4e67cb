package import MillraceBase
package import MillraceProtocol
package import Storage

// A request from its frame to its answer, and the connection that keeps the answers in order.

/// What a handler knows of a request beside its body.
package struct RequestContext {
    package let token: ReplyToken
    package let clientID: String?
    package let connection: ConnectionInfo
    /// The frame, for `records` that are ranges of it; valid until the step's effects are done.
    package let frame: UnsafeMutableRawBufferPointer
    package let now: Moment

    package var version: Int16 { token.version }
}

/// Names a connection of a shard's loop: a slot that is used again, and a generation that is not.
package struct ConnectionKey: Hashable, Sendable {
    package var slot: UInt32
    package var generation: UInt32

    package init(slot: UInt32, generation: UInt32) {
        self.slot = slot
        self.generation = generation
    }
}

/// A request that waits for its answer: who asked, in which place of the connection's order, and
/// how the answer is to be written. Whoever decides the answer, on whatever thread, gives it with
/// this.
package struct ReplyToken: Hashable, Sendable {
    /// The shard that has the connection.
    package var shard: Int
    package var connection: ConnectionKey
    /// Counts the connection's requests: answers leave in this order.
    package var sequence: UInt64
    package var correlationID: Int32
    package var api: ApiKey
    package var version: Int16
    package var received: Instant
    /// How large the request was.
    package var bytes: Int

    package init(
        shard: Int, connection: ConnectionKey, sequence: UInt64, correlationID: Int32, api: ApiKey,
        version: Int16, received: Instant, bytes: Int = 0
    ) {
        (self.shard, self.connection, self.sequence) = (shard, connection, sequence)
        (self.correlationID, self.api, self.version) = (correlationID, api, version)
        (self.received, self.bytes) = (received, bytes)
    }
}

/// What a shard knows of a connection that it was told at its opening. A class: every request
/// refers to it.
package final class ConnectionInfo: Sendable {
    /// The listener's name.
    package let listener: String
    /// The peer's address as Kafka shows it, `/127.0.0.1`.
    package let clientHost: String
    /// `User:ANONYMOUS`, or from the client's certificate.
    package let principal: String

    package init(listener: String, clientHost: String, principal: String = "User:ANONYMOUS") {
        self.listener = listener
        self.clientHost = clientHost
        self.principal = principal
    }
}

/// A finished answer: a frame's bytes, with slices of logs between them.
package struct Reply: Sendable {
    /// A slice that belongs at a place in the bytes.
    package struct Insertion: Sendable {
        /// Offset in `bytes` before which the slice's bytes go.
        package var position: Int
        package var slice: LogSlice
    }

    /// The frame with its size, without the slices' bytes.
    package var bytes: [UInt8]
    package var insertions: [Insertion] = []
    /// The first of the answer's error codes, for the metrics, where the answer was decided
    /// elsewhere; 0 is none.
    package var errorCode: Int16 = 0
    /// Why there is no answer; nil if there is one.
    package var failure: String?

    /// Writes a body as the answer to `token`.
    ///
    /// A body that the version cannot express (a text that repeats a client's and grew too long)
    /// gives no answer: `failure` says why, and the connection is closed.
    package init(
        _ body: some Message, to token: ReplyToken, slices: [LogSlice] = [],
        writer: inout ByteWriter
    ) {
        writer.reset()
        do throws(CodecError) {
            try writer.writeResponse(
                body, api: token.api, version: token.version, correlationID: token.correlationID)
        } catch {
            failure = "cannot encode the \(token.api.name) v\(token.version) response: \(error)"
            bytes = []
            return
        }
        bytes = writer.array()
        guard !slices.isEmpty else { return }
        precondition(writer.splices.count == slices.count, "each splice has its slice")
        insertions = zip(writer.splices, slices).map { Insertion(position: $0.position, slice: $1) }
    }

    /// The same with a writer of its own, for answers that are not frequent.
    package init(_ body: some Message, to token: ReplyToken) {
        var writer = ByteWriter(capacity: 512)
        self.init(body, to: token, writer: &writer)
    }
}

/// A member of a group. The end of its connection counts only if it is a process of a job, which
/// the group's coordinator knows.
struct JobMember: Hashable {
    let group: String
    let member: String
}

/// One connection of a shard: what it is, and the order in which its requests are answered.
final class ShardConnection {
    let key: ConnectionKey
    let info: ConnectionInfo
    /// Sequence of the oldest request that has not been answered.
    private var oldest: UInt64 = 0
    /// Sequence of the next request.
    private var next: UInt64 = 0
    /// Answers to requests behind the oldest, by sequence; nil for those that get none (acks=0).
    private var early: [UInt64: Reply?] = [:]
    /// Whether the runner was asked to hand over no more.
    var isPaused = false
    /// Members of groups that joined or told on it that they live.
    private(set) var jobMembers: Set<JobMember> = []

    init(key: ConnectionKey, info: ConnectionInfo) {
        self.key = key
        self.info = info
    }

    /// Requests that have not been answered.
    var outstanding: Int { Int(next - oldest) }
    /// Bytes of requests that are not answered, and of answers that wait for those before them.
    private(set) var outstandingBytes = 0

    /// A request of so many bytes has come.
    /// - Returns: its place in the order.
    func begin(bytes: Int) -> UInt64 {
        outstandingBytes += bytes
        next += 1
        return next - 1
    }

    /// A process has one place in one group; whoever claims more is not remembered for ever.
    func joined(_ member: JobMember) {
        if jobMembers.count >= 16 { jobMembers = [] }
        jobMembers.insert(member)
    }

    /// The answer to the request in `place`; nil if it has none.
    /// - Parameters:
    ///   - bytes: of the request, as it began.
    ///   - send: is given the answers that can leave now, in order.
    func finish(
        _ place: UInt64, bytes: Int, with reply: Reply?, send: (Reply) -> Void
    ) {
        precondition(place >= oldest && place < next, "answered once")
        outstandingBytes -= bytes
        guard place == oldest else {
            let former = early.updateValue(reply, forKey: place)
            precondition(former == nil, "answered once")
            outstandingBytes += reply?.bytes.count ?? 0
            return
        }
        // The common case: the oldest request is answered, and nothing is stored.
        oldest += 1
        if let reply { send(reply) }
        while !early.isEmpty, let reply = early.removeValue(forKey: oldest) {
            oldest += 1
            guard let reply else { continue }
            outstandingBytes -= reply.bytes.count
            send(reply)
        }
    }
}
