internal import Metadata
package import MillraceAuth
internal import MillraceBase

/// What a runner reports about the login of a connection.
package enum SessionEvent: Sendable {
    /// The result of `SessionEffect.verify`; nil if too many checks are waiting.
    case verified(SASLOutcome?)
    /// The time of `SessionEffect.delay` has passed.
    case delayElapsed
    /// The connection is gone. `violation` names the limit that it broke, if any.
    case closing(violation: String?)
}

/// What a login requires of the runner.
package enum SessionEffect {
    case pause
    case resume
    case close(String)
    /// Lift the limits that apply before a login.
    case admit
    /// Run the check on another thread, then report `.verified`.
    case verify(PasswordCheck)
    /// Report `.delayElapsed` after this time.
    case delay(Duration)
    /// Reload the listener's key set, because a token named an unknown key.
    case reloadKeys
}

/// A loop that serves connections: a shard or the control loop.
protocol SessionHost: AnyObject {
    var now: Moment { get }
    var audit: Audit { get }
    /// The metadata that holds SCRAM credentials and delegation tokens.
    var credentials: ClusterImage? { get }
    /// The value of `ReplyToken.shard` for this loop's requests.
    var replyShard: Int { get }

    /// Sends a response after those to the connection's earlier requests.
    func send(_ token: ReplyToken, _ reply: Reply)
    func perform(_ effect: SessionEffect, on key: ConnectionKey)
}

extension SessionHost {
    /// Applies the runner's report to a connection, unless it is closed.
    func handle(_ event: SessionEvent, on connection: ShardConnection?) {
        guard let connection, let sasl = connection.session.sasl else { return }
        SASLExchange(host: self, connection: connection, sasl: sasl).handle(event)
    }
}

/// The credentials in the cluster's metadata. There are none before it is known.
struct StoredCredentials: CredentialStore {
    let image: ClusterImage?

    func scramCredential(user: String, hash: ScramHash) -> ScramCredential? {
        image?.scramCredential(of: user, hash)
    }

    func delegationToken(id: String) -> DelegationToken? { image?.token(id: id) }
}
