// Which listeners only nodes use, and which they share with clients.
extension NodeSettings {
    /// Whether clients are expected to stay away from the listener.
    ///
    /// This holds for controller listeners. It holds for the inter-broker listener if clients have
    /// another one and it has a name of its own, such as `INTERNAL`. A listener that is named after
    /// its protocol is the one that clients of that protocol use.
    package func isForNodesOnly(_ listener: ListenerSettings) -> Bool {
        if listener.isController { return true }
        return listener.name == interBrokerListener
            && SecurityProtocol(rawValue: listener.name) == nil
            && listeners.contains { !$0.isController && $0.name != interBrokerListener }
    }

    /// Whether a verified server certificate identifies a node, and thus a super user, here.
    package func admitsNodesByCertificate(_ listener: ListenerSettings) -> Bool {
        guard listener.securityProtocol == .ssl, let tls = listener.tls, tls.authorities != nil
        else { return false }
        // Every peer of a node without a controller listener is a client.
        return tls.clientAuthentication != .none && controller != nil && isForNodesOnly(listener)
    }
}
