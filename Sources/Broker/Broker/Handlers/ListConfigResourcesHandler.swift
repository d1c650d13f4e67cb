internal import Metadata
internal import MillraceBase
internal import MillraceProtocol

/// Lists the resources that DescribeConfigs can describe (KIP-1142).
enum ListConfigResourcesHandler {
    static func answer(
        _ request: ListConfigResourcesRequest, _ context: RequestContext, _ view: MetadataView
    ) -> ListConfigResourcesResponse {
        let requested = Set(request.resourceTypes)
        guard requested.allSatisfy({ ConfigResource.Kind(rawValue: $0) != nil }) else {
            return .with { $0.errorCode = ErrorCode.unsupportedVersion.rawValue }
        }
        // Version 0 is ListClientMetricsResources.
        let supported = context.version == 0 ? [.clientMetrics] : ConfigResource.Kind.allCases
        var response = ListConfigResourcesResponse()
        for kind in supported where requested.isEmpty || requested.contains(kind.rawValue) {
            for name in names(of: kind, view, listener: context.connection.listener) {
                response.configResources.append(
                    .with { ($0.resourceName, $0.resourceType) = (name, kind.rawValue) })
            }
        }
        return response
    }

    private static func names(
        of kind: ConfigResource.Kind, _ view: MetadataView, listener: String
    ) -> [String] {
        switch kind {
        case .topic: view.image.topicIDs.map(\.key)
        case .broker, .brokerLogger:
            view.seen(through: listener).brokers().map { String($0.id.rawValue) }
        case .group, .clientMetrics:
            view.image.configs.compactMap { $0.key.kind == kind ? $0.key.name : nil }
        }
    }
}
