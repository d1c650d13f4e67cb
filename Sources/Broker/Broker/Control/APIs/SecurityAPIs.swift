internal import Metadata
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol

/// The APIs that change ACLs, SCRAM credentials, quotas and delegation tokens.
enum SecurityAPIs {
    static let all = [
        createAcls, deleteAcls, alterUserScramCredentials, alterClientQuotas, createDelegationToken,
        renewDelegationToken, expireDelegationToken,
    ]

    static let createAcls = ControllerAPI(
        .createAcls, 1...3, servedTo: .clients,
        rule: ControllerRule<CreateAclsRequest, CreateAclsResponse>.custom { request, access in
            let isAllowed =
                request.claimedJob.map { access.require(.write, on: JobOwnership.changes(of: $0)) }
                ?? access.require(.alter, on: .cluster)
            guard isAllowed else {
                return .answer(request.refused(with: .clusterAuthorizationFailed))
            }
            // An active controller of version 0.1.0 could not name the nodes to upgrade.
            return request.refusedForOldBrokers(in: access.image).map { .answer($0) }
                ?? .forward(request)
        },
        validate: { request throws(CodecError) in
            if request.hasUnknownValue { throw .unknownEnumValue }
        },
        decision: { .admin($0, by: $2) },
        errorCode: { $0.results.firstError(\.errorCode) },
        changes: { request, response in
            // Most claims are refused, because the submitter already has the name.
            if let job = request.claimedJob {
                let granted = response.results.filter { $0.errorCode == 0 }
                return granted.map { AuditedChange("Job:\(job)", $0.errorCode) }
            }
            return zip(request.creations, response.results).map {
                AuditedChange(name(of: $0.acl), $1.errorCode, mistake: $0.acl?.mistake)
            }
        })

    static let deleteAcls = ControllerAPI(
        .deleteAcls, 1...3, servedTo: .clients,
        rule: ControllerRule<DeleteAclsRequest, DeleteAclsResponse>.cluster(.alter),
        validate: { request throws(CodecError) in
            if request.hasUnknownValue { throw .unknownEnumValue }
        },
        decision: { .admin($0, by: $2) },
        errorCode: { $0.filterResults.firstError(\.errorCode) },
        changes: { _, response in
            response.filterResults.flatMap { result in
                result.errorCode == 0
                    ? result.matchingAcls.map { AuditedChange(name(of: $0.acl), $0.errorCode) }
                    : [AuditedChange(name(of: nil), result.errorCode)]
            }
        })

    static let alterUserScramCredentials = ControllerAPI(
        .alterUserScramCredentials, 0...0, servedTo: .clients,
        rule: ControllerRule<AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse>
            .cluster(.alter),
        decision: { .admin($0, by: $2) },
        errorCode: { $0.results.firstError(\.errorCode) },
        changes: { _, response in
            response.results.map { AuditedChange("User:\($0.user)", $0.errorCode) }
        }
    )

    static let alterClientQuotas = ControllerAPI(
        .alterClientQuotas, 0...1, servedTo: .clients,
        rule: ControllerRule<AlterClientQuotasRequest, AlterClientQuotasResponse>
            .cluster(.alterConfigs),
        decision: { .admin($0, by: $2) },
        errorCode: { $0.entries.firstError(\.errorCode) },
        changes: { request, response in
            guard !request.validateOnly else { return [] }
            return zip(request.entries, response.entries).map { entry, result in
                let entity = QuotaEntity(components: entry.components)
                return AuditedChange(
                    "Quota:\(entity?.description ?? "invalid")", result.errorCode,
                    mistake: entry.ops.allSatisfy(\.remove) ? nil : entity?.mistake)
            }
        })

    /// A token for another owner requires CreateTokens on that user (KIP-373).
    static let createDelegationToken = ControllerAPI(
        .createDelegationToken, 1...3, servedTo: .clients,
        rule: ControllerRule<CreateDelegationTokenRequest, CreateDelegationTokenResponse>.custom {
            request, access in
            guard access.caller.mayUseTokenRequests else {
                return .answer(request.refused(with: .delegationTokenRequestNotAllowed))
            }
            if let owner = request.owner, owner != access.caller.principal,
                !access.require(.createTokens, on: Resource(.user, owner.description))
            {
                return .answer(request.refused(with: .delegationTokenAuthorizationFailed))
            }
            let version = access.version
            return .forward(request, merge: { $0.limited(to: version) })
        },
        decision: { .admin($0, by: $2) },
        errorCode: { $0.errorCode },
        changes: { _, response in
            let owner = "\(response.principalType):\(response.principalName)"
            let token = response.errorCode == 0 ? ":\(response.tokenId),owner=\(owner)" : ""
            return [AuditedChange("DelegationToken" + token, response.errorCode)]
        })

    static let renewDelegationToken = ControllerAPI(
        .renewDelegationToken, 1...2, servedTo: .clients,
        rule: tokenRule(RenewDelegationTokenRequest.self), decision: { .admin($0, by: $2) },
        errorCode: { $0.errorCode }, changes: { [AuditedChange("DelegationToken", $1.errorCode)] })

    static let expireDelegationToken = ControllerAPI(
        .expireDelegationToken, 1...2, servedTo: .clients,
        rule: tokenRule(ExpireDelegationTokenRequest.self), decision: { .admin($0, by: $2) },
        errorCode: { $0.errorCode }, changes: { [AuditedChange("DelegationToken", $1.errorCode)] })

    /// No ACL applies. The decision admits those who manage the token, and super users.
    private static func tokenRule<Q: AdminRequest>(_: Q.Type) -> ControllerRule<Q, Q.Response> {
        .custom { request, access in
            access.caller.mayUseTokenRequests
                ? .forward(request)
                : .answer(request.refused(with: .delegationTokenRequestNotAllowed))
        }
    }

    /// An ACL in the audit trail, such as `Acl:allow,User:app,Read,Topic:orders,literal,host=*`.
    private static func name(of acl: Acl?) -> String {
        guard let acl else { return "Acl" }
        return "Acl:\(acl.permission),\(acl.principal),\(acl.operation.name),\(acl.resource),"
            + "\(acl.pattern),host=\(acl.host)"
    }
}
