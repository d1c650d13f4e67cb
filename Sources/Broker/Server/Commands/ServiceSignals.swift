internal import Glibc
package import MillraceBase
internal import MillraceNet

/// The signals of a node, worker or console: SIGTERM and SIGINT stop it, and SIGHUP reloads its
/// TLS certificates.
package struct ServiceSignals {
    private var signals = sigset_t()

    /// Keeps SIGHUP from ending the process. Call it before slow work such as reading settings.
    /// Linux still queues an ignored signal while it is blocked.
    package static func surviveHangup() { signal(SIGHUP, SIG_IGN) }

    /// Blocks the signals. Threads inherit the mask, so call it before the first one starts.
    package init() {
        Self.surviveHangup()
        sigemptyset(&signals)
        for number in [SIGTERM, SIGINT, SIGHUP] { sigaddset(&signals, number) }
        pthread_sigmask(SIG_BLOCK, &signals, nil)
    }

    /// Handles at most one signal.
    /// - Returns: The signal if it requests a stop; nil after a SIGHUP or the timeout.
    package func poll(timeout: Duration, log: Log) -> Int32? {
        let (seconds, attoseconds) = timeout.components
        var interval = timespec(tv_sec: Int(seconds), tv_nsec: Int(attoseconds / 1_000_000_000))
        var signals = signals
        let number = sigtimedwait(&signals, nil, &interval)
        guard number == SIGHUP else { return number > 0 ? number : nil }
        log.info("received SIGHUP: reloading TLS certificates, if any; settings are not reloaded")
        TLSContextHolder.requestReload()
        return nil
    }

    /// Returns the first signal that requests a stop.
    package func awaitStop(log: Log) -> Int32 {
        while true {
            if let number = poll(timeout: .seconds(3600), log: log) { return number }
        }
    }

    /// Lets the next SIGTERM or SIGINT end the process at once.
    package func unblock() {
        var signals = signals
        pthread_sigmask(SIG_UNBLOCK, &signals, nil)
    }
}
