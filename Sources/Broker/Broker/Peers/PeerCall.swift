internal import BrokerProtocol
package import MillraceBase
package import MillraceProtocol

/// Which of a node's listeners a connection goes to: they may have TLS of their own.
package enum PeerNetwork: Hashable, Sendable {
    /// `controller.listener.names`
    case controllers
    /// `inter.broker.listener.name`
    case brokers
}

/// Where another node is reached.
package struct PeerAddress: Hashable, Sendable {
    package var network: PeerNetwork
    package var host: String
    package var port: UInt16

    package init(_ network: PeerNetwork, host: String, port: UInt16) {
        (self.network, self.host, self.port) = (network, host, port)
    }
}

/// A connection's purpose. Answers come in the order of requests, so that what may wait long has a
/// connection of its own.
package enum PeerChannel: Hashable, Sendable {
    /// The metadata log: a fetch waits for what is new.
    case metadata
    /// Votes, and who leads.
    case elections
    /// Registration and heartbeats: that this one closes says that the broker is gone.
    case life
    /// What a broker asks of the controller, for itself and for clients.
    case requests
    /// The logs of partitions.
    case replicas
    /// Descriptions of transactions.
    case transactions
    /// Partitions that join a transaction. A request can wait for the markers of the previous
    /// transaction, so the transactional ids are spread over several connections.
    case additions(Int32)
    /// Who leads, as others know it: asked while a client waits.
    case leadership
    /// Reads of `_schemas`, for schema validation.
    case schemas
    /// The ends of transactions, in the partitions that took part.
    case markers
    /// Batches for a damaged log.
    case repairs
    /// The state of share groups.
    case shareState

    /// Whether what has no answer when the connection is given up must not arrive any more. A late
    /// marker would end the next transaction of a producer that keeps its epoch (KIP-890). A late
    /// deletion would remove the state of a share group that was created again.
    package var takesBack: Bool { self == .markers || self == .shareState }

    /// The ids of a job's lanes end in consecutive numbers, and so get different connections.
    static func additions(of transactionalID: String) -> PeerChannel {
        .additions(Hashes.coordinatorPartition(transactionalID, count: 4))
    }
}

/// Names a call of one loop, for as long as the node runs.
package struct PeerTicket: Hashable, Comparable, Sendable {
    package var rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
    package static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}

/// A request of this node to another. Its answer, or that there will be none, is told under the
/// ticket, once.
package struct PeerCall: Sendable {
    package var ticket: PeerTicket
    package var address: PeerAddress
    package var channel: PeerChannel
    /// The API of the frame.
    package var api: ApiKey
    /// The API whose version is negotiated: `api`, or that of the request inside an Envelope.
    package let negotiatedAPI: ApiKey
    /// The versions that the caller can work with.
    package let versions: ClosedRange<Int16>
    /// The whole frame with its size, at `version`. The runner sets the correlation id.
    package var frame: [UInt8]
    /// So long without an answer closes the connection.
    package var timeout: Duration
    private let encode: @Sendable (_ version: Int16) -> [UInt8]?

    /// The preferred version.
    package var version: Int16 { versions.upperBound }

    /// Where in a frame the correlation id stands: behind size, API key and version.
    package static let correlationRange = 8..<12
    /// The start of the client id of every call.
    static let clientPrefix = "node-"

    /// - Parameters:
    ///   - oldest: the lowest acceptable version, if an older one than `version` will do.
    ///   - process: tells processes of one node apart, where that matters.
    /// - Returns: nil if `version` cannot express the message.
    package init?(
        _ ticket: PeerTicket, to address: PeerAddress, _ channel: PeerChannel,
        _ message: some Message, api: ApiKey, version: Int16, oldest: Int16? = nil,
        from node: NodeID, process: String = "", clientPrefix: String? = nil, timeout: Duration
    ) {
        let client = "\(clientPrefix ?? Self.clientPrefix)\(node.rawValue)\(process)"
        self.init(
            ticket, address, channel, api, api, (oldest ?? version)...version, timeout
        ) { Self.frame(message, api, $0, client) }
    }

    /// A request that travels in an Envelope.
    init?(
        _ ticket: PeerTicket, to address: PeerAddress, _ channel: PeerChannel,
        forwarding request: ControllerRequest, from node: NodeID, timeout: Duration
    ) {
        let versions = request.descriptor.versions.lowerBound...request.version
        self.init(ticket, address, channel, .envelope, request.api, versions, timeout) { version in
            (try? EnvelopeRequest(request, version: version)).flatMap {
                Self.frame($0, .envelope, 0, "\(Self.clientPrefix)\(node.rawValue)")
            }
        }
    }

    private init?(
        _ ticket: PeerTicket, _ address: PeerAddress, _ channel: PeerChannel, _ api: ApiKey,
        _ negotiatedAPI: ApiKey, _ versions: ClosedRange<Int16>, _ timeout: Duration,
        encode: @escaping @Sendable (Int16) -> [UInt8]?
    ) {
        guard let frame = encode(versions.upperBound) else { return nil }
        (self.ticket, self.address, self.channel) = (ticket, address, channel)
        (self.api, self.negotiatedAPI, self.versions) = (api, negotiatedAPI, versions)
        (self.frame, self.timeout, self.encode) = (frame, timeout, encode)
    }

    private static func frame(
        _ message: some Message, _ api: ApiKey, _ version: Int16, _ client: String
    ) -> [UInt8]? {
        var writer = ByteWriter(capacity: 256)
        do throws(CodecError) {
            try writer.writeRequest(
                message, api: api, version: version, correlationID: 0, clientID: client)
        } catch {
            return nil
        }
        return writer.array()
    }

    /// The frame in the highest version that both nodes support.
    /// - Returns: nil if there is no such version, or if it cannot express the request.
    package func negotiate(with offered: ClosedRange<Int16>?) -> (frame: [UInt8], version: Int16)? {
        guard let offered, offered.overlaps(versions) else { return nil }
        guard offered.upperBound < version else { return (frame, version) }
        return encode(offered.upperBound).map { ($0, offered.upperBound) }
    }

    /// Reads an answer's body; `records` in it are ranges of the frame.
    package static func read<Answer: Message>(
        _ type: Answer.Type, from frame: UnsafeRawBufferPointer, api: ApiKey, version: Int16
    ) throws(CodecError) -> Answer {
        var reader = ByteReader(frame)
        _ = try ResponseHeader(
            from: &reader, version: ResponseHeader.headerVersion(api: api, version: version))
        return try Answer(from: &reader, version: version)
    }
}
