internal import Metadata
internal import MillraceBase
internal import MillraceProtocol

/// Answers DescribeCluster on broker and controller listeners.
struct ClusterAnswer {
    /// The kind of listener that a client expects (KIP-919).
    enum EndpointType: Int8 {
        case broker = 1
        case controller = 2

        fileprivate var name: String { self == .broker ? "BROKER" : "CONTROLLER" }
    }

    /// The kind of listener that received the request.
    var endpoint: EndpointType
    var clusterID: String
    var controllerID: NodeID
    /// The brokers or the controllers, with their addresses on that listener.
    var nodes: [SeenBroker]

    func response(
        to request: DescribeClusterRequest, version: Int16, permissions: Permissions
    ) -> DescribeClusterResponse {
        guard let expected = EndpointType(rawValue: request.endpointType) else {
            return .refused(
                .unsupportedEndpointType, "Unsupported endpoint type \(request.endpointType)")
        }
        guard expected == endpoint else {
            // Version 0 predates the error code.
            return .refused(
                version == 0 ? .invalidRequest : .mismatchedEndpointType,
                "The request was sent to an endpoint of type \(endpoint.name), but we wanted an "
                    + "endpoint of type \(expected.name)")
        }
        var response = DescribeClusterResponse()
        response.endpointType = endpoint.rawValue
        response.clusterId = clusterID
        response.controllerId = controllerID.rawValue
        if request.includeClusterAuthorizedOperations {
            response.clusterAuthorizedOperations = permissions.clusterOperations
        }
        response.brokers = nodes.filter { !$0.isFenced || request.includeFencedBrokers }.map {
            var shown = DescribeClusterResponse.Broker()
            shown.brokerId = $0.id.rawValue
            shown.host = $0.host
            shown.port = $0.port
            shown.rack = $0.rack
            shown.isFenced = $0.isFenced
            return shown
        }
        return response
    }
}
