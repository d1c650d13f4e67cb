internal import Broker
internal import MillraceAuth
internal import MillraceBase
internal import MillraceNet
internal import Settings
internal import Synchronization

/// What the loops of a node share to authenticate connections.
package final class NodeSecurity: Sendable {
    /// By listener name.
    let listeners: [String: ListenerSecurity]
    /// By listener name, for listeners with OAUTHBEARER.
    let keySets: [String: KeySetLoader]
    /// Nil if no listener has PLAIN or SCRAM. SCRAM needs it for delegation tokens.
    let passwords: PasswordChecker?
    let metrics: LoginMetrics
    let audit: Audit

    /// Loads the key sets, and starts the threads that the listeners need.
    init(
        _ settings: NodeSettings, clusterID: String, registry: MetricsRegistry, log: Log
    ) throws(CommandError) {
        let metrics = LoginMetrics(registry)
        var listeners: [String: ListenerSecurity] = [:]
        var keySets: [String: KeySetLoader] = [:]
        for listener in settings.listeners {
            let security = try ListenerSecurity(
                listener, settings, clusterID: clusterID, metrics: metrics)
            listeners[listener.name] = security
            guard let policy = security.login, let own = settings.security.listeners[listener.name],
                own.mechanisms.contains(.oauthBearer), let oauth = own.oauth
            else { continue }
            let source = KeySetSource(
                url: oauth.keySetURL, trusted: Self.trustStore(of: listener, settings))
            keySets[listener.name] = try KeySetLoader(
                source, oauth, for: policy, listener: listener.name, log: log)
        }
        let hasPasswords = settings.security.listeners.values.contains {
            $0.mechanisms.contains { $0 != .oauthBearer }
        }
        passwords = hasPasswords ? try PasswordChecker() : nil
        self.listeners = listeners
        self.keySets = keySets
        self.metrics = metrics
        audit = Audit(log)
    }

    /// The CAs that are trusted for a key set's server, in addition to the system's.
    private static func trustStore(
        of listener: ListenerSettings, _ settings: NodeSettings
    ) -> MillraceNet.PEMSource? {
        if let tls = listener.tls { return MillraceNet.TLSSettings(tls).trusted }
        for key in ["ssl.truststore.location", "millrace.ssl.ca.file"] {
            if case .text(let path)? = settings.config.value(key, listener: listener.name) {
                return .file(path)
            }
        }
        return nil
    }
}

/// Runs PBKDF2 on a thread of its own, so that logins do not delay other requests.
final class PasswordChecker: Sendable {
    /// A full queue takes a few seconds to drain.
    private static let waitingMax = 1024
    /// One address cannot fill the queue.
    private static let waitingPerHostMax = 256

    private let thread: DiskThreads
    private let waiting = Mutex<(total: Int, byHost: [String: Int])>((0, [:]))

    init() throws(CommandError) {
        thread = try CommandError.wrapping {
            try DiskThreads(count: 1, name: "login")
        }
    }

    /// Calls `done` on the checker's thread.
    /// - Returns: false if the queue is full. `done` is then not called.
    func submit(
        _ check: PasswordCheck, from host: String, done: @escaping @Sendable (SASLOutcome) -> Void
    ) -> Bool {
        guard count(1, for: host) else { return false }
        thread.submit(lane: 0) { [self] in
            let outcome = check.run()
            _ = count(-1, for: host)
            done(outcome)
        }
        return true
    }

    /// - Returns: false, without counting, if a limit would be exceeded.
    private func count(_ change: Int, for host: String) -> Bool {
        waiting.withLock { waiting in
            let total = waiting.total + change
            let own = waiting.byHost[host, default: 0] + change
            guard total <= Self.waitingMax, own <= Self.waitingPerHostMax else { return false }
            waiting.total = total
            waiting.byHost[host] = own == 0 ? nil : own
            return true
        }
    }
}
