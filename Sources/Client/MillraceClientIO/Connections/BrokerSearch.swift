internal import MillraceBase
internal import MillraceClientCore
internal import MillraceNet

/// Looks for a broker that answers, among addresses in their order. One that keeps silent for a
/// moment is waited for no longer alone: the next is tried beside it (as RFC 8305 does), so that a
/// dead host costs that moment and not the time that connecting may take.
final class BrokerSearch {
    typealias Found = (Result<ClientLink, ClientError>) -> Void

    private var rest: ArraySlice<BrokerAddress>
    private let loop: EventLoop
    private let link: (BrokerAddress) -> ClientLink
    private var found: Found?
    /// Asked, and silent until now.
    private var silent = 0
    private(set) weak var lastTried: ClientLink?

    private static let patience = Duration.milliseconds(250)

    /// - Parameter link: gives the connection to an address.
    init(
        _ addresses: [BrokerAddress], loop: EventLoop,
        link: @escaping (BrokerAddress) -> ClientLink
    ) {
        (rest, self.loop, self.link) = (addresses[...], loop, link)
    }

    /// Whether there are addresses that were not tried.
    var hasMore: Bool { !rest.isEmpty }

    /// Finds the next broker that answers; without one, tells why the last was none.
    func next(_ found: @escaping Found) {
        self.found = found
        tryNext()
    }

    private func tryNext() {
        guard found != nil, let address = rest.popFirst() else { return }
        let link = link(address)
        lastTried = link
        silent += 1
        link.whenReady { [self] result in
            silent -= 1
            switch result {
            case .success: tell(.success(link))
            case .failure(let error):
                // A failed login is final; another address would hide it behind a timeout.
                if error.isAuthenticationFailure { return tell(.failure(error)) }
                if hasMore { tryNext() } else if silent == 0 { tell(.failure(error)) }
            }
        }
        guard found != nil, hasMore else { return }
        loop.schedule(at: loop.now + Self.patience) { [weak self] in self?.tryNext() }
    }

    private func tell(_ result: Result<ClientLink, ClientError>) {
        found.take()?(result)
    }
}
