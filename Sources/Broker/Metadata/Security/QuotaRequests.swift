internal import MillraceAuth
internal import MillraceBase
package import MillraceProtocol

extension AlterClientQuotasRequest: AdminRequest {
    package func refused(with code: ErrorCode) -> AlterClientQuotasResponse {
        refused(Refusal(code))
    }

    private func refused(_ refusal: Refusal) -> AlterClientQuotasResponse {
        var response = AlterClientQuotasResponse()
        response.entries = entries.map { $0.result(refusal) }
        return response
    }

    package func decide(
        in context: AdminContext, using random: inout some RandomNumberGenerator
    ) -> (records: [MetadataRecord], response: AlterClientQuotasResponse) {
        if let refusal = Refusal.ifTooMany(entries.count, "entities") {
            return ([], refused(refusal))
        }
        let entities = entries.compactMap { QuotaEntity(components: $0.components) }
        let counts = Dictionary(entities.map { ($0, 1) }, uniquingKeysWith: +)
        var records: [MetadataRecord] = []
        var response = AlterClientQuotasResponse()
        response.entries = entries.map { entry in
            do throws(Refusal) {
                let entity = try entry.validatedEntity()
                guard counts[entity] == 1 else {
                    throw .invalid("Ignoring duplicate entity \(entity.description.prefix(200))")
                }
                records += try entry.records(for: entity, in: context.image)
                return entry.result(Refusal(.none))
            } catch {
                return entry.result(error)
            }
        }
        return (validateOnly ? [] : records, response)
    }
}

extension AlterClientQuotasRequest.Entry {
    package var components: [(type: String, name: String?)] {
        entity.map { ($0.entityType, $0.entityName) }
    }

    fileprivate func result(_ outcome: Refusal) -> AlterClientQuotasResponse.Entry {
        var result = AlterClientQuotasResponse.Entry()
        result.errorCode = outcome.code.rawValue
        result.errorMessage = outcome.text
        result.entity = components.map { type, name in
            var component = AlterClientQuotasResponse.Entry.Entity()
            component.entityType = type
            component.entityName = name
            return component
        }
        return result
    }

    fileprivate func validatedEntity() throws(Refusal) -> QuotaEntity {
        guard !components.isEmpty else { throw .invalid("Invalid empty client quota entity") }
        for (type, name) in components {
            guard QuotaEntity.types.contains(type) else {
                throw .invalid("Unhandled client quota entity type: \(type.prefix(200))")
            }
            guard name != "" else { throw .invalid("Empty \(type) not supported") }
        }
        guard let entity = QuotaEntity(components: components) else {
            throw .invalid("Invalid client quota entity: an entity type appears more than once")
        }
        guard entity.ip == .absent || components.count == 1 else {
            throw .invalid(
                "Invalid quota entity combination, IP entity should not be combined with User or "
                    + "ClientId")
        }
        if case .named(let address) = entity.ip, IPAddress.bytes(of: address) == nil {
            throw .invalid(
                "\(address.prefix(200)) is not a valid IP address; host names are not supported")
        }
        return entity
    }

    /// All changes of an entity apply, or none.
    fileprivate func records(
        for entity: QuotaEntity, in image: ClusterImage
    ) throws(Refusal) -> [MetadataRecord] {
        var records = [MetadataRecord]()
        var seen = Set<String>()
        for op in ops {
            guard seen.insert(op.key).inserted else {
                throw .invalid("Duplicate quota key \(op.key.prefix(200))")
            }
            let keys = QuotaKey.allCases.filter {
                ($0 == .connectionCreationRate) == (entity.ip != .absent)
            }
            guard let key = keys.first(where: { $0.rawValue == op.key }) else {
                // As in Kafka, removing a key that cannot be set succeeds.
                if op.remove { continue }
                throw .invalid(
                    "Invalid configuration key \(op.key.prefix(200)); this entity accepts "
                        + keys.map(\.rawValue).joined(separator: ", "))
            }
            if !op.remove { try key.validate(op.value) }
            let value = op.remove ? nil : op.value
            if value != image.quotas[entity]?[key] {
                records.append(.security(.quota(entity, key, value)))
            }
        }
        return records
    }
}

extension QuotaEntity {
    fileprivate static let types = [userType, clientIDType, ipType]
}

extension QuotaKey {
    fileprivate func validate(_ value: Double) throws(Refusal) {
        guard value > 0, value.isFinite else {
            throw .invalid("Quota \(rawValue) must be a finite number greater than 0")
        }
        guard self != .requestPercentage, self != .controllerMutationRate else { return }
        let limit = self == .connectionCreationRate ? Int64(Int32.max) : Int64.max
        guard value <= Double(limit), value.rounded() >= 1, abs(value.rounded() - value) <= 1e-6
        else { throw .invalid("\(rawValue) must be a whole number from 1 to \(limit)") }
    }
}

extension DescribeClientQuotasRequest {
    package typealias Response = DescribeClientQuotasResponse

    package func refused(with code: ErrorCode) -> Response {
        .refused(code, nil) { $0.entries = nil }
    }

    package func response(from image: ClusterImage) -> Response {
        do throws(Refusal) { try validate() } catch { return .refused(error) { $0.entries = nil } }
        let wanted = components.map { component in
            let exact = QuotaEntity(components: [(component.entityType, component.match)])
            return (component, name: exact?.components.first?.name.map { ExactName($0) })
        }
        var response = Response()
        response.entries = image.quotas.compactMap { entity, values in
            let present = entity.components
            let matches = wanted.allSatisfy { component, name in
                present.contains {
                    $0.type == component.entityType
                        && (component.matchType == Self.any
                            || $0.name.map(ExactName.init(_:)) == name)
                }
            }
            guard matches, !strict || present.count == wanted.count else { return nil }
            return Response.Entry(entity, values)
        }
        return response
    }

    /// The match types are 0 for a name, 1 for the default and 2 for both.
    private static let exact: Int8 = 0
    private static let any: Int8 = 2

    private func validate() throws(Refusal) {
        var seen: Set<String> = []
        for component in components {
            let type = component.entityType
            guard !type.isEmpty else { throw .invalid("Invalid empty entity type.") }
            guard QuotaEntity.types.contains(type) else {
                throw Refusal(.unsupportedVersion, "Unsupported entity type \(type.prefix(200))")
            }
            guard seen.insert(type).inserted else {
                throw .invalid("Entity type \(type) cannot appear more than once in the filter.")
            }
            guard (Self.exact...Self.any).contains(component.matchType) else {
                throw .invalid("Unknown match type \(component.matchType)")
            }
            guard (component.matchType == Self.exact) == (component.match != nil) else {
                throw .invalid("A match string is required for an exact match, and only then.")
            }
        }
        guard !seen.contains(QuotaEntity.ipType) || seen.count == 1 else {
            throw .invalid(
                "Invalid entity filter component combination. IP filter component should not be "
                    + "used with user or clientId filter component.")
        }
    }
}

extension DescribeClientQuotasResponse.Entry {
    fileprivate init(_ entity: QuotaEntity, _ values: PersistentMap<QuotaKey, Double>) {
        self.init()
        self.entity = entity.components.map { type, name in
            var component = Entity()
            component.entityType = type
            component.entityName = name
            return component
        }
        self.values = values.map { key, number in
            var value = Value()
            value.key = key.rawValue
            value.value = number
            return value
        }
    }
}
