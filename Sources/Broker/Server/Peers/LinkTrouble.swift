internal import MillraceBase
internal import MillraceNet

/// What went wrong at an address since it last answered: when it is tried again, and what is said.
struct LinkTrouble {
    private let since: Instant
    private var count = 0
    /// When the next connection may begin.
    private(set) var retryAt: Instant

    /// The longest wait between two connections: a node that comes back is found within it.
    private static let waitMax = Duration.milliseconds(500)
    /// A node that starts or stops is no trouble: what only time shows is said after this.
    private static let patience = Duration.seconds(3)

    init(at now: Instant) { (since, retryAt) = (now, now) }

    /// One more connection has ended without an answer.
    mutating func add(at now: Instant) {
        count = min(count + 1, 10)
        retryAt = now + min(.milliseconds(10) * (1 << count), Self.waitMax)
    }

    /// What is to be logged of it now: why, and how to mend it; nil while that is nothing.
    func words(for reason: CloseReason, at now: Instant) -> (cause: String, remedy: String)? {
        switch reason {
        case .stopped, .idle, .loginLimit, .memoryExhausted, .sourceFailed, .sourceTruncated:
            return nil
        case .handshakeFailed(let failure):
            return (failure.description, failure.remedy ?? "check that node's log")
        case .tlsError(let text):
            return (text, HandshakeFailure.remedy(for: text) ?? "check that node's log")
        case .frameSize(let size):
            return (
                ForeignProtocol(frameSize: size)?.responseCause
                    ?? "invalid response size of \(size) bytes",
                "check that the address belongs to a node of this cluster"
            )
        case .connectFailed, .peerClosed, .socketError, .timedOut, .closedByUs:
            guard now - since >= Self.patience else { return nil }
        }
        switch reason {
        case .connectFailed(.unresolved(let host, let why)):
            return ("cannot resolve \(host): \(why)", "check the host name and DNS")
        case .connectFailed(let error):
            return (error.description, "start that node, or check the network and firewall")
        case .peerClosed, .socketError:
            return ("the node closed the connection", "check that node's log")
        case .closedByUs(let text): return (text, "check that node and the network")
        default: return ("the node does not respond", "check that node and the network")
        }
    }
}
