package import BrokerProtocol
package import MillraceBase
package import MillraceProtocol

/// Reads peers' requests. What they throw is the answer's error code, for `refusal(of:code:)`.
extension QuorumWire {
    package static func question(
        from request: VoteRequest, clusterID: String
    ) throws(ErrorCode) -> Question {
        try check(request.clusterId, clusterID)
        let partition = try only(request.topics, \.topicName, \.partitions)
        guard partition.partitionIndex == 0, partition.replicaEpoch >= 0,
            partition.lastOffsetEpoch >= 0, partition.lastOffset >= 0, partition.replicaId >= 0,
            request.voterId >= 0
        else { throw .invalidRequest }
        return .vote(
            epoch: LeaderEpoch(partition.replicaEpoch),
            candidate: key(partition.replicaId, partition.replicaDirectoryId),
            voter: key(request.voterId, partition.voterDirectoryId),
            lastEpoch: LeaderEpoch(partition.lastOffsetEpoch), end: Offset(partition.lastOffset),
            isPreVote: partition.preVote)
    }

    package static func question(
        from request: BeginQuorumEpochRequest, clusterID: String
    ) throws(ErrorCode) -> Question {
        try check(request.clusterId, clusterID)
        let partition = try only(request.topics, \.topicName, \.partitions)
        guard partition.partitionIndex == 0, partition.leaderEpoch >= 0, partition.leaderId >= 0
        else { throw .invalidRequest }
        return .beginEpoch(
            LeaderEpoch(partition.leaderEpoch), leader: NodeID(partition.leaderId),
            voter: key(request.voterId, partition.voterDirectoryId))
    }

    /// Where the new leader says that it listens.
    package static func leaderEndpoint(in request: BeginQuorumEpochRequest) -> Endpoint? {
        request.leaderEndpoints.first.map {
            Endpoint(name: $0.name, host: $0.host, port: $0.port)
        }
    }

    package static func question(
        from request: EndQuorumEpochRequest, clusterID: String
    ) throws(ErrorCode) -> Question {
        try check(request.clusterId, clusterID)
        let partition = try only(request.topics, \.topicName, \.partitions)
        guard partition.partitionIndex == 0, partition.leaderEpoch >= 0, partition.leaderId >= 0
        else { throw .invalidRequest }
        return .endEpoch(
            LeaderEpoch(partition.leaderEpoch), leader: NodeID(partition.leaderId),
            successors: partition.preferredCandidates.map {
                key($0.candidateId, $0.candidateDirectoryId)
            })
    }

    /// Whether a Fetch is for the metadata log at all.
    package static func isForMetadata(_ request: FetchRequest) -> Bool {
        request.topics.contains { $0.topicId == topicID || $0.topic == topic }
    }

    package static func question(
        from request: FetchRequest, clusterID: String
    ) throws(ErrorCode) -> Question {
        try check(request.clusterId, clusterID)
        guard request.topics.count == 1, isForMetadata(request),
            request.topics[0].partitions.count == 1
        else { throw .invalidRequest }
        let partition = request.topics[0].partitions[0]
        guard partition.partition == 0, partition.fetchOffset >= 0, partition.lastFetchedEpoch >= 0
        else { throw .invalidRequest }
        let replica = max(request.replicaState.replicaId, request.replicaId)
        return .fetch(
            epoch: LeaderEpoch(partition.currentLeaderEpoch),
            replica: key(replica, partition.replicaDirectoryId),
            offset: Offset(partition.fetchOffset),
            lastEpoch: LeaderEpoch(partition.lastFetchedEpoch),
            highWatermark: Offset(partition.highWatermark), correlation: 0)
    }

    package static func question(
        from request: FetchSnapshotRequest, clusterID: String
    ) throws(ErrorCode) -> Question {
        try check(request.clusterId, clusterID)
        let partition = try only(request.topics, \.name, \.partitions)
        let id = partition.snapshotId
        guard partition.partition == 0, id.endOffset >= 0, id.epoch >= 0, partition.position >= 0
        else { throw .invalidRequest }
        return .fetchSnapshot(
            epoch: LeaderEpoch(partition.currentLeaderEpoch),
            replica: key(request.replicaId, partition.replicaDirectoryId),
            SnapshotID(end: Offset(id.endOffset), epoch: LeaderEpoch(id.epoch)),
            position: partition.position, correlation: 0)
    }

