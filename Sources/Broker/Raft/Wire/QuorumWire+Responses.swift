internal import BrokerProtocol
internal import MillraceBase
package import MillraceProtocol

/// Writes answers to peers.
extension QuorumWire {
    /// What an answer carries beside the machine's decision.
    package struct Attachment: Sendable {
        /// Where the leader that the answer names listens.
        package var leader: Endpoint?
        /// The batches from the asked offset to that of `.records`, or the part of the snapshot.
        package var records: RecordData?
        /// The whole snapshot's, in bytes.
        package var snapshotSize: Int64

        package init(
            leader: Endpoint? = nil, records: RecordData? = nil, snapshotSize: Int64 = 0
        ) {
            (self.leader, self.records, self.snapshotSize) = (leader, records, snapshotSize)
        }
    }

    package static func response(
        to question: Question, _ answer: Answer, _ attachment: Attachment = Attachment()
    ) -> any Message {
        let code = code(of: answer, to: question).rawValue
        let (leader, epoch) = (answer.leader.rawValue, answer.epoch.rawValue)
        let endpoint = answer.leader == .none ? nil : attachment.leader
        switch question {
        case .vote:
            var partition = VoteResponse.Topic.Partition()
            (partition.errorCode, partition.leaderId, partition.leaderEpoch) = (code, leader, epoch)
            partition.voteGranted = answer.outcome == .granted
            var response = VoteResponse()
            response.topics = [VoteResponse.Topic()]
            (response.topics[0].topicName, response.topics[0].partitions) = (topic, [partition])
            if let endpoint {
                response.nodeEndpoints = [VoteResponse.NodeEndpoint()]
                response.nodeEndpoints[0].nodeId = leader
                response.nodeEndpoints[0].host = endpoint.host
                response.nodeEndpoints[0].port = endpoint.port
            }
            return response
        case .beginEpoch:
            var partition = BeginQuorumEpochResponse.Topic.Partition()
            (partition.errorCode, partition.leaderId, partition.leaderEpoch) = (code, leader, epoch)
            var response = BeginQuorumEpochResponse()
            response.topics = [BeginQuorumEpochResponse.Topic()]
            (response.topics[0].topicName, response.topics[0].partitions) = (topic, [partition])
            return response
        case .endEpoch:
            var partition = EndQuorumEpochResponse.Topic.Partition()
            (partition.errorCode, partition.leaderId, partition.leaderEpoch) = (code, leader, epoch)
            var response = EndQuorumEpochResponse()
            response.topics = [EndQuorumEpochResponse.Topic()]
            (response.topics[0].topicName, response.topics[0].partitions) = (topic, [partition])
            return response
        case .fetch: return fetched(answer, code, endpoint, attachment)
        case .fetchSnapshot: return snapshotPart(answer, code, endpoint, attachment)
        case .join: return refusal(of: .addRaftVoter, code: ErrorCode(rawValue: code))
        }
    }

    private static func fetched(
        _ answer: Answer, _ code: Int16, _ endpoint: Endpoint?, _ attachment: Attachment
    ) -> any Message {
        var partition = FetchResponse.Response.Partition()
        partition.errorCode = code
        partition.currentLeader.leaderId = answer.leader.rawValue
        partition.currentLeader.leaderEpoch = answer.epoch.rawValue
        partition.records = .bytes([])
        switch answer.outcome {
        case .records(_, let highWatermark):
            partition.highWatermark = highWatermark.rawValue
            if let records = attachment.records { partition.records = records }
        case .diverging(let epoch, let end, let highWatermark):
            partition.highWatermark = highWatermark.rawValue
            partition.divergingEpoch.epoch = epoch.rawValue
            partition.divergingEpoch.endOffset = end.rawValue
        case .snapshot(let id):
            partition.snapshotId.endOffset = id.end.rawValue
            partition.snapshotId.epoch = id.epoch.rawValue
        case .granted, .refused, .done, .snapshotPart: break
        }
        partition.lastStableOffset = partition.highWatermark
        var response = FetchResponse()
        response.responses = [FetchResponse.Response()]
        (response.responses[0].topic, response.responses[0].topicId) = (topic, topicID)
        response.responses[0].partitions = [partition]
        if let endpoint {
            var node = FetchResponse.NodeEndpoint()
            node.nodeId = answer.leader.rawValue
            (node.host, node.port) = (endpoint.host, Int32(endpoint.port))
            response.nodeEndpoints = [node]
        }
        return response
    }

    private static func snapshotPart(
        _ answer: Answer, _ code: Int16, _ endpoint: Endpoint?, _ attachment: Attachment
    ) -> any Message {
        var partition = FetchSnapshotResponse.Topic.Partition()
        partition.errorCode = code
        partition.currentLeader.leaderId = answer.leader.rawValue
        partition.currentLeader.leaderEpoch = answer.epoch.rawValue
        if case .snapshotPart(let id, let position, _) = answer.outcome {
            partition.snapshotId.endOffset = id.end.rawValue
            partition.snapshotId.epoch = id.epoch.rawValue
            (partition.position, partition.size) = (position, attachment.snapshotSize)
            if let records = attachment.records { partition.unalignedRecords = records }
        }
        var response = FetchSnapshotResponse()
        response.topics = [FetchSnapshotResponse.Topic()]
        (response.topics[0].name, response.topics[0].partitions) = (topic, [partition])
        if let endpoint {
            var node = FetchSnapshotResponse.NodeEndpoint()
            node.nodeId = answer.leader.rawValue
            (node.host, node.port) = (endpoint.host, endpoint.port)
            response.nodeEndpoints = [node]
        }
        return response
    }

    /// Kafka's code for a refusal: its nodes act on some of them.
    private static func code(of answer: Answer, to question: Question) -> ErrorCode {
        guard answer.outcome == .refused else { return .none }
        if question.epoch < answer.epoch { return .fencedLeaderEpoch }
        if question.epoch > answer.epoch { return .unknownLeaderEpoch }
        switch question {
        case .vote: return .none  // the vote is not granted, which is no error
        case .beginEpoch: return .invalidVoterKey
        case .endEpoch: return .none
        case .fetch: return .notLeaderOrFollower
        case .fetchSnapshot(_, let replica, _, _, _):
            let isLed = answer.leader != .none && answer.leader != replica.id
            return isLed ? .snapshotNotFound : .notLeaderOrFollower
        case .join: return .requestTimedOut
        }
    }

    /// The answer to a request that could not be read, or to a voter change.
    package static func refusal(of api: ApiKey, code: ErrorCode) -> any Message {
        let code = code.rawValue
        switch api {
        case .vote:
            var response = VoteResponse()
            response.errorCode = code
            return response
        case .beginQuorumEpoch:
            var response = BeginQuorumEpochResponse()
            response.errorCode = code
            return response
        case .endQuorumEpoch:
            var response = EndQuorumEpochResponse()
            response.errorCode = code
            return response
        case .fetchSnapshot:
            var response = FetchSnapshotResponse()
            response.errorCode = code
            return response
        case .addRaftVoter:
            var response = AddRaftVoterResponse()
            (response.errorCode, response.errorMessage) = (code, nil)
            return response
        case .removeRaftVoter:
            var response = RemoveRaftVoterResponse()
            (response.errorCode, response.errorMessage) = (code, nil)
            return response
        case .updateRaftVoter:
            var response = UpdateRaftVoterResponse()
            response.errorCode = code
            return response
        default:
            var response = FetchResponse()
            response.errorCode = code
            return response
        }
    }
}
