internal import BrokerProtocol
package import MillraceAuth
package import MillraceBase
internal import MillraceProtocol

/// A metadata record that changes an ACL, a SCRAM credential, a quota or a delegation token.
/// A nil value removes the entry.
package enum SecurityRecord: Equatable, Sendable, CustomStringConvertible {
    case acl(id: Uuid, Acl?)
    case credential(user: String, ScramHash, ScramCredential?)
    case quota(QuotaEntity, QuotaKey, Double?)
    case token(DelegationToken)
    case removeToken(id: String)

    /// Reads a record's body. Returns nil for other record types, and for values that this version
    /// does not know, such as a new ACL operation.
    static func read(
        type: Int16, version: Int16, from reader: inout ByteReader
    ) throws(CodecError) -> SecurityRecord? {
        switch type {
        case 10: return try DelegationTokenRecord(from: &reader, version: version).typed
        case 11: return try UserScramCredentialRecord(from: &reader, version: version).typed
        case 14: return try ClientQuotaRecord(from: &reader, version: version).typed
        case 18: return try AccessControlEntryRecord(from: &reader, version: version).typed
        case 19:
            let record = try RemoveAccessControlEntryRecord(from: &reader, version: version)
            return .acl(id: record.id, nil)
        case 22:
            let record = try RemoveUserScramCredentialRecord(from: &reader, version: version)
            return ScramHash(rawValue: record.mechanism).map {
                .credential(user: record.name, $0, nil)
            }
        case 26:
            let record = try RemoveDelegationTokenRecord(from: &reader, version: version)
            return .removeToken(id: record.tokenId)
        default: return nil
        }
    }

    /// The record in Kafka's format.
    var message: any Message {
        switch self {
        case .acl(let id, let acl?): return AccessControlEntryRecord(id, acl)
        case .acl(let id, nil):
            return RemoveAccessControlEntryRecord.with { $0.id = id }
        case .credential(let user, let hash, let credential?):
            return UserScramCredentialRecord(user, hash, credential)
        case .credential(let user, let hash, nil):
            var record = RemoveUserScramCredentialRecord()
            record.name = user
            record.mechanism = hash.rawValue
            return record
        case .quota(let entity, let key, let value): return ClientQuotaRecord(entity, key, value)
        case .token(let token): return DelegationTokenRecord(token)
        case .removeToken(let id):
            return RemoveDelegationTokenRecord.with { $0.tokenId = id }
        }
    }

    /// Omits salts and keys.
    package var description: String {
        switch self {
        case .acl(let id, let acl): "ACL \(id): \(acl.map { "\($0)" } ?? "removed")"
        case .credential(let user, let hash, let credential):
            "\(hash.mechanism.rawValue) credential of \(user): "
                + (credential.map { "\($0.iterations) iterations" } ?? "removed")
        case .quota(let entity, let key, let value):
            "\(key.rawValue) of \(entity): \(value.map { "\($0)" } ?? "removed")"
        case .token(let token): "token \(token.id) of \(token.owner): expires at \(token.expiresAt)"
        case .removeToken(let id): "token \(id): removed"
        }
    }
}

extension AccessControlEntryRecord {
    fileprivate init(_ id: Uuid, _ acl: Acl) {
        self.init()
        self.id = id
        principal = acl.principal
        host = acl.host
        resourceType = acl.resource.type.rawValue
        resourceName = acl.resource.name
        patternType = acl.pattern.rawValue
        operation = acl.operation.rawValue
        permissionType = acl.permission.rawValue
    }

    fileprivate var typed: SecurityRecord? {
        Acl(
            codes: (resourceType, patternType, operation, permissionType),
            name: resourceName, principal: principal, host: host
        ).map { .acl(id: id, $0) }
    }
}

extension UserScramCredentialRecord {
    fileprivate init(_ user: String, _ hash: ScramHash, _ credential: ScramCredential) {
        self.init()
        name = user
        mechanism = hash.rawValue
        iterations = credential.iterations
        salt = credential.salt
        storedKey = credential.storedKey
        serverKey = credential.serverKey
    }

    fileprivate var typed: SecurityRecord? {
        let credential = ScramCredential(
            salt: salt, storedKey: storedKey, serverKey: serverKey, iterations: iterations)
        return ScramHash(rawValue: mechanism).map { .credential(user: name, $0, credential) }
    }
}

extension ClientQuotaRecord {
    fileprivate init(_ entity: QuotaEntity, _ key: QuotaKey, _ value: Double?) {
        self.init()
        self.entity = entity.components.sorted { $0.type < $1.type }.map { type, name in
            var component = Entity()
            component.entityType = type
            component.entityName = name
            return component
        }
        self.key = key.rawValue
        remove = value == nil
        self.value = value ?? 0
    }

    fileprivate var typed: SecurityRecord? {
        guard let entity = QuotaEntity(components: entity.map { ($0.entityType, $0.entityName) }),
            let key = QuotaKey(rawValue: key)
        else { return nil }
        return .quota(entity, key, remove ? nil : value)
    }
}

extension DelegationTokenRecord {
    fileprivate init(_ token: DelegationToken) {
        self.init()
        tokenId = token.id
        owner = "\(token.owner)"
        requester = "\(token.requester)"
        renewers = token.renewers.map(\.description)
        issueTimestamp = token.issuedAt
        maxTimestamp = token.maxExpiry
        expirationTimestamp = token.expiresAt
    }

    fileprivate var typed: SecurityRecord? {
        let principals = renewers.compactMap { Principal($0) }
        guard let owner = Principal(owner), let requester = Principal(requester),
            principals.count == renewers.count
        else { return nil }
        return .token(
            DelegationToken(
                id: tokenId, owner: owner, requester: requester, renewers: principals,
                issuedAt: issueTimestamp, expiresAt: expirationTimestamp, maxExpiry: maxTimestamp))
    }
}
