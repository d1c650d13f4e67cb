package import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// Whose settings are meant.
package enum ConfigResource: Hashable, Sendable {
    case topic(String)
    /// One broker's own, which it is asked for itself, or those of all brokers.
    case broker(NodeID?)
    case group(String)

    fileprivate var type: Int8 {
        switch self {
        case .topic: 2
        case .broker: 4
        case .group: 32
        }
    }

    /// As the protocol names it.
    fileprivate var name: String {
        switch self {
        case .topic(let name), .group(let name): name
        case .broker(let node): node.map { "\($0.rawValue)" } ?? ""
        }
    }

    fileprivate var target: RequestTarget {
        guard case .broker(let node?) = self else { return .any }
        return .node(node)
    }
}

/// Settings.
extension Admin {
    /// All settings, defaults too.
    package func describeConfigs(
        of resource: ConfigResource
    ) async throws(ClientError) -> [DescribeConfigsResponse.Result.Config] {
        let results = try await describeConfigs(of: [resource], keys: nil, from: resource.target)
        guard let result = results.first else {
            throw .malformed("the DescribeConfigs response omits the resource")
        }
        try Self.check(result.errorCode, result.errorMessage)
        return result.configs
    }

    /// Returns one result for each resource, without checking its error code.
    func describeConfigs(
        of resources: [ConfigResource], keys: [String]?, from target: RequestTarget
    ) async throws(ClientError) -> [DescribeConfigsResponse.Result] {
        var request = DescribeConfigsRequest()
        request.resources = resources.map { resource in
            var entry = DescribeConfigsRequest.Resource()
            entry.resourceType = resource.type
            entry.resourceName = resource.name
            entry.configurationKeys = keys
            return entry
        }
        let response: DescribeConfigsResponse = try await ask(request, .describeConfigs, of: target)
        return response.results
    }

    /// Sets settings of one resource; nil puts one back to its default.
    package func alterConfigs(
        of resource: ConfigResource, _ changes: [(key: String, value: String?)],
        validateOnly: Bool = false, throughAnyBroker: Bool = false
    ) async throws(ClientError) {
        var entry = IncrementalAlterConfigsRequest.Resource()
        entry.resourceType = resource.type
        entry.resourceName = resource.name
        entry.configs = changes.map { change in
            var config = IncrementalAlterConfigsRequest.Resource.Config()
            config.name = change.key
            config.value = change.value
            // 0: set, 1: delete.
            config.configOperation = change.value == nil ? 1 : 0
            return config
        }
        var request = IncrementalAlterConfigsRequest()
        request.resources = [entry]
        request.validateOnly = validateOnly
        let answer = try await ask(
            request, .incrementalAlterConfigs, as: IncrementalAlterConfigsResponse.self,
            of: throughAnyBroker ? .any : resource.target)
        for result in answer.responses { try Self.check(result.errorCode, result.errorMessage) }
    }
}
