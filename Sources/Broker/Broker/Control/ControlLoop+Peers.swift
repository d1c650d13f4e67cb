internal import BrokerProtocol
internal import Metadata
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import Raft
internal import Settings

// Requests of other nodes.
extension ControlLoop {
    func received(_ frame: UnsafeMutableRawBufferPointer, on key: ConnectionKey) {
        guard peers.connection(key)?.session.isRevoked != true else { return }
        if let connection = peers.connection(key), SessionGate.applies(to: frame, on: connection) {
            guard SessionGate(host: self, connection: connection).admits(frame) else { return }
        }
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
        guard let api = ApiKey(rawValue: header.requestApiKey),
            let versions = PeerConnections.served[api]
        else {
            return close(
                key,
                "API \(header.requestApiKey) is not supported by controllers; clients must "
                    + "connect to a broker listener")
        }
        var version = header.requestApiVersion
        let isServed = identity.settings.offered(versions, of: api).contains(version)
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
        guard let caller = peers.info(token.connection)?.caller else { return }
        if let descriptor = ControllerAPI.find(key: api.rawValue) {
            let message = try descriptor.decodeRequest(&reader, token.version)
            let request = ControllerRequest(
                message, version: token.version,
                by: security.authorizer.preferringNameInUse(caller), clientID: client)
            return decide(request, for: .peer(token), connection: token.connection)
        }
        switch api {
        case .apiVersions:
            _ = try ApiVersionsRequest(from: &reader, version: token.version)
            reply(token, apiVersions(token.version))
        case .describeCluster:
            let request = try DescribeClusterRequest(from: &reader, version: token.version)
            reply(token, ControllerList.response(to: request, token, for: caller, self))
        case .envelope:
            guard security.requireClusterAction(caller, api: api) else {
                return reply(token, EnvelopeResponse(error: .clusterAuthorizationFailed))
            }
            try open(EnvelopeRequest(from: &reader, version: token.version), token, from: caller)
        default:
            guard security.requireClusterAction(caller, api: api) else {
                return reply(token, QuorumWire.refusal(of: api, code: .clusterAuthorizationFailed))
            }
            try askQuorum(api, token, of: client, &reader)
        }
    }

    /// Decides a client's request that a broker has forwarded.
    private func open(
        _ envelope: EnvelopeRequest, _ token: ReplyToken, from sender: Caller
    ) throws(CodecError) {
        guard controller != nil else {
            return reply(token, EnvelopeResponse(error: .notController))
        }
        switch try envelope.open(
            from: sender, isTrusted: security.authorizer.isUnrestricted(sender),
            memoryMax: identity.settings.decodedBytesMax)
        {
        case .failure(let code): reply(token, EnvelopeResponse(error: code))
        case .success(let (header, request)):
            if let release = identity.settings.imitatedRelease {
                let versions = release.limit(request.descriptor.versions, of: request.api)
                guard versions.contains(request.version) else {
                    return reply(token, EnvelopeResponse(error: .unsupportedVersion))
                }
                guard !envelope.clientHostAddress.isEmpty else {
                    return reply(token, EnvelopeResponse(error: .invalidRequest))
                }
            }
            let asker = ControllerAskers.Asker.envelope(token, correlationID: header.correlationId)
            decide(request, for: asker, connection: nil)
        }
    }

    private func apiVersions(_ version: Int16) -> ApiVersionsResponse {
        let response = ApiVersionsResponse(
            offering: PeerConnections.served.map { ($0, $1) }, identity.settings)
        let finalized = MetadataView.features(of: replay.image, quorumLevel: quorum.kraftVersion)
        return ApiVersionsHandler.addingFeatures(
            finalized, of: replay.image, to: response, version: version)
    }

    func reply(_ token: ReplyToken, _ message: some Message) {
        send(token, Reply(message, to: token))
    }

    func send(_ token: ReplyToken, _ reply: Reply) {
        peers.finish(token, with: reply) { reply in
            if let failure = reply.failure {
                effects.append(.close(token.connection, failure))
            } else {
                effects.append(.send(token.connection, reply))
            }
        }
    }
}

extension ControlLoop: SessionHost {
    var audit: Audit { security.audit }
    var credentials: ClusterImage? { replay.image }
    var replyShard: Int { -1 }

    func perform(_ effect: SessionEffect, on key: ConnectionKey) {
        effects.append(.session(key, effect))
    }
}
