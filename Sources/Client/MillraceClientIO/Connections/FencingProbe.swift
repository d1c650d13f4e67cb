internal import MillraceBase
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceProtocol
internal import Synchronization

/// Closes the connection to a silent broker once the cluster has fenced that broker.
///
/// A frozen or powered-off host keeps its connections open, so its requests would wait for their
/// timeout while other brokers already lead. A short timeout would also abandon a slow broker.
final class FencingProbe {
    /// How long a request waits before the first check.
    static let firstDelay = Duration.seconds(1)
    /// The least time between two checks of a request.
    static let interval = Duration.milliseconds(250)
    /// How often a probe checks for the result of another probe's lookup.
    private static let pollInterval = Duration.milliseconds(25)
    /// The requests that producers and consumers send to any broker. Repeating one does no harm.
    private static let repeatable: Set<ApiKey> = [.metadata, .findCoordinator, .initProducerId]

    private let router: Router
    private var suspects: [PendingRequest] = []
    /// The fenced brokers of the latest response.
    private(set) var fenced: Set<BrokerAddress> = []

    init(beside owner: Router) {
        router = Router(beside: owner)
        router.checksFencing = false
    }

    /// Asks another broker about the broker that a request waits for.
    func check(_ request: PendingRequest) {
        suspects.append(request)
        guard suspects.count == 1 else { return }
        router.avoided = request.link?.address
        awaitLookup(since: router.loop.now)
    }

    private func awaitLookup(since: Instant) {
        suspects.removeAll(where: \.isDone)
        guard !suspects.isEmpty else { return }
        let now = router.loop.now
        switch router.discovered.lookups.withLock({ $0.step(since: since, now: now) }) {
        case .lookUp: lookUp(at: now)
        case .use(let brokers): finish(brokers)
        case .wait:
            router.loop.schedule(at: now + Self.pollInterval) { [weak self] in
                self?.awaitLookup(since: since)
            }
        }
    }

    private func lookUp(at start: Instant) {
        var lookup = DescribeClusterRequest()
        lookup.includeFencedBrokers = true
        router.send(
            .describeCluster, lookup, versionMax: 2, to: .any, timeout: FencingLookups.timeout
        ) { [unowned self] result in
            let brokers = (try? Self.brokers(in: result.get())) ?? []
            let now = router.loop.now
            router.discovered.lookups.withLock {
                $0.end(startedAt: start, now: now, brokers: brokers)
            }
            // Deferred, so that no connection is closed while it delivers a response.
            router.loop.schedule(at: now) { [weak self] in self?.finish(brokers) }
        }
    }

    private static func brokers(in answer: ClientLink.Answer) throws -> FencingLookups.Brokers {
        try answer.decoded(as: DescribeClusterResponse.self).brokers.map {
            (BrokerAddress(host: $0.host, port: UInt16(clamping: $0.port)), $0.isFenced)
        }
    }

    private func finish(_ brokers: FencingLookups.Brokers) {
        // Connections are not reused, because their broker may be the next one to freeze.
        router.close()
        fenced = Set(brokers.filter(\.isFenced).map(\.address))
        let requests = suspects
        suspects = []
        for request in requests where !request.isDone && !fenced.isEmpty {
            guard let link = request.link, link.isSilent(for: Self.interval) else { continue }
            // A bootstrap address can be another name of the fenced broker.
            let mayBeAlias =
                Self.repeatable.contains(request.api)
                && !brokers.contains { $0.address == link.address }
            guard fenced.contains(link.address) || mayBeAlias else { continue }
            link.close(link.silence ?? "it does not respond")
        }
    }
}
