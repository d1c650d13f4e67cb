internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// Decides which frames of a connection reach the API handlers, and serves the SASL APIs.
///
/// Before a login, only ApiVersions passes. After the session has expired, nothing does.
struct SessionGate {
    static let apis: [ApiKey] = [.saslHandshake, .saslAuthenticate]
    /// Clients repeat ApiVersions only to fall back to an older version.
    private static let versionRequestsMax = 4
    /// As in Kafka, a connection re-authenticates at most once in this time.
    private static let reauthenticationInterval = Duration.seconds(1)

    let host: any SessionHost
    let connection: ShardConnection

    /// Whether `admits` must see the frame. False for ordinary requests on listeners without SASL.
    @inline(__always)
    static func applies(
        to frame: UnsafeMutableRawBufferPointer, on connection: ShardConnection
    ) -> Bool {
        connection.session.sasl != nil || isSASL(apiKey(of: frame))
    }

    /// Returns true if the host is to dispatch the frame. Otherwise the frame has been handled.
    func admits(_ frame: UnsafeMutableRawBufferPointer) -> Bool {
        let key = Self.apiKey(of: frame)
        guard let sasl = connection.session.sasl else {
            refuseOutOfOrder(frame)
            return false
        }
        let login = SASLExchange(host: host, connection: connection, sasl: sasl)
        switch sasl.phase {
        case .idle where sasl.grant == nil:
            if key == ApiKey.apiVersions.rawValue, sasl.versionRequests < Self.versionRequestsMax {
                sasl.versionRequests += 1
                return true
            }
            login.begin(frame)
        case .idle:
            if key == ApiKey.saslHandshake.rawValue, mayReauthenticate(sasl) {
                sasl.reauthenticatedAt = host.now.instant
                login.begin(frame)
            } else if sasl.hasExpired(at: host.now, image: host.credentials) {
                login.expire()
            } else if Self.isSASL(key) {
                refuseOutOfOrder(frame)
            } else {
                return true
            }
        case .exchanging(let server): login.advance(server, with: frame)
        case .verifying, .rejecting: login.abort("the client sent a request during its login")
        case .closed: break
        }
        return false
    }

    private func mayReauthenticate(_ sasl: SASLSession) -> Bool {
        guard sasl.grant?.expiry != nil else { return false }
        guard let last = sasl.reauthenticatedAt else { return true }
        return host.now.instant - last >= Self.reauthenticationInterval
    }

    /// Responds to a SASL request on a connection that needs no login. It stays open.
    private func refuseOutOfOrder(_ frame: UnsafeMutableRawBufferPointer) {
        let code = ErrorCode.illegalSaslState.rawValue
        switch SASLRequest(frame, on: connection, of: host) {
        case .handshake(let token, _):
            var response = SaslHandshakeResponse()
            response.errorCode = code
            host.send(token, Reply(response, to: token))
        case .authenticate(let token, _):
            var response = SaslAuthenticateResponse()
            response.errorCode = code
            response.errorMessage =
                "SaslAuthenticate request received after successful authentication"
            host.send(token, Reply(response, to: token))
        case .metadata, .other, .malformed:
            connection.session.sasl?.phase = .closed
            host.perform(.close("cannot decode the SASL request"), on: connection.key)
        }
    }

    private static func apiKey(of frame: UnsafeMutableRawBufferPointer) -> Int16 {
        frame.count < 2 ? -1 : Int16(bigEndian: frame.loadUnaligned(as: Int16.self))
    }

    private static func isSASL(_ key: Int16) -> Bool {
        key == ApiKey.saslHandshake.rawValue || key == ApiKey.saslAuthenticate.rawValue
    }
}

/// A request that arrives during a login, decoded within a small memory budget.
enum SASLRequest {
    case handshake(ReplyToken, mechanism: String)
    case authenticate(ReplyToken, message: [UInt8])
    case metadata(ReplyToken, MetadataRequest)
    case other(ApiKey)
    case malformed

    /// Decodes the frame. A request with a token has taken its place in the order of responses.
    init(
        _ frame: UnsafeMutableRawBufferPointer, on connection: ShardConnection,
        of host: any SessionHost
    ) {
        var reader = ByteReader(UnsafeRawBufferPointer(frame))
        reader.memoryLeft = min(frame.count, 1 << 20) + 2048
        guard let header = try? RequestHeader.read(from: &reader),
            let api = ApiKey(rawValue: header.requestApiKey),
            api.requestSchema.versions.contains(header.requestApiVersion)
        else {
            self = .malformed
            return
        }
        let version = header.requestApiVersion
        func token() -> ReplyToken {
            connection.token(api, version, correlationID: header.correlationId, of: host)
        }
        do throws(CodecError) {
            switch api {
            case .saslHandshake:
                let request = try SaslHandshakeRequest(from: &reader, version: version)
                self = .handshake(token(), mechanism: request.mechanism)
            case .saslAuthenticate:
                let request = try SaslAuthenticateRequest(from: &reader, version: version)
                self = .authenticate(token(), message: request.authBytes)
            case .metadata:
                let request = try MetadataRequest(from: &reader, version: version)
                self = .metadata(token(), request)
            default: self = .other(api)
            }
        } catch {
            self = .malformed
        }
    }

    /// Names the request in the audit trail.
    var name: String {
        switch self {
        case .handshake(let token, _), .authenticate(let token, _), .metadata(let token, _):
            "a \(token.api.name) request"
        case .other(let api): "a \(api.name) request"
        case .malformed: "a malformed request"
        }
    }
}

extension ShardConnection {
    /// Reserves the next place in the order of responses for a step of a login.
    func token(
        _ api: ApiKey, _ version: Int16, correlationID: Int32, of host: any SessionHost
    ) -> ReplyToken {
        ReplyToken(
            shard: host.replyShard, connection: key, sequence: begin(bytes: 0),
            correlationID: correlationID, api: api, version: version, received: host.now.instant)
    }
}
