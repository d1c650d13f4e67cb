internal import MillraceAuth
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// What `user delete` has removed.
package struct UserRemoval: Sendable {
    package var acls = 0
    package var tokens = 0
    /// False on a cluster without an authorizer.
    package var hasRevokedCertificates = false
}

extension ClusterOperations {
    /// Revokes a user's certificates, and deletes its ACLs, tokens and password. The brokers then
    /// close its connections. After a failure, it can be repeated.
    /// - Parameter hasCertificate: Whether to proceed if the user has neither a password nor ACLs.
    package func deleteUser(_ name: String, hasCertificate: Bool) async throws(OperationError)
        -> UserRemoval
    {
        let principal = Principal(user: name)
        let stored = try await request("user \(name)") { () async throws(ClientError) in
            try await admin.listUsers(named: name).first
        }
        var filter = AclFilter()
        filter.principal = principal.description
        let acls = try await withAuthorizer { [filter] () async throws(ClientError) in
            try await admin.describeAcls(filter).filter { Revocation($0) == nil }
        }
        guard stored != nil || acls?.isEmpty == false || hasCertificate && acls != nil else {
            throw OperationError(
                "user \(name) does not exist; see millrace user list, or pass --certificate if it "
                    + "has only a certificate", .notFound)
        }

        var removal = UserRemoval()
        let revokedAt = ContinuousClock.now
        removal.hasRevokedCertificates = try await revoke(.user, name)
        if let stored {
            try await request("user \(name)") { () async throws(ClientError) in
                try await admin.deleteUser(stored)
            }
        }
        removal.tokens = try await request("tokens of \(name)") { () async throws(ClientError) in
            try await admin.expireTokens(ownedBy: principal)
        }
        removal.acls = try await deleteAcls(acls ?? []).count

        // Certificates have whole seconds, and one that is issued next must be valid.
        if removal.hasRevokedCertificates { try? await Task.sleep(until: revokedAt + .seconds(1)) }
        return removal
    }

    /// The name by which to revoke a node's certificate: its host, or, if it shares that with
    /// another node, the common name that `local up` gives it.
    func certificateName(ofNode id: Int32) async throws(OperationError) -> String {
        let (brokers, quorum) = try await retrying("node \(id)") { () async throws(ClientError) in
            (try await admin.describeCluster().brokers, try await admin.describeQuorum())
        }
        let nodes =
            brokers.map { ($0.brokerId, $0.host) }
            + quorum.addresses.map { ($0.key, $0.value.host) }
        let hosts = nodes.map { (id: $0, name: PeerCertificate.canonical(host: $1)) }
        let others = Set(hosts.filter { $0.id != id }.map(\.name))
        return hosts.first { $0.id == id && !others.contains($0.name) }?.name ?? "node-\(id)"
    }

    /// - Returns: false if the cluster has no authorizer.
    func revoke(_ holder: Revocation.Holder, _ name: String) async throws(OperationError) -> Bool {
        let acl = Revocation(holder, name, at: SystemClock.milliseconds() / 1000).acl
        return try await withAuthorizer { () async throws(ClientError) in
            try await admin.createAcls([acl])
        } != nil
    }

    /// Returns nil if the cluster has no authorizer.
    private func withAuthorizer<Value: Sendable>(
        _ body: @escaping @Sendable () async throws(ClientError) -> Value
    ) async throws(OperationError) -> Value? {
        try await retrying("ACLs") { () async throws(ClientError) -> Value? in
            do throws(ClientError) { return try await body() } catch .refused(.securityDisabled, _)
            {
                return nil
            }
        }
    }
}
