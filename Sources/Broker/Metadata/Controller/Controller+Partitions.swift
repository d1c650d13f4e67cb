internal import BrokerProtocol
internal import MillraceBase
package import MillraceProtocol

// AlterPartition, by which leaders change their ISR, and ElectLeaders.
extension Controller {
    private typealias Proposal = AlterPartitionRequest.Topic.Partition
    private typealias Outcome = AlterPartitionResponse.Topic.Partition

    /// A replica that is to be in the ISR, with the broker epoch that its fetches carried; −1 if
    /// the leader does not say.
    private struct Member {
        var node: NodeID
        var brokerEpoch: Int64
    }

    func alterPartition(_ request: AlterPartitionRequest, _ context: DecisionContext) -> Decision {
        var response = AlterPartitionResponse()
        let leader = NodeID(request.brokerId)
        guard let broker = context.image.brokers[leader], broker.epoch == request.brokerEpoch else {
            response.errorCode = ErrorCode.staleBrokerEpoch.rawValue
            return Decision(reply: .alterPartition(response))
        }
        var election = LeaderElection(controller: self, image: context.image)
        var seen: Set<TopicPartition> = []
        for asked in request.topics {
            var answer = AlterPartitionResponse.Topic()
            answer.topicId = asked.topicId
            let topic = context.image.topics[TopicID(asked.topicId)]
            for proposal in asked.partitions {
                var outcome = Outcome()
                outcome.partitionIndex = proposal.partitionIndex
                let name = TopicPartition(
                    topic: TopicID(asked.topicId), index: proposal.partitionIndex)
                do throws(Refusal) {
                    guard let topic else { throw Refusal(.unknownTopicId, nil) }
                    // The first of two has made the second stale.
                    guard seen.insert(name).inserted else {
                        throw Refusal(.invalidUpdateVersion, nil)
                    }
                    let changed = try changeISR(
                        proposal, of: topic, from: leader, &election, context)
                    // The change stands: it completed a reassignment that removed the leader.
                    guard changed.replicas.contains(leader) else {
                        throw Refusal(.newLeaderElected, nil)
                    }
                    outcome.leaderId = changed.leader.rawValue
                    outcome.leaderEpoch = changed.leaderEpoch.rawValue
                    outcome.isr = changed.isr.map(\.rawValue)
                    outcome.leaderRecoveryState = changed.leaderRecoveryState
                    outcome.partitionEpoch = changed.partitionEpoch
                } catch {
                    outcome.errorCode = error.code.rawValue
                }
                answer.partitions.append(outcome)
            }
            response.topics.append(answer)
        }
        return Decision(election, reply: .alterPartition(response))
    }

    private func changeISR(
        _ proposal: Proposal, of topic: TopicImage, from leader: NodeID,
        _ election: inout LeaderElection, _ context: DecisionContext
    ) throws(Refusal) -> PartitionImage {
        let index = proposal.partitionIndex
        guard let partition = topic[partition: index] else {
            throw Refusal(.unknownTopicOrPartition, nil)
        }
        if proposal.isDamaged, !settings.imitatesKafka {
            guard partition.replicas.contains(leader) else { throw Refusal(.invalidRequest, nil) }
            try checkCurrent(proposal, partition, from: partition.leader)
            return election.relieve(damaged: leader, index, of: topic, partition)
        }
        // First whether it is current: only then is a refusal a proof that it was never granted.
        try checkCurrent(proposal, partition, from: leader)
        let members =
            proposal.newIsrWithEpochs.isEmpty
            ? proposal.newIsr.map { Member(node: NodeID($0), brokerEpoch: -1) }
            : proposal.newIsrWithEpochs.map {
                Member(node: NodeID($0.brokerId), brokerEpoch: $0.brokerEpoch)
            }
        if let code = refusal(of: members, proposal, partition, leader, context.image) {
            // Another copy of the question may come when the broker is unfenced: it must not be
            // granted behind the leader's back. The new partition epoch makes it stale, and tells
            // the leader.
            if !settings.mutations.contains(.declineIsFinal) { election.close(index, of: topic) }
            throw Refusal(code, nil)
        }
        let isr = partition.replicas.filter { replica in members.contains { $0.node == replica } }
        let change = ISRChange(isr: isr, isRecovered: proposal.leaderRecoveryState == 0)
        return election.change(index, of: topic, partition, to: change)
    }

    private func checkCurrent(
        _ proposal: Proposal, _ partition: PartitionImage, from leader: NodeID
    ) throws(Refusal) {
        let isCompared = !settings.mutations.contains(.ignorePartitionEpoch)
        if proposal.leaderEpoch > partition.leaderEpoch.rawValue
            || isCompared && proposal.partitionEpoch > partition.partitionEpoch
        {
            // The leader knows more than this controller: there is a newer one.
            throw Refusal(.notController, nil)
        }
        if proposal.leaderEpoch < partition.leaderEpoch.rawValue {
            throw Refusal(.fencedLeaderEpoch, nil)
        }
        guard partition.leader == leader else { throw Refusal(.invalidRequest, nil) }
        if isCompared, proposal.partitionEpoch < partition.partitionEpoch {
            throw Refusal(.invalidUpdateVersion, nil)
        }
    }