    /// A node asks for its own seat, if `ackWhenCommitted` is false; else an operator asks, whose
    /// request is `change(from:clusterID:)`.
    ///
    /// - Parameter epoch: the receiver's, since this request bears none.
    package static func question(
        from request: AddRaftVoterRequest, clusterID: String, epoch: LeaderEpoch
    ) throws(ErrorCode) -> Question {
        guard case .add(let voter) = try change(from: request, clusterID: clusterID) else {
            throw .invalidRequest
        }
        return .join(epoch: epoch, voter)
    }

    // MARK: Voter changes

    package static func change(
        from request: AddRaftVoterRequest, clusterID: String
    ) throws(ErrorCode) -> VoterChange {
        try check(request.clusterId, clusterID)
        guard request.voterId >= 0, !request.listeners.isEmpty else { throw .invalidRequest }
        return .add(
            Voter(
                key: key(request.voterId, request.voterDirectoryId),
                endpoints: request.listeners.map {
                    Endpoint(name: $0.name, host: $0.host, port: $0.port)
                }))
    }

    package static func change(
        from request: RemoveRaftVoterRequest, clusterID: String
    ) throws(ErrorCode) -> VoterChange {
        try check(request.clusterId, clusterID)
        return .remove(key(request.voterId, request.voterDirectoryId))
    }

    package static func change(
        from request: UpdateRaftVoterRequest, clusterID: String
    ) throws(ErrorCode) -> VoterChange {
        try check(request.clusterId, clusterID)
        guard request.voterId >= 0, !request.listeners.isEmpty else { throw .invalidRequest }
        return .update(
            Voter(
                key: key(request.voterId, request.voterDirectoryId),
                endpoints: request.listeners.map {
                    Endpoint(name: $0.name, host: $0.host, port: $0.port)
                }))
    }

    /// Says where a voter is reached.
    package static func request(
        toUpdate voter: Voter, clusterID: String, epoch: LeaderEpoch
    ) -> UpdateRaftVoterRequest {
        var request = UpdateRaftVoterRequest()
        (request.clusterId, request.currentLeaderEpoch) = (clusterID, epoch.rawValue)
        request.voterId = voter.key.id.rawValue
        request.voterDirectoryId = voter.key.directory
        request.listeners = voter.endpoints.map { endpoint in
            var listener = UpdateRaftVoterRequest.Listener()
            (listener.name, listener.host, listener.port) = (
                endpoint.name, endpoint.host, endpoint.port
            )
            return listener
        }
        request.kRaftVersionFeature.maxSupportedVersion = 1
        return request
    }

    /// The code of an answer to AddRaftVoter, RemoveRaftVoter or UpdateRaftVoter.
    package static func code(for outcome: VoterChangeOutcome) -> ErrorCode {
        switch outcome {
        case .done: .none
        case .lost, .refused(.notLeader): .notLeaderOrFollower
        case .refused(.isStatic): .unsupportedVersion
        case .refused(.underWay), .refused(.isBehind), .refused(.isUnheard): .requestTimedOut
        case .refused(.duplicate): .duplicateVoter
        case .refused(.notFound): .voterNotFound
        case .refused(.isLast): .invalidRequest
        }
    }

    // MARK: Parts

    private static func key(_ id: Int32, _ directory: Uuid) -> ReplicaKey {
        ReplicaKey(id: NodeID(id), directory: directory)
    }

    private static func check(_ theirs: String?, _ ours: String) throws(ErrorCode) {
        if let theirs, theirs != ours { throw .inconsistentClusterId }
    }

    /// The one partition that such a request speaks of.
    private static func only<Topic, Partition>(
        _ topics: [Topic], _ name: (Topic) -> String, _ partitions: (Topic) -> [Partition]
    ) throws(ErrorCode) -> Partition {
        guard topics.count == 1, name(topics[0]) == topic else { throw .invalidRequest }
        let partitions = partitions(topics[0])
        guard partitions.count == 1 else { throw .invalidRequest }
        return partitions[0]
    }
}
