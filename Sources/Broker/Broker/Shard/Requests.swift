package import MillraceAuth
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
    package var caller: Caller { connection.caller }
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
    /// The response's `throttleTimeMs`.
    package var throttleMs: Int32 = 0

    package init(
        shard: Int, connection: ConnectionKey, sequence: UInt64, correlationID: Int32, api: ApiKey,
        version: Int16, received: Instant, bytes: Int = 0
    ) {
        (self.shard, self.connection, self.sequence) = (shard, connection, sequence)
        (self.correlationID, self.api, self.version) = (correlationID, api, version)
        (self.received, self.bytes) = (received, bytes)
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
            if token.throttleMs == 0 {
                try writer.write(body, to: token)
            } else {
                var throttled = body
                throttled.throttle(ms: token.throttleMs)
                try writer.write(throttled, to: token)
            }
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

    /// A response that is already encoded, with its size.
    package init(frame: [UInt8]) { bytes = frame }

    /// Encodes a body with a writer of its own, for infrequent responses.
    package init(_ body: some Message, to token: ReplyToken) {
        var writer = ByteWriter(capacity: 512)
        self.init(body, to: token, writer: &writer)
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ body: some Message, to token: ReplyToken) throws(CodecError) {
        try writeResponse(
            body, api: token.api, version: token.version, correlationID: token.correlationID)
    }
}
