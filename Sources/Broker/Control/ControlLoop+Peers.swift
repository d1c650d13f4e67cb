internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Raft
internal import Settings

/// Connections to a listener for controllers: nodes of the cluster, and tools that ask them.
struct PeerConnections {
    private var connections: [ShardConnection?] = []
    /// Who last asked for the metadata log on a connection.
    private struct Fetcher {
        var replica: ReplicaKey
        var process: String
        var askedAt: Instant
    }
    /// By the connection's slot.
    private var fetchers: [UInt32: Fetcher] = [:]

    mutating func open(_ key: ConnectionKey, _ info: ConnectionInfo) {
        while connections.count <= Int(key.slot) { connections.append(nil) }
        connections[Int(key.slot)] = ShardConnection(key: key, info: info)
    }

    /// - Returns: whether it was open.
    mutating func close(_ key: ConnectionKey) -> Bool {
        guard isOpen(key) else { return false }
        connections[Int(key.slot)] = nil
        fetchers[key.slot] = nil
        return true
    }

    /// Takes note of a process that asks for the metadata log.
    ///
    /// - Returns: false if another one, which is still connected, asked as the same replica within
    ///   `window`: they have copies of one directory, and would be counted as one voter.
    mutating func admit(
        _ replica: ReplicaKey, of process: String, on key: ConnectionKey, at now: Instant,
        within window: Duration
    ) -> Bool {
        let isTaken = fetchers.contains { slot, other in
            // A fetch that waits here is answered within the window.
            let isWaiting = (connections[Int(slot)]?.outstanding ?? 0) > 0
            return other.replica == replica && other.process != process
                && (isWaiting || now - other.askedAt < window)
        }
        guard !isTaken else { return false }
        fetchers[key.slot] = Fetcher(replica: replica, process: process, askedAt: now)
        return true
    }

    func isOpen(_ key: ConnectionKey) -> Bool {
        Int(key.slot) < connections.count && connections[Int(key.slot)]?.key == key
    }

    func info(_ key: ConnectionKey) -> ConnectionInfo? {
        isOpen(key) ? connections[Int(key.slot)]?.info : nil
    }

    mutating func begin(_ key: ConnectionKey, bytes: Int) -> UInt64? {
        guard isOpen(key) else { return nil }
        return connections[Int(key.slot)]?.begin(bytes: bytes)
    }

    func outstanding(_ key: ConnectionKey) -> Int {
        isOpen(key) ? connections[Int(key.slot)]?.outstanding ?? 0 : 0
    }

    /// Answers leave in the order of the requests.
    mutating func finish(_ token: ReplyToken, with reply: Reply, send: (Reply) -> Void) {
        guard isOpen(token.connection) else { return }
        connections[Int(token.connection.slot)]?.finish(
            token.sequence, bytes: token.bytes, with: reply, send: send)
    }

    /// What is served there. The quorum's own APIs are answered by every controller, the others by
    /// the active one.
    static let served: [ApiKey] = [
        .fetch, .apiVersions, .vote, .beginQuorumEpoch, .endQuorumEpoch, .fetchSnapshot,
        .describeQuorum, .addRaftVoter, .removeRaftVoter, .updateRaftVoter, .envelope,
        .brokerRegistration, .brokerHeartbeat, .controllerRegistration, .alterPartition,
        .allocateProducerIds, .unregisterBroker, .createTopics, .deleteTopics, .createPartitions,
        .alterConfigs, .incrementalAlterConfigs, .electLeaders, .updateFeatures,
    ]

    /// Requests of one connection that may wait for answers; a node has a few, one a purpose.
    static let outstandingMax = 1_000
}

// Requests of other nodes.
extension ControlLoop {
    func received(_ frame: UnsafeMutableRawBufferPointer, on key: ConnectionKey) {
        do throws(CodecError) {
            try dispatch(frame, on: key)
        } catch {
            close(key, "cannot decode a request: \(error)")
        }
    }

    private func close(_ key: ConnectionKey, _ reason: String) {
        let info = peers.info(key)
        log.warn(
            "closed a connection to the controller listener", code: "controller.connection",
            about: info?.clientHost,
            [
                "peer": .text(info?.clientHost ?? ""), "listener": .text(info?.listener ?? ""),
                "reason": .text(reason),
            ])
        effects.append(.close(key, reason))
    }

