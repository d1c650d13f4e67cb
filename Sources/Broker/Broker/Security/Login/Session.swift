internal import Metadata
internal import MillraceAuth
internal import MillraceBase

/// The identity of a connection and the period for which it is valid.
struct Session {
    /// A login replaces it.
    var info: ConnectionInfo
    /// Nil on a listener without SASL.
    let sasl: SASLSession?
    /// Whether the connection is closing because its credential is no longer valid.
    var isRevoked = false

    init(info: ConnectionInfo) {
        self.info = info
        sasl = info.login.map(SASLSession.init)
    }

    /// False on a SASL listener until the first login succeeds.
    var isLoggedIn: Bool { sasl.map { $0.grant != nil } ?? true }
}

/// The progress and the result of a connection's SASL logins.
final class SASLSession {
    enum Phase {
        /// No login is in progress.
        case idle
        /// The handshake is complete, and the client's next message is due.
        case exchanging(SASLServer)
        /// Another thread checks the password of this request.
        case verifying(ReplyToken)
        /// The login failed. The response, if any, is sent after the delay.
        case rejecting((token: ReplyToken, reply: Reply)?)
        case closed
    }

    /// The result of the last successful login.
    struct Grant {
        let mechanism: SASLMechanism
        /// Nil if the session does not expire.
        let expiry: Instant?
        /// The delegation token that the client used.
        let tokenID: String?
        /// Whether the session ends when the user's stored password is deleted.
        let isStoredUser: Bool
    }

    let policy: LoginPolicy
    var phase = Phase.idle
    var grant: Grant?
    /// The mechanism of the login in progress.
    var mechanism: SASLMechanism?
    /// After handshake v0, messages are frames without a request header.
    var usesRawFrames = false
    /// Whether the result of the login in progress has been audited.
    var isAudited = false
    /// ApiVersions requests before the first login.
    var versionRequests = 0
    /// When the last re-authentication began.
    var reauthenticatedAt: Instant?

    init(_ policy: LoginPolicy) { self.policy = policy }

    /// Whether the session has ended. A delegation token can end it early.
    func hasExpired(at now: Moment, image: @autoclosure () -> ClusterImage?) -> Bool {
        guard let grant else { return true }
        if let expiry = grant.expiry, now.instant >= expiry { return true }
        guard let id = grant.tokenID else { return false }
        guard let token = image()?.token(id: id) else { return true }
        return token.expiresAt <= now.timestamp.rawValue
    }
}
