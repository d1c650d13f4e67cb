package import MillraceAuth
internal import MillraceBase
package import MillraceProtocol

extension CreateAclsRequest: AdminRequest {
    package func refused(with code: ErrorCode) -> CreateAclsResponse { refused(Refusal(code)) }

    private func refused(_ refusal: Refusal) -> CreateAclsResponse {
        CreateAclsResponse.with {
            $0.results = Array(repeating: .refused(refusal), count: creations.count)
        }
    }

    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: CreateAclsResponse) {
        guard context.settings.hasAuthorizer else { return ([], refused(.noAuthorizer)) }
        if let refusal = Refusal.ifTooMany(creations.count, "ACLs")
            ?? AclFeature.refusal(in: context.image, voters: context.voters)
        {
            return ([], refused(refusal))
        }
        var acls = context.image.acls
        var records = [MetadataRecord]()
        var response = CreateAclsResponse()
        response.results = creations.map { creation in
            do throws(Refusal) {
                for acl in try requestedAcls(of: creation, in: context) where !acls.contains(acl) {
                    let id = Uuid.random(using: &random)
                    acls.insert(acl, id: id)
                    records.append(.security(.acl(id: id, acl)))
                }
                return CreateAclsResponse.Result()
            } catch {
                return .refused(error)
            }
        }
        return (records, response)
    }

    private func requestedAcls(of creation: Creation, in context: AdminContext) throws(Refusal)
        -> [Acl]
    {
        if let job = claimedJob { return try Self.acls(claiming: job, in: context) }

        let acl = try creation.validated()
        if let revocation = Revocation(acl), revocation.holder == .user,
            context.caller.principals.contains(Principal(user: revocation.name))
        {
            throw Refusal(
                .policyViolation,
                "\(acl.principal) cannot delete itself: log in as another administrator.")
        }
        return [acl]
    }

    /// The refusal while a registered broker cannot enforce ACLs, or nil.
    package func refusedForOldBrokers(in image: ClusterImage) -> CreateAclsResponse? {
        AclFeature.refusal(in: image, voters: []).map(refused)
    }

    /// Whether an enum has the value 0 (UNKNOWN), for which Kafka closes the connection.
    package var hasUnknownValue: Bool {
        creations.contains {
            [$0.resourceType, $0.resourcePatternType, $0.operation, $0.permissionType].contains(0)
        }
    }
}

extension CreateAclsRequest.Creation {
    /// Nil if an enum value is unknown or valid only in filters.
    package var acl: Acl? {
        Acl(
            codes: (resourceType, resourcePatternType, operation, permissionType),
            name: resourceName, principal: principal, host: host)
    }

    fileprivate func validated() throws(Refusal) -> Acl {
        guard let acl else {
            throw Refusal(
                .invalidRequest,
                "An ACL requires a specific resource type, pattern type, operation and permission "
                    + "type, but got \(resourceType), \(resourcePatternType), \(operation) and "
                    + "\(permissionType).")
        }
        guard acl.resource.type != .cluster || resourceName == Resource.cluster.name else {
            throw Refusal(
                .invalidRequest, "The only valid name for the CLUSTER resource is kafka-cluster")
        }
        guard !resourceName.isEmpty else {
            throw Refusal(.invalidRequest, "Invalid empty resource name")
        }
        guard Principal(principal) != nil else {
            throw Refusal(
                .invalidRequest,
                "Could not parse principal from `\(principal.prefix(200))`: use TYPE:NAME, such "
                    + "as User:alice")
        }
        return acl
    }
}

extension DeleteAclsRequest: AdminRequest {
    /// The limit for filters times ACLs, counting only filters that do not name one resource.
    private static let comparisonsMax = 5_000_000

    package func refused(with code: ErrorCode) -> DeleteAclsResponse { refused(Refusal(code)) }

    private func refused(_ refusal: Refusal) -> DeleteAclsResponse {
        DeleteAclsResponse.with {
            $0.filterResults = Array(repeating: .refused(refusal), count: filters.count)
        }
    }

    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: DeleteAclsResponse) {
        guard context.settings.hasAuthorizer else { return ([], refused(.noAuthorizer)) }
        let acls = context.image.acls
        if let refusal = Refusal.ifTooMany(filters.count, "filters") ?? refusal(scanning: acls) {
            return ([], refused(refusal))
        }
        var removed = Set<Uuid>()
        var matchCount = 0
        var response = DeleteAclsResponse()
        for filter in filters.map(\.filter) {
            guard let filter else {
                response.filterResults.append(.refused(.unknownFilterValue))
                continue
            }
            let matches = acls.matching(filter)
            matchCount += matches.count
            // A partial deletion would be easy to overlook in so large a response.
            if let refusal = Refusal.ifTooMany(matchCount, "matching ACLs") {
                return ([], refused(refusal))
            }
            removed.formUnion(matches.map(\.id))
            var result = DeleteAclsResponse.FilterResult.refused(.none, nil)
            result.matchingAcls = matches.map { .init($0.acl) }
            response.filterResults.append(result)
        }
        return (removed.sorted().map { .security(.acl(id: $0, nil)) }, response)
    }

    private func refusal(scanning acls: AclSet) -> Refusal? {
        let scans = filters.count { $0.filter?.namesOneResource == false }
        guard scans > 1, scans * acls.count > Self.comparisonsMax else { return nil }
        return Refusal(
            .invalidRequest,
            "\(scans) filters would each scan \(acls.count) ACLs: send fewer filters, or give "
                + "each a resource type, name and pattern type.")
    }

    /// Whether an enum has the value 0 (UNKNOWN), for which Kafka closes the connection.
    package var hasUnknownValue: Bool {
        filters.contains {
            [$0.resourceTypeFilter, $0.patternTypeFilter, $0.operation, $0.permissionType]
                .contains(0)
        }
    }
}