    private func refusal(
        of members: [Member], _ proposal: Proposal, _ partition: PartitionImage, _ leader: NodeID,
        _ image: ClusterImage
    ) -> ErrorCode? {
        let nodes = Set(members.map(\.node))
        guard nodes.count == members.count, nodes.contains(leader),
            nodes.allSatisfy(partition.replicas.contains)
        else { return .invalidRequest }
        // 1: an unclean leader that recovers, alone until it has.
        if proposal.leaderRecoveryState != 0 {
            guard members.count == 1, partition.leaderRecoveryState != 0 else {
                return .invalidRequest
            }
        }
        return members.allSatisfy { mayEnter($0, image) } ? nil : .ineligibleReplica
    }

    private func mayEnter(_ member: Member, _ image: ClusterImage) -> Bool {
        guard let broker = image.brokers[member.node] else { return false }
        return (image.isActive(member.node) || settings.mutations.contains(.admitFenced))
            && (broker.epoch == member.brokerEpoch || member.brokerEpoch < 0
                || settings.mutations.contains(.ignoreBrokerEpochs))
    }

    // MARK: ElectLeaders

    func electLeaders(_ request: ElectLeadersRequest, _ context: DecisionContext) -> Decision {
        var response = ElectLeadersResponse()
        guard request.electionType == 0 || request.electionType == 1 else {
            let text = "Unknown election type \(request.electionType)"
            return Decision(reply: .electLeaders(request.refused(with: .invalidRequest, text)))
        }
        let isUnclean = request.electionType == 1
        var election = LeaderElection(
            controller: self, image: context.image, logEnds: context.logEnds)
        var seen: Set<TopicPartition> = []
        /// Adds the outcome of one topic's partitions.
        func elect(_ name: String, _ indexes: some Sequence<Int32>, isAsked: Bool) {
            var result = ElectLeadersResponse.ReplicaElectionResult()
            result.topic = name
            for index in indexes {
                var outcome = ElectLeadersResponse.ReplicaElectionResult.PartitionResult()
                (outcome.partitionId, outcome.errorMessage) = (index, nil)
                do throws(Refusal) {
                    try electLeader(name, index, isUnclean: isUnclean, &seen, &election, context)
                } catch {
                    if !isAsked, error.code == .electionNotNeeded { continue }
                    (outcome.errorCode, outcome.errorMessage) = (error.code.rawValue, error.text)
                }
                result.partitionResult.append(outcome)
            }
            response.replicaElectionResults.append(result)
        }
        if let topics = request.topicPartitions {
            for topic in topics { elect(topic.topic, topic.partitions, isAsked: true) }
        } else {
            for (name, id) in context.image.topicIDs {
                let count = context.image.topics[id]?.partitions.count ?? 0
                elect(name, 0..<Int32(count), isAsked: false)
            }
        }
        return Decision(election, reply: .electLeaders(response))
    }

    private func electLeader(
        _ name: String, _ index: Int32, isUnclean: Bool, _ seen: inout Set<TopicPartition>,
        _ election: inout LeaderElection, _ context: DecisionContext
    ) throws(Refusal) {
        guard let topic = context.image.topic(named: name) else {
            throw Refusal(.unknownTopicOrPartition, "No such topic as \(name)")
        }
        guard let partition = topic[partition: index] else {
            throw Refusal(.unknownTopicOrPartition, "No such partition as \(name)-\(index)")
        }
        let hasPreferred = partition.leader == partition.replicas.first
        let isNew = seen.insert(TopicPartition(topic: topic.id, index: index)).inserted
        guard isNew, isUnclean ? partition.leader == .none : !hasPreferred else {
            throw Refusal(
                .electionNotNeeded, "Leader election not needed for topic partition.")
        }
        let rules = PartitionElection.Rules(
            minInSync: election.rules(of: topic).minInSync, allowsUnclean: isUnclean,
            takesEmpty: isUnclean)
        let before = election.records.count
        let change = ISRChange(isr: partition.isr, prefersFirst: !isUnclean)
        election.change(index, of: topic, partition, to: change, rules)
        guard election.records.count == before else { return }
        throw isUnclean
            ? Refusal(
                .eligibleLeadersNotAvailable,
                "Eligible topic partition leaders are not available.")
            : Refusal(.preferredLeaderNotAvailable, "The preferred leader was not available.")
    }
}

extension ElectLeadersRequest {
    /// A response with the same error for the request and for each partition.
    package func refused(with code: ErrorCode, _ text: String?) -> ElectLeadersResponse {
        var response = ElectLeadersResponse()
        response.errorCode = code.rawValue
        response.replicaElectionResults = (topicPartitions ?? []).map { topic in
            var result = ElectLeadersResponse.ReplicaElectionResult()
            result.topic = topic.topic
            result.partitionResult = topic.partitions.map { index in
                .refused(code, text) { $0.partitionId = index }
            }
            return result
        }
        return response
    }
}
