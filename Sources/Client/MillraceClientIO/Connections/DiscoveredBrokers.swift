internal import Synchronization

/// The cluster's latest list of brokers, shared by all clients with the same `ClientSettings`.
///
/// A client that has no reason to request metadata would otherwise never learn of new brokers, and
/// a new client would know only the bootstrap servers, which may be down by then.
final class DiscoveredBrokers: Sendable {
    private let latest = Mutex<[BrokerAddress]>([])
    let lookups = Mutex(FencingLookups())

    var addresses: [BrokerAddress] { latest.withLock { $0 } }

    /// Replaces the list, so that it loses decommissioned brokers. An empty list is ignored.
    func replace(with addresses: [BrokerAddress]) {
        if !addresses.isEmpty { latest.withLock { $0 = addresses } }
    }
}
