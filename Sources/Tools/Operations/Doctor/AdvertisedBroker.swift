internal import MillraceClient

/// A broker and the address at which the cluster tells clients to reach it.
struct AdvertisedBroker: Equatable, Sendable {
    let id: Int32
    let address: BrokerAddress

    /// Returns the unfenced brokers. A broker appears once for each listener that the bootstrap
    /// addresses belong to.
    static func all(
        in clusters: [DescribeClusterResponse], _ log: DoctorLog
    ) throws(DoctorFailure) -> [AdvertisedBroker] {
        var brokers: [AdvertisedBroker] = []
        for entry in clusters.flatMap(\.brokers) where !entry.isFenced {
            let address = BrokerAddress(host: entry.host, port: UInt16(clamping: entry.port))
            let broker = AdvertisedBroker(id: entry.brokerId, address: address)
            guard let other = brokers.first(where: { $0.address == address }) else {
                brokers.append(broker)
                continue
            }
            if other != broker { throw broker.failure("which broker \(other.id) also advertises") }
        }
        for entry in clusters.first?.brokers ?? [] where entry.isFenced {
            log.add(
                .cluster, .warning, "broker \(entry.brokerId) is fenced and was not checked",
                fix: "run millrace cluster health")
        }
        guard !brokers.isEmpty else {
            throw DoctorFailure(
                .cluster, "the cluster has no unfenced broker on this listener",
                fix: "wait until the nodes have started, or run millrace cluster health")
        }
        return brokers
    }

    private var fix: String {
        "set advertised.listeners of broker \(id) to an address that leads from this host to that "
            + "broker"
    }

    /// - Parameter clause: what is wrong with the address, starting with "which".
    func failure(_ clause: String) -> DoctorFailure {
        DoctorFailure(.advertised, "broker \(id) advertises \(address), \(clause)", fix: fix)
    }

    /// The client's settings worked for the bootstrap addresses, so the broker is the likely cause.
    func failure(because cause: DoctorFailure) -> DoctorFailure {
        DoctorFailure(
            .advertised, "broker \(id) advertises \(address), but \(cause.problem)",
            fix: "\(fix); if the address is right, "
                + (cause.kind == .unreachable
                    ? cause.fix
                    : "give this listener the same security settings on all brokers, with a valid "
                        + "certificate that includes \(address.host) if it uses TLS"),
            cause.kind)
    }
}