extension DeleteAclsRequest.Filter {
    fileprivate var filter: AclFilter? {
        AclFilter(
            codes: (resourceTypeFilter, patternTypeFilter, operation, permissionType),
            name: resourceNameFilter, principal: principalFilter, host: hostFilter)
    }
}

extension DeleteAclsResponse.FilterResult.MatchingAcl {
    package var acl: Acl? {
        Acl(
            codes: (resourceType, patternType, operation, permissionType),
            name: resourceName, principal: principal, host: host)
    }

    fileprivate init(_ acl: Acl) {
        self.init()
        errorMessage = nil
        principal = acl.principal
        host = acl.host
        resourceType = acl.resource.type.rawValue
        resourceName = acl.resource.name
        patternType = acl.pattern.rawValue
        operation = acl.operation.rawValue
        permissionType = acl.permission.rawValue
    }
}

extension DescribeAclsRequest {
    package func refused(with code: ErrorCode) -> DescribeAclsResponse { .refused(Refusal(code)) }

    package func response(from authorizer: Authorizer) -> DescribeAclsResponse {
        guard authorizer.policy.isEnabled else { return .refused(.noAuthorizer) }
        let filter = AclFilter(
            codes: (resourceTypeFilter, patternTypeFilter, operation, permissionType),
            name: resourceNameFilter, principal: principalFilter, host: hostFilter)
        guard let filter else { return .refused(.unknownFilterValue) }
        var resources: [DescribeAclsResponse.Resource] = []
        for (_, acl) in authorizer.acls.matching(filter) {
            var resource = DescribeAclsResponse.Resource()
            resource.resourceType = acl.resource.type.rawValue
            resource.resourceName = acl.resource.name
            resource.patternType = acl.pattern.rawValue
            if resources.last?.hasPattern(of: resource) != true { resources.append(resource) }
            var entry = DescribeAclsResponse.Resource.Acl()
            entry.principal = acl.principal
            entry.host = acl.host
            entry.operation = acl.operation.rawValue
            entry.permissionType = acl.permission.rawValue
            resources[resources.count - 1].acls.append(entry)
        }
        return DescribeAclsResponse.with { $0.resources = resources }
    }

    /// Whether an enum has the value 0 (UNKNOWN), for which Kafka closes the connection.
    package var hasUnknownValue: Bool {
        [resourceTypeFilter, patternTypeFilter, operation, permissionType].contains(0)
    }
}

extension DescribeAclsResponse.Resource {
    fileprivate func hasPattern(of other: Self) -> Bool {
        resourceType == other.resourceType && patternType == other.patternType
            && ExactName(resourceName) == ExactName(other.resourceName)
    }
}

extension Acl {
    /// Returns nil if an enum value is unknown or valid only in filters.
    init?(
        codes: (type: Int8, pattern: Int8, operation: Int8, permission: Int8),
        name: String, principal: String, host: String
    ) {
        guard let known = AclFilter(codes: codes, name: nil, principal: nil, host: nil),
            known.resourceType != .any, known.operation != .any, known.permission != .any,
            known.pattern == .literal || known.pattern == .prefixed
        else { return nil }
        self.init(
            known.permission, principal, known.operation, on: Resource(known.resourceType, name),
            pattern: known.pattern, host: host)
    }
}

extension AclFilter {
    /// Returns nil if an enum value is unknown.
    fileprivate init?(
        codes: (type: Int8, pattern: Int8, operation: Int8, permission: Int8),
        name: String?, principal: String?, host: String?
    ) {
        guard let type = ResourceType(rawValue: codes.type),
            let pattern = PatternType(rawValue: codes.pattern),
            let operation = AclOperation(rawValue: codes.operation),
            let permission = AclPermission(rawValue: codes.permission)
        else { return nil }
        self.init()
        resourceType = type
        resourceName = name
        self.pattern = pattern
        self.principal = principal
        self.host = host
        self.operation = operation
        self.permission = permission
    }

    fileprivate var namesOneResource: Bool {
        resourceName != nil && resourceType != .any && (pattern == .literal || pattern == .prefixed)
    }
}

extension Refusal {
    fileprivate static let noAuthorizer = Refusal(
        .securityDisabled,
        "No Authorizer is configured. Set authorizer.class.name on every broker and controller.")

    fileprivate static let unknownFilterValue = Refusal(
        .invalidRequest,
        "The filter has an unknown resource type, pattern type, operation or permission type.")
}
