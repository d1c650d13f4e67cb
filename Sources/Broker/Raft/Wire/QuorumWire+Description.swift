internal import MillraceBase
package import MillraceProtocol

extension QuorumWire {
    /// - Parameter description: of the quorum (`QuorumNode.description`); nil on a node that does
    ///   not lead.
    package static func response(
        to request: DescribeQuorumRequest, _ description: QuorumDescription?
    ) -> DescribeQuorumResponse {
        var response = DescribeQuorumResponse()
        response.errorMessage = nil
        // As in Kafka, the log's partition is told of where nothing else is asked for.
        let isThere =
            request.topics.count == 1 && request.topics[0].topicName == Self.topic
            && request.topics[0].partitions.map(\.partitionIndex) == [0]
        response.topics = request.topics.map { asked in
            var topic = DescribeQuorumResponse.Topic()
            topic.topicName = asked.topicName
            topic.partitions = asked.partitions.map {
                var partition = partition(description, isThere: isThere)
                partition.partitionIndex = $0.partitionIndex
                return partition
            }
            return topic
        }
        guard isThere else { return response }
        response.nodes = (description?.endpoints ?? []).map { voter in
            var node = DescribeQuorumResponse.Node()
            node.nodeId = voter.key.id.rawValue
            node.listeners = voter.endpoints.map {
                var listener = DescribeQuorumResponse.Node.Listener()
                (listener.name, listener.host, listener.port) = ($0.name, $0.host, $0.port)
                return listener
            }
            return node
        }
        return response
    }

    private static func partition(
        _ description: QuorumDescription?, isThere: Bool
    ) -> DescribeQuorumResponse.Topic.Partition {
        var partition = DescribeQuorumResponse.Topic.Partition()
        partition.errorMessage = nil
        guard isThere, let description else {
            let code = isThere ? ErrorCode.notLeaderOrFollower : .unknownTopicOrPartition
            partition.errorCode = code.rawValue
            return partition
        }
        partition.leaderId = description.leader.rawValue
        partition.leaderEpoch = description.epoch.rawValue
        partition.highWatermark = description.highWatermark.rawValue
        partition.currentVoters = description.voters.map {
            var voter = DescribeQuorumResponse.Topic.Partition.CurrentVoter()
            (voter.replicaId, voter.replicaDirectoryId) = ($0.key.id.rawValue, $0.key.directory)
            voter.logEndOffset = $0.end.rawValue
            voter.lastFetchTimestamp = $0.lastFetch.rawValue
            voter.lastCaughtUpTimestamp = $0.lastCaughtUp.rawValue
            return voter
        }
        partition.observers = description.observers.map {
            var observer = DescribeQuorumResponse.Topic.Partition.Observer()
            observer.replicaId = $0.key.id.rawValue
            observer.replicaDirectoryId = $0.key.directory
            observer.logEndOffset = $0.end.rawValue
            observer.lastFetchTimestamp = $0.lastFetch.rawValue
            observer.lastCaughtUpTimestamp = $0.lastCaughtUp.rawValue
            return observer
        }
        return partition
    }
}
