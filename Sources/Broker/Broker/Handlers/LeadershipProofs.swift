internal import BrokerProtocol
internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Settings

/// Makes sure that this node still leads a partition before it tells what a later leader may know
/// better.
///
/// A leader that is cut off from the other nodes does not hear that it was replaced, and clients
/// may still reach it. What it appends is never committed, but nothing would keep it from telling
/// what it knows. So it asks the other replicas whether they know of a later epoch: a successor
/// commits nothing before as many do as `min.insync.replicas` says.
///
/// Stable reads call `ask` before they read. Final errors (`ErrorCode.isFinal`) call `confirm`
/// after they are decided, so a request that succeeds pays nothing.
final class LeadershipProofs {
    private struct Waiting {
        let deadline: Instant
        /// Whether it waits until an unresponsive replica must have left the ISR.
        let outlastsSessions: Bool
        let then: (Shard, Bool) -> Void
    }

    private enum Answer { case leads, unknown, replaced }

    private final class Question {
        /// Those for whom the answers count that are awaited now.
        var asking: [Waiting] = []
        /// Those who came later: by then somebody else may have led.
        var next: [Waiting] = []
        /// Each time that the others are asked has its own.
        var round = 0
        var unheard = 0
        /// Who knows of no later epoch.
        var followers: Set<NodeID> = []
    }

    private var questions: [TopicPartition: Question] = [:]

    /// So long without an answer is as good as none.
    private static let timeout = Duration.seconds(1)
    /// Who was not reached may be out of sync by then.
    private static let retryDelay = Duration.milliseconds(50)
    /// So long after its session's end a silent host is surely out of sync. Some clients ask no
    /// more once they were refused (librdkafka #5586): it must not come to that earlier.
    private static let fencingTime = Duration.seconds(2)
    /// How long `confirm` retries. Later responses on the client's connection wait meanwhile.
    private static let confirmationTime = Duration.seconds(1)

    /// - Parameter then: is told whether this node has led the partition at some time since; false
    ///   as well if that cannot be found out. It may be told before this returns.
    func ask(
        _ id: TopicPartition, _ shard: Shard, then: @escaping (Shard, Bool) -> Void
    ) {
        guard !shard.identity.brokenRules.transactions.contains(.tellUnproved) else {
            return then(shard, true)
        }
        let settings = shard.identity.settings
        let patience = max(
            settings.groups.offsetsCommitTimeout,
            settings.quorum.sessionTimeout + Self.fencingTime)
        let deadline = shard.now.instant + patience
        add(Waiting(deadline: deadline, outlastsSessions: true, then: then), for: id, shard)
    }

    /// Confirms a response that was decided from a partition's state in the current step.
    /// - Parameter then: receives false if the client must retry instead. It may be called before
    ///   this function returns.
    func confirm(_ id: TopicPartition, _ shard: Shard, then: @escaping (Shard, Bool) -> Void) {
        guard !shard.identity.brokenRules.transactions.contains(.refuseUnconfirmed) else {
            return then(shard, true)
        }
        guard let epoch = partition(id, shard)?.leaderEpoch else { return then(shard, false) }
        let deadline = shard.now.instant + Self.confirmationTime
        let waiting = Waiting(deadline: deadline, outlastsSessions: false) { [self] shard, leads in
            // In a later epoch, another node may have led since the decision.
            then(shard, leads && partition(id, shard)?.leaderEpoch == epoch)
        }
        add(waiting, for: id, shard)
    }

    /// Like `confirm`, for any number of partitions.
    func confirm(
        all ids: [TopicPartition], _ shard: Shard,
        then: @escaping (Shard, _ unconfirmed: Set<TopicPartition>) -> Void
    ) {
        guard !ids.isEmpty else { return then(shard, []) }
        var (unconfirmed, remaining) = (Set<TopicPartition>(), ids.count)
        for id in ids {
            confirm(id, shard) { shard, isConfirmed in
                if !isConfirmed { unconfirmed.insert(id) }
                remaining -= 1
                if remaining == 0 { then(shard, unconfirmed) }
            }
        }
    }

    /// Passes on a partition leader's error. A final one becomes NOT_LEADER_OR_FOLLOWER unless it
    /// is confirmed.
    func screen(
        _ code: ErrorCode, of id: TopicPartition, _ shard: Shard,
        then: @escaping (Shard, ErrorCode) -> Void
    ) {
        guard code.isFinal else { return then(shard, code) }
        confirm(id, shard) { then($0, $1 ? code : .notLeaderOrFollower) }
    }

