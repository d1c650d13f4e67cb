internal import Broker
internal import Glibc
internal import MillraceAuth
internal import MillraceBase
internal import MillraceCurl
internal import MillraceNet
internal import Settings
internal import Synchronization

/// The location of a JSON Web Key Set: a `file:` or `https:` URL.
struct KeySetSource: Sendable {
    private static let bytesMax = 1 << 20
    private static let timeout = Duration.seconds(10)

    let url: String
    /// CAs that are trusted in addition to the system's.
    let trusted: MillraceNet.PEMSource?

    /// Nil unless the URL names a file.
    var path: String? {
        guard url.lowercased().hasPrefix("file:") else { return nil }
        let rest = url.dropFirst(5)
        return PercentEncoding.decodedText(rest.dropFirst(rest.hasPrefix("//") ? 2 : 0).utf8)
    }

    /// Blocks until the keys are read.
    func load() throws(CommandError) -> JSONWebKeySet {
        let json: [UInt8]
        if let path {
            json = try Self.read(path)
        } else {
            json = try CommandError.wrapping { () throws(NetError) in
                guard url.lowercased().hasPrefix("https:") else {
                    throw .tls("the URL must have the form https://HOST[:PORT]/PATH")
                }
                let response = try HTTPCall.send(
                    "GET", url, alsoTrusting: trusted, bytesMax: Self.bytesMax,
                    timeout: Self.timeout)
                guard response.status == 200 else { throw .tls("HTTP status \(response.status)") }
                return response.body
            }
        }
        return try CommandError.wrapping { try JSONWebKeySet(json: json) }
    }

    private static func read(_ path: String) throws(CommandError) -> [UInt8] {
        guard let bytes = SystemFiles.read(path, limit: bytesMax + 1, waits: false) else {
            throw CommandError("cannot read \(path): \(errorText(errno))")
        }
        guard bytes.count > bytesMax else { return bytes }
        throw CommandError("\(path) is larger than \(bytesMax) bytes")
    }
}

/// Keeps the keys for a listener's OAUTHBEARER tokens current, on a thread of its own.
///
/// A failed reload leaves the previous keys in use.
final class KeySetLoader: Sendable {
    /// The least time between reloads for unknown keys, and the time before a retry.
    private static let retryInterval = Duration.seconds(10)

    private let source: KeySetSource
    private let oauth: SecuritySettings.OAuth
    private let policy: LoginPolicy
    private let listener: String
    private let log: Log
    private let isRequested = Atomic<Bool>(false)

    /// Loads the keys. An unusable file is an error. An unreachable server is only logged, so that
    /// its outage does not keep the node from starting.
    init(
        _ source: KeySetSource, _ oauth: SecuritySettings.OAuth, for policy: LoginPolicy,
        listener: String, log: Log
    ) throws(CommandError) {
        self.source = source
        self.oauth = oauth
        self.policy = policy
        self.listener = listener
        self.log = log
        let problem = load()
        if let problem, source.path != nil {
            throw CommandError(
                "listener \(listener): sasl.oauthbearer.jwks.endpoint.url: \(problem); provide a "
                    + "JSON Web Key Set there, or remove OAUTHBEARER from sasl.enabled.mechanisms")
        }
        let delay = delay(after: problem)
        try CommandError.wrapping {
            try WorkerThread.detached(name: "jwks") { self.run(firstDelay: delay) }
        }
    }

    /// Requests a reload. Any thread.
    func reloadSoon() { isRequested.store(true, ordering: .relaxed) }

    private func run(firstDelay: Duration) {
        var due = SystemClock.instant() + firstDelay
        var nextOnRequest = Instant.zero
        while true {
            usleep(200_000)
            let now = SystemClock.instant()
            if now >= nextOnRequest, isRequested.exchange(false, ordering: .relaxed) {
                due = now
                nextOnRequest = now + Self.retryInterval
            }
            guard now >= due else { continue }
            let delay = delay(after: load())
            due = SystemClock.instant() + delay
        }
    }

    /// Logs the problem of a load, if any, and returns the time until the next one.
    private func delay(after problem: String?) -> Duration {
        guard let problem else { return oauth.keySetRefresh }
        log.error(
            "cannot load the keys for OAUTHBEARER: \(problem); any previous keys remain in use; "
                + "check sasl.oauthbearer.jwks.endpoint.url", code: "auth.jwks", about: listener,
            ["listener": .text(listener)])
        return min(oauth.keySetRefresh, Self.retryInterval)
    }

    /// Returns the cause of a failure.
    private func load() -> String? {
        do throws(CommandError) {
            policy.use(
                JWTValidator(
                    keys: try source.load(), audiences: oauth.audiences, issuer: oauth.issuer,
                    subjectClaim: oauth.subjectClaim, clockSkew: oauth.clockSkew))
            return nil
        } catch {
            return error.description
        }
    }
}