    func closed(_ key: ConnectionKey) {
        guard peers.close(key) else { return }
        stepController(.connectionClosed(key.number))
        // A node whose disk failed answers some questions never, and others ask again.
        questions.waiting = questions.waiting.filter { $0.value.token.connection != key }
    }

    private func dispatch(
        _ frame: UnsafeMutableRawBufferPointer, on key: ConnectionKey
    ) throws(CodecError) {
        var reader = ByteReader(UnsafeRawBufferPointer(frame))
        reader.memoryLeft = identity.settings.decodedBytesMax
        let header = try RequestHeader.read(from: &reader)
        guard let api = ApiKey(rawValue: header.requestApiKey), PeerConnections.served.contains(api)
        else { return close(key, "API \(header.requestApiKey) is not supported by controllers") }
        var version = header.requestApiVersion
        let isServed = api.requestSchema.versions.contains(version)
        guard isServed || api == .apiVersions else {
            return close(key, "\(api.name) \(version) is not supported by controllers")
        }
        if !isServed { version = 0 }
        guard peers.outstanding(key) < PeerConnections.outstandingMax,
            let place = peers.begin(key, bytes: frame.count)
        else { return close(key, "too many requests in flight") }
        let token = ReplyToken(
            shard: -1, connection: key, sequence: place, correlationID: header.correlationId,
            api: api, version: version, received: now.instant, bytes: frame.count)
        guard isServed else { return reply(token, ApiVersionsResponse.unsupportedVersion()) }
        try take(api, token, of: header.clientId ?? "", &reader)
    }

    private func take(
        _ api: ApiKey, _ token: ReplyToken, of client: String, _ reader: inout ByteReader
    ) throws(CodecError) {
        switch api {
        case .apiVersions:
            _ = try ApiVersionsRequest(from: &reader, version: token.version)
            reply(token, Self.apiVersions())
        case .vote, .beginQuorumEpoch, .endQuorumEpoch, .fetch, .fetchSnapshot:
            try askQuorum(api, token, of: client, &reader)
        case .envelope:
            let envelope = try EnvelopeRequest(from: &reader, version: token.version)
            try open(envelope, token)
        default:
            guard
                let request = try ControllerAPI.request(api, version: token.version, from: &reader)
            else { return close(token.connection, "\(api.name) is not supported by controllers") }
            decide(
                request, version: token.version, for: .peer(token), connection: token.connection)
        }
    }

    /// A client's request that another broker passes on (KIP-590).
    private func open(_ envelope: EnvelopeRequest, _ token: ReplyToken) throws(CodecError) {
        let decoded = envelope.requestData.withUnsafeBytes {
            bytes -> Result<(RequestHeader, ApiKey, any Message)?, CodecError> in
            do throws(CodecError) {
                var reader = ByteReader(bytes)
                reader.memoryLeft = identity.settings.decodedBytesMax
                let header = try RequestHeader.read(from: &reader)
                guard let api = ApiKey(rawValue: header.requestApiKey),
                    api.requestSchema.versions.contains(header.requestApiVersion),
                    let request = try ControllerAPI.request(
                        api, version: header.requestApiVersion, from: &reader)
                else { return .success(nil) }
                return .success((header, api, request))
            } catch {
                return .failure(error)
            }
        }
        guard let (header, api, request) = try decoded.get(), controller != nil else {
            var response = EnvelopeResponse()
            response.errorCode = ErrorCode.notController.rawValue
            return reply(token, response)
        }
        decide(
            request, version: header.requestApiVersion,
            for: .envelope(token, header: header, api: api), connection: nil)
    }

    private static func apiVersions() -> ApiVersionsResponse {
        var response = ApiVersionsResponse()
        response.apiKeys = PeerConnections.served.sorted { $0.rawValue < $1.rawValue }.map { api in
            var key = ApiVersionsResponse.ApiKey()
            key.apiKey = api.rawValue
            key.minVersion = api.requestSchema.versions.lowerBound
            key.maxVersion = api.requestSchema.versions.upperBound
            return key
        }
        return response
    }

    func reply(_ token: ReplyToken, _ message: some Message) {
        peers.finish(token, with: Reply(message, to: token)) { reply in
            if let failure = reply.failure {
                effects.append(.close(token.connection, failure))
            } else {
                effects.append(.send(token.connection, reply))
            }
        }
    }
}
