internal import BrokerProtocol
internal import Metadata
internal import MillraceAuth
internal import MillraceBase

extension SessionHost {
    /// Closes the connections of deleted users and retired nodes. Call it for a new connection, and
    /// for all after a change of the metadata.
    func closeRevoked(among connections: some Sequence<ShardConnection?>) {
        guard let image = credentials else { return }
        let revocations = image.acls.revocations

        for case let connection? in connections where !connection.session.isRevoked {
            guard let cause = connection.session.revocationCause(revocations, image) else {
                continue
            }
            connection.session.isRevoked = true
            let info = connection.info
            audit.login(
                info.caller.principal.description, host: info.caller.host, listener: info.listener,
                mechanism: connection.session.sasl?.grant?.mechanism.rawValue
                    ?? LoginMetrics.certificate, failure: cause)
            perform(.close(cause), on: connection.key)
        }
    }
}

extension Session {
    fileprivate func revocationCause(_ revocations: [Revocation], _ image: ClusterImage) -> String?
    {
        if sasl?.grant?.isStoredUser == true, !image.hasUser(info.caller.principal.name) {
            return "the user was deleted"
        }
        guard let certificate = info.certificate else { return nil }
        let revocation = revocations.first {
            $0.covers(certificate, of: info.caller) { image.nodeHosts }
        }
        return revocation.map {
            "the certificate was revoked when \($0.holder) \($0.name) was removed; issue a new one"
        }
    }
}

extension ClusterImage {
    fileprivate var nodeHosts: Set<String> {
        let hosts =
            brokers.values.flatMap { $0.registration.endPoints.map(\.host) }
            + controllers.values.flatMap { $0.endPoints.map(\.host) }
        return Set(hosts.map(PeerCertificate.canonical))
    }
}
