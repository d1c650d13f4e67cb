/// Invalidates the certificates that a user or a node had at some time.
///
/// It is stored as a denial on the delegation token `revoked-user/TIME` or `revoked-node/TIME`.
/// No token has such an id, so the ACL has no other effect, also in Kafka.
package struct Revocation: Equatable, Sendable {
    /// Whose certificates are revoked.
    package enum Holder: String, Sendable {
        case user = "revoked-user"
        case node = "revoked-node"
    }

    package let holder: Holder
    /// A user's name, or a node's host or common name.
    package let name: String
    /// In seconds since 1970. Certificates that were issued later are valid.
    package let time: Int64

    package init(_ holder: Holder, _ name: String, at time: Int64) {
        self.holder = holder
        self.name = name
        self.time = time
    }

    /// Nil if the ACL is not a revocation.
    package init?(_ acl: Acl) {
        let parts = acl.resource.name.split(separator: "/")
        guard acl.resource.type == .delegationToken, acl.permission == .deny, parts.count == 2,
            let holder = Holder(rawValue: String(parts[0])), let time = Int64(parts[1]),
            let principal = Principal(acl.principal)
        else { return nil }
        self.init(holder, principal.name, at: time)
    }

    package var acl: Acl {
        Acl(
            .deny, Principal(user: name).description, .all,
            on: Resource(.delegationToken, "\(holder.rawValue)/\(time)"))
    }

    /// - Parameter nodeHosts: Returns the hosts of the cluster's present nodes.
    package func covers(
        _ certificate: PeerCertificate, of caller: Caller, nodeHosts: () -> Set<String>
    ) -> Bool {
        guard certificate.issuedAt <= time else { return false }
        if holder == .user {
            return !caller.isNode && caller.principals.contains(Principal(user: name))
        }

        guard certificate.isForServer else { return false }
        if certificate.subject == "CN=\(name)", !certificate.hosts.contains(name) { return true }
        // Nodes can share a certificate, and the others still need it.
        return certificate.hosts.contains(name)
            && nodeHosts().subtracting([name]).isDisjoint(with: certificate.hosts)
    }
}

/// The verified certificate of a connection's peer.
package struct PeerCertificate: Equatable, Sendable {
    package let subject: String
    /// In seconds since 1970.
    package let issuedAt: Int64
    /// Its host names and addresses, each from `canonical(host:)`.
    package let hosts: Set<String>
    package let isForServer: Bool

    package init(subject: String, issuedAt: Int64, hosts: [String], isForServer: Bool) {
        self.subject = subject
        self.issuedAt = issuedAt
        self.hosts = Set(hosts.map(Self.canonical))
        self.isForServer = isForServer
    }

    /// Returns one spelling for each host name or address.
    package static func canonical(host: String) -> String {
        IPAddress.canonical(host)
            ?? (host.hasSuffix(".") ? String(host.dropLast()) : host)
            .lowercased()
    }
}
