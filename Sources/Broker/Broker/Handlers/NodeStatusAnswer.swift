internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol

/// Adds the `NodeStatus` to a DescribeConfigs response if the request asks for it.
enum NodeStatusAnswer {
    /// - Parameter request: Contains only the resources that the caller may describe.
    static func add(
        to response: inout DescribeConfigsResponse, for request: DescribeConfigsRequest,
        _ image: ClusterImage, _ shard: Shard
    ) {
        guard request.resources.count == 1, response.results.count == 1,
            request.resources[0].resourceType == ConfigResource.Kind.broker.rawValue,
            request.resources[0].configurationKeys == [NodeStatus.key],
            response.results[0].errorCode == 0
        else { return }
        let metrics = shard.metrics.registry
        var status = NodeStatus()
        for (id, controller) in image.controllers {
            status.incarnations[id.rawValue] = "\(controller.incarnationId)"
        }
        for (id, broker) in image.brokers { status.incarnations[id.rawValue] = "\(broker.epoch)" }
        let expiries = metrics.values(ofGauge: "millrace_net_certificate_expiry_timestamp_seconds")
        status.certificateExpiry = expiries.min().map { Int64($0) }
        let strays = metrics.values(ofGauge: "millrace_storage_stray_directories")
        status.strayDirectories = Int(strays.first ?? 0)
        response.results[0].configs += status.entries
        // `UncreatedTopic` in the client reads these.
        for failure in shard.creationFailures.current(in: image, at: shard.now.instant) {
            var entry = DescribeConfigsResponse.Result.Config()
            entry.name = "\(NodeStatus.key).uncreated.\(failure.topic)"
            (entry.value, entry.readOnly) = ("\(failure.remedy)\n\(failure.cause)", true)
            response.results[0].configs.append(entry)
        }
    }
}
