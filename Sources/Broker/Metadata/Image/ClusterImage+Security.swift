package import MillraceAuth
internal import MillraceBase

extension ClusterImage {
    package func scramCredential(of user: String, _ hash: ScramHash) -> ScramCredential? {
        credentials[ExactName(user)]?[hash]
    }

    /// Whether the user has a stored password.
    package func hasUser(_ name: String) -> Bool { credentials[ExactName(name)] != nil }

    /// The result may have expired: the controller removes expired tokens only periodically.
    package func token(id: String) -> DelegationToken? { tokens[ExactName(id)] }

    mutating func replay(_ record: SecurityRecord, _ delta: inout ClusterDelta) {
        switch record {
        case .acl(let id, let acl):
            if let acl { acls.insert(acl, id: id) } else { acls.remove(id: id) }
            opaque[.acl(id)] = nil
            delta.hasAclChange = true
        case .credential(let user, let hash, let credential):
            let name = ExactName(user)
            credentials.modify(name, default: [:]) { $0[hash] = credential }
            if credentials[name]?.isEmpty == true { credentials[name] = nil }
            delta.hasCredentialChange = true
        case .quota(let entity, let key, let value):
            quotas.modify(entity, default: [:]) { $0[key] = value }
            if quotas[entity]?.isEmpty == true { quotas[entity] = nil }
            delta.hasQuotaChange = true
        case .token(let token):
            tokens[ExactName(token.id)] = token
            delta.hasTokenChange = true
        case .removeToken(let id):
            tokens[ExactName(id)] = nil
            opaque[.token(id)] = nil
            delta.hasTokenChange = true
        }
    }

    func forEachSecurityRecord<E: Error>(_ body: (MetadataRecord) throws(E) -> Void) throws(E) {
        for (id, acl) in acls.byID { try body(.security(.acl(id: id, acl))) }
        for (user, byHash) in credentials {
            for hash in ScramHash.allCases {
                guard let credential = byHash[hash] else { continue }
                try body(.security(.credential(user: user.text, hash, credential)))
            }
        }
        for (entity, values) in quotas {
            for (key, value) in values { try body(.security(.quota(entity, key, value))) }
        }
        for (_, token) in tokens { try body(.security(.token(token))) }
    }
}
