internal import BrokerProtocol
internal import Metadata
internal import MillraceAuth
internal import MillraceProtocol

/// The APIs that change settings.
enum ConfigAPIs {
    static let all = [alterConfigs, incrementalAlterConfigs]

    static let alterConfigs = ControllerAPI(
        .alterConfigs, 0...2, servedTo: .clients,
        rule: ControllerRule<AlterConfigsRequest, AlterConfigsResponse>.custom { request, access in
            Screening(request, \.resources, \.responses) {
                denial(of: $0, access).map(result(for: $0))
            }
        },
        prepare: { request, preparation in
            var outcomes = preparation.outcomes(of: request)[...]
            return Screening(request, \.resources, \.responses) {
                outcomes.removeFirst().map(result(for: $0))
            }
        },
        decision: { request, _, _ in .alterConfigs(request) },
        errorCode: { $0.responses.firstError(\.errorCode) },
        changes: { $0.validateOnly ? [] : $1.responses.map(change) })

    static let incrementalAlterConfigs = ControllerAPI(
        .incrementalAlterConfigs, 0...1, servedTo: .clients,
        rule: ControllerRule<IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse>
            .custom { request, access in
                Screening(request, \.resources, \.responses) {
                    isMarkOfWriter($0, access) ? nil : denial(of: $0, access).map(result(for: $0))
                }
            },
        prepare: { request, preparation in
            var outcomes = preparation.outcomes(of: request)[...]
            return Screening(request, \.resources, \.responses) {
                outcomes.removeFirst().map(result(for: $0))
            }
        },
        decision: { request, _, _ in .incrementalAlterConfigs(request) },
        errorCode: { $0.responses.firstError(\.errorCode) },
        changes: { $0.validateOnly ? [] : $1.responses.map(change) })

    /// Write on a topic suffices to turn on `millrace.committed.only` where it is not set.
    private static func isMarkOfWriter(
        _ item: IncrementalAlterConfigsRequest.Resource, _ access: ControllerAccess
    ) -> Bool {
        let key = Controller.committedOnly
        guard ConfigResource.Kind(rawValue: item.resourceType) == .topic, item.configs.count == 1,
            let change = item.configs.first, change.name == key, change.value == "true",
            change.configOperation == 0
        else { return false }

        let stored = access.image.configs(of: ConfigResource(.topic, item.resourceName))[key]
        return stored ?? "true" == "true" && access.allows(.write, on: .topic(item.resourceName))
    }

    /// Needs AlterConfigs on the topic or group, or on the cluster for all other resources.
    private static func denial(
        of item: some ConfigItem, _ access: ControllerAccess
    ) -> ConfigChangePreparation.Outcome? {
        guard let resource = Resource(configType: item.resourceType, name: item.resourceName) else {
            if access.isUnrestricted { return nil }
            return .init(.invalidRequest, "Unknown resource type \(item.resourceType)")
        }
        if access.require(.alterConfigs, on: resource) { return nil }
        return .init(resource.type.denial, resource.type.denial.denialText)
    }

    private static func result<Result: ConfigResult>(
        for item: some ConfigItem
    ) -> (ConfigChangePreparation.Outcome) -> Result {
        { Result(for: item, $0.code, $0.text) }
    }

    private static func change(_ result: some ConfigResult) -> AuditedChange {
        let type =
            switch ConfigResource.Kind(rawValue: result.resourceType) {
            case .topic: "Topic"
            case .group: "Group"
            case .broker: "Broker"
            case .brokerLogger: "BrokerLogger"
            case .clientMetrics: "ClientMetrics"
            case nil: "Unknown"
            }
        let name = result.resourceName.isEmpty ? "<default>" : result.resourceName
        return AuditedChange("\(type):\(name)", result.errorCode)
    }
}
