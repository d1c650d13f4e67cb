internal import BrokerProtocol
internal import MillraceAuth
internal import MillraceProtocol

// Authorization rules of the APIs for partitions, configuration and the cluster.

extension AccessRule<ListOffsetsRequest> {
    static let listOffsets = partial(
        .describe, \.topics, resource: { topic, _ in .topic(topic.name) },
        refusal: { (response: inout ListOffsetsResponse, topic, code) in
            response.topics.append(
                .with {
                    $0.name = topic.name
                    $0.partitions = topic.partitions.map { partition in
                        .with {
                            $0.partitionIndex = partition.partitionIndex
                            $0.errorCode = code.rawValue
                        }
                    }
                })
        })
}

extension AccessRule<OffsetForLeaderEpochRequest> {
    /// Followers have ClusterAction; consumers need Describe on each topic.
    static let offsetForLeaderEpoch = partial(
        .describe, \.topics, resource: { topic, _ in .topic(topic.topic) },
        refusal: { (response: inout OffsetForLeaderEpochResponse, topic, code) in
            response.topics.append(
                .with {
                    $0.topic = topic.topic
                    $0.partitions = topic.partitions.map { partition in
                        .with {
                            ($0.partition, $0.errorCode) = (partition.partition, code.rawValue)
                        }
                    }
                })
        }
    ).unlessCluster(allows: .clusterAction)
}

extension AccessRule<DeleteRecordsRequest> {
    static let deleteRecords = partial(
        .delete, \.topics, resource: { topic, _ in .topic(topic.name) },
        refusal: { (response: inout DeleteRecordsResponse, topic, code) in
            response.topics.append(
                .with {
                    $0.name = topic.name
                    $0.partitions = topic.partitions.map { partition in
                        .with {
                            $0.partitionIndex = partition.partitionIndex
                            ($0.lowWatermark, $0.errorCode) = (-1, code.rawValue)
                        }
                    }
                })
        })
}

extension AccessRule<DescribeProducersRequest> {
    static let describeProducers = partial(
        .read, \.topics, resource: { topic, _ in .topic(topic.name) },
        refusal: { (response: inout DescribeProducersResponse, topic, code) in
            response.topics.append(
                .with {
                    $0.name = topic.name
                    $0.partitions = topic.partitionIndexes.map { index in
                        .with {
                            $0.partitionIndex = index
                            ($0.errorCode, $0.errorMessage) = (code.rawValue, code.denialText)
                        }
                    }
                })
        })
}

extension AccessRule<DescribeLogDirsRequest> {
    static let describeLogDirs = whole(
        .describe, on: { _ in .cluster },
        refusal: { _, code, _ in DescribeLogDirsResponse.with { $0.errorCode = code.rawValue } })
}

extension AccessRule<DescribeConfigsRequest> {
    static let describeConfigs = partial(
        .describeConfigs, \.resources,
        resource: { item, _ in Resource(configType: item.resourceType, name: item.resourceName) },
        refusal: { (response: inout DescribeConfigsResponse, resource, code) in
            response.results.append(
                .with {
                    $0.resourceType = resource.resourceType
                    $0.resourceName = resource.resourceName
                    ($0.errorCode, $0.errorMessage) = (code.rawValue, code.denialText)
                })
        })
}

extension AccessRule<ListConfigResourcesRequest> {
    static let listConfigResources = whole(
        .describeConfigs, on: { _ in .cluster },
        refusal: { _, code, _ in ListConfigResourcesResponse.with { $0.errorCode = code.rawValue } }
    )
}

extension AccessRule<FindCoordinatorRequest> {
    static let findCoordinator = Self { request, check in
        let keyType = request.keyType
        func denial(of key: String) -> ErrorCode? {
            switch keyType {
            case 0: check.denial(.describe, .group(key))
            case 1: check.denial(.describe, .transactionalID(key))
            case 2: check.denial(.clusterAction, .cluster)
            default: nil  // The handler rejects the key type.
            }
        }
        guard check.context.version >= 4 else {
            guard let code = denial(of: request.key) else { return .serve }
            let response = FindCoordinatorResponse.with {
                ($0.errorCode, $0.errorMessage) = (code.rawValue, code.denialText)
                ($0.nodeId, $0.port) = (-1, -1)
            }
            return .refuse(response, code)
        }
        let denied = check.removeDenied(from: &request.coordinatorKeys, denial(of:))
        return .amending { (response: inout FindCoordinatorResponse) in
            response.coordinators += denied.map { key, code in
                .with {
                    ($0.key, $0.nodeId, $0.port) = (key, -1, -1)
                    ($0.errorCode, $0.errorMessage) = (code.rawValue, "")
                }
            }
        }
    }
}
