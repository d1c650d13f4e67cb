internal import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

extension Admin {
    /// Returns a broker's status, or nil if its release does not report one.
    package func status(ofBroker id: Int32) async throws(ClientError) -> NodeStatus? {
        var resource = DescribeConfigsRequest.Resource()
        (resource.resourceType, resource.resourceName) = (4, "\(id)")
        resource.configurationKeys = [NodeStatus.key]
        var request = DescribeConfigsRequest()
        request.resources = [resource]
        let response: DescribeConfigsResponse = try await ask(
            request, .describeConfigs, of: .node(NodeID(id)))
        for result in response.results { try Self.check(result.errorCode, result.errorMessage) }
        return NodeStatus(entries: response.results.flatMap(\.configs))
    }
}
