internal import MillraceBase
internal import MillraceNet

/// The sessions of logged-in users and the recent login failures. Both tables are bounded.
package struct Logins: Sendable {
    package typealias Instant = ContinuousClock.Instant

    private struct Session {
        let user: String
        let expiry: Instant
        /// The user's own connection to the cluster, with `--sasl-login`.
        let cluster: ClusterLink?
    }

    package static let lifetime = Duration.seconds(12 * 3600)
    package static let sessionsMax = 1024
    /// Each session with its own connection also has a thread.
    private static let connectedSessionsMax = 128
    package static let addressesMax = 1024
    private static let failuresMax = 5
    private static let failureWindow = Duration.seconds(60)

    /// Nil if the cluster checks the passwords.
    private let password: Password?
    /// By the digest of the token, so that the time of a lookup reveals nothing about a token.
    private var sessions: [String: Session] = [:]
    /// The times of each address's latest failures, oldest first.
    private var failures: [String: [Instant]] = [:]

    package init(password: Password?) { self.password = password }

    package var counts: (sessions: Int, addresses: Int) { (sessions.count, failures.count) }

    /// Starts a session and returns its token. A full table drops its oldest entry.
    package mutating func logIn(
        user: String, password candidate: String, from address: String, at now: Instant
    ) throws(APIError) -> String {
        try attempt(from: address, at: now)
        guard password?.matches(candidate) == true else { throw APIError(401, "wrong password") }
        withdrawAttempt(from: address)
        return start(user: user, cluster: nil, at: now)
    }

    /// Counts a login as failed until `withdrawAttempt`, so that concurrent ones are limited too.
    mutating func attempt(from address: String, at now: Instant) throws(APIError) {
        let recent = (failures[address] ?? []).filter { now - $0 < Self.failureWindow }
        if recent.count >= Self.failuresMax {
            let seconds = (recent[0] + Self.failureWindow - now).components.seconds + 1
            throw APIError(
                429, "too many failed logins; try again in \(seconds) s",
                headers: [("Retry-After", "\(seconds)")])
        }
        failures[address] = recent + [now]
        if failures.count > Self.addressesMax,
            let oldest = failures.compactMapValues(\.last).min(by: { $0.value < $1.value })
        {
            failures[oldest.key] = nil
        }
    }

    mutating func withdrawAttempt(from address: String) {
        _ = failures[address]?.popLast()
        if failures[address]?.isEmpty == true { failures[address] = nil }
    }

    /// Starts a session for a verified user and returns its token.
    mutating func start(user: String, cluster: ClusterLink?, at now: Instant) -> String {
        if cluster != nil { sessions = sessions.filter { now < $0.value.expiry } }
        if sessions.count >= (cluster == nil ? Self.sessionsMax : Self.connectedSessionsMax),
            let oldest = sessions.min(by: { $0.value.expiry < $1.value.expiry })
        {
            sessions[oldest.key] = nil
        }
        // The default generator reads the kernel's cryptographic random source.
        let token = (0..<32).map { _ in UInt8.random(in: .min ... .max) }.hexText
        sessions[Self.key(token)] = Session(
            user: user, expiry: now + Self.lifetime, cluster: cluster)
        return token
    }

    func cluster(of token: String) -> ClusterLink? { sessions[Self.key(token)]?.cluster }

    /// The user of a session that has not expired.
    package func user(of token: String, at now: Instant) -> String? {
        sessions[Self.key(token)].flatMap { now < $0.expiry ? $0.user : nil }
    }

    package mutating func logOut(_ token: String) { sessions[Self.key(token)] = nil }

    private static func key(_ token: String) -> String { SHA256Digest.of(Array(token.utf8)) }
}