    private func add(_ waiting: Waiting, for id: TopicPartition, _ shard: Shard) {
        if let question = questions[id] { return question.next.append(waiting) }
        let question = Question()
        question.next = [waiting]
        questions[id] = question
        begin(question, id, shard)
    }

    private func begin(_ question: Question, _ id: TopicPartition, _ shard: Shard) {
        question.asking += question.next
        question.next = []
        question.followers = []
        question.round += 1
        guard let name = shard.topics.name(of: id.topic), let partition = partition(id, shard)
        else { return settle(question, .replaced, id, shard) }
        guard !isProved(partition, by: []) else {
            return settle(question, .leads, id, shard)
        }
        let others = partition.others
        question.unheard = others.count
        let request = Self.request(
            name, id.index, partition.leaderEpoch, from: shard.identity.settings.nodeID)
        let round = question.round
        for node in others {
            shard.peerCalls.ask(
                node, request, api: .offsetForLeaderEpoch, version: 4, timeout: Self.timeout, shard
            ) { [self] (shard, response) in
                guard question.round == round else { return }
                heard(Self.answer(response), from: node, question, id, shard)
            }
        }
    }

    private func heard(
        _ answer: Answer, from node: NodeID, _ question: Question, _ id: TopicPartition,
        _ shard: Shard
    ) {
        question.unheard -= 1
        if answer == .leads { question.followers.insert(node) }
        guard answer != .replaced, let partition = partition(id, shard) else {
            return settle(question, .replaced, id, shard)
        }
        if isProved(partition, by: question.followers) {
            settle(question, .leads, id, shard)
        } else if question.unheard == 0 {
            settle(question, .unknown, id, shard)
        }
    }

    /// The partition, while it is led here as far as this shard knows.
    private func partition(_ id: TopicPartition, _ shard: Shard) -> Partition? {
        let partition = shard.replica(id)
        return partition?.isLeader == true ? partition : nil
    }

    /// Whether no successor can have committed anything, but for an unclean election.
    /// - Parameter followers: who knows of none.
    private func isProved(_ partition: Partition, by followers: Set<NodeID>) -> Bool {
        if partition.others.count - followers.count < partition.inSyncMin { return true }
        // While too few are in sync, others than these may lead next (KIP-966).
        return partition.hasEnoughInSync && followers.isSuperset(of: partition.heirs)
    }

    private func settle(
        _ question: Question, _ answer: Answer, _ id: TopicPartition, _ shard: Shard
    ) {
        // What others still answer comes too late.
        question.round += 1
        let now = shard.now.instant
        let isSettled: (Waiting) -> Bool = { answer != .unknown || $0.deadline <= now }
        let settled = question.asking.filter(isSettled)
        question.asking.removeAll(where: isSettled)
        // Whoever still follows after so long would have heard of a successor, unless it is cut off
        // with this node. It comes to that only where the minimum is 1.
        let isFollowed = answer == .unknown && !question.followers.isEmpty
        if !question.asking.isEmpty {
            shard.upkeep.timers.schedule(.leadership(id), at: now + Self.retryDelay)
        } else if question.next.isEmpty {
            questions[id] = nil
        } else {
            begin(question, id, shard)
        }
        for waiting in settled {
            waiting.then(shard, answer == .leads || isFollowed && waiting.outlastsSessions)
        }
    }

    /// Somebody was not reached: all are asked again.
    func tick(_ id: TopicPartition, _ shard: Shard) {
        if let question = questions[id] { begin(question, id, shard) }
    }

    // MARK: Messages

    private static func request(
        _ topic: String, _ index: Int32, _ epoch: LeaderEpoch, from node: NodeID
    ) -> OffsetForLeaderEpochRequest {
        var partition = OffsetForLeaderEpochRequest.Topic.Partition()
        partition.partition = index
        (partition.currentLeaderEpoch, partition.leaderEpoch) = (epoch.rawValue, epoch.rawValue)
        var asked = OffsetForLeaderEpochRequest.Topic()
        (asked.topic, asked.partitions) = (topic, [partition])
        var request = OffsetForLeaderEpochRequest()
        (request.replicaId, request.topics) = (node.rawValue, [asked])
        return request
    }

    private static func answer(_ response: OffsetForLeaderEpochResponse?) -> Answer {
        switch response?.topics.first?.partitions.first.map({ ErrorCode(rawValue: $0.errorCode) }) {
        // It follows, or has yet to hear of this epoch.
        case .notLeaderOrFollower?, .unknownLeaderEpoch?: .leads
        case .fencedLeaderEpoch?: .replaced
        default: .unknown
        }
    }
}
