package import MillraceBase
package import MillraceProtocol

/// What a client knows of topics: partitions and their leaders. It asks for what it lacks, one
/// request at a time, not faster than its back-off, and less and less often while a topic has an
/// error.
package struct MetadataCache {
    /// A topic as last told.
    package struct Topic: Equatable, Sendable {
        package var error: ErrorCode
        /// Zero: the cluster gives topics no ids.
        package var id: Uuid
        /// Partition → leader; `none` while there is no leader.
        package var leaders: [NodeID]
        /// Partition → leader epoch.
        var epochs: [LeaderEpoch] = []
    }

    private let backoff: Backoff
    /// What is older is asked for again.
    package let maxAge: Duration
    private let createsTopics: Bool
    package private(set) var topics: [String: Topic] = [:]
    private var wanted: Set<String> = []
    private var isDue = false
    private var notBefore = Instant.zero
    /// The same without regard to errors.
    private var soonest = Instant.zero
    /// Answers in a row in which a topic had an error that may pass.
    private var failures = 0
    private var staleAt = Instant.distantFuture
    private var asked: RequestToken?
    /// Partitions that somebody has looked for in vain since the last answer.
    private var doubted: Set<NamedPartition> = []
    /// Answers in a row that did not list them, and when the first came.
    private var misses: [NamedPartition: (count: Int, since: Instant)] = [:]
    /// After so many, and so long, there is no such partition.
    private static let (missesMax, missingTime) = (3, Duration.seconds(2))
    private var answeredAt = Instant.zero
    /// Requests are numbered from 1: the last one sent, and the last one answered.
    private(set) var lastSent = 0
    private(set) var lastAnswered = 0

    package init(
        backoff: Backoff = Backoff(), maxAge: Duration = .seconds(300), createsTopics: Bool = false
    ) {
        self.backoff = backoff
        self.maxAge = maxAge
        self.createsTopics = createsTopics
    }

    /// Adds a topic to those that are asked for.
    package mutating func want(_ topic: String) {
        guard wanted.insert(topic).inserted else { return }
        isDue = true
        // It does not wait for what is the matter with others.
        notBefore = soonest
    }

    /// Like `want`, but also discards a denial, because the ACLs may have changed.
    mutating func wantAgain(_ topic: String) {
        if topics[topic]?.error == .topicAuthorizationFailed { forget(topic) }
        want(topic)
    }

    /// Asks for a topic no more.
    package mutating func forget(_ topic: String) {
        wanted.remove(topic)
        topics[topic] = nil
    }

    /// Asks for these topics and no others from now on.
    package mutating func want(only names: Set<String>) {
        guard names != wanted else { return }
        wanted = names
        topics = topics.filter { names.contains($0.key) }
        isDue = !names.isEmpty
        notBefore = soonest
    }

    /// The topics that are requested, in order.
    var wantedTopics: [String] { wanted.sorted() }

    /// The topics that this client may not describe, in order.
    var deniedTopics: [String] {
        topics.filter { $0.value.error == .topicAuthorizationFailed }.keys.sorted()
    }

    /// What is known may be wrong: it is asked for again.
    package mutating func invalidate() { isDue = true }

    /// Whether a known topic has no such partition. It may have been given more since it was asked
    /// for, and a broker may be behind: only several answers in a row settle it, and until then it
    /// is asked for again.
    package mutating func lacks(_ partition: NamedPartition) -> Bool {
        guard isUnlisted(partition), let missed = misses[partition],
            missed.count >= Self.missesMax, answeredAt >= missed.since + Self.missingTime
        else {
            doubted.insert(partition)
            invalidate()
            return false
        }
        // Who looks for it later begins anew.
        misses[partition] = nil
        return true
    }

    private func isUnlisted(_ partition: NamedPartition) -> Bool {
        guard let topic = topics[partition.topic], topic.error == .none else { return false }
        return !topic.leaders.indices.contains(Int(partition.index))
    }

    package func leader(of partition: NamedPartition) -> NodeID? {
        guard let leaders = topics[partition.topic]?.leaders,
            leaders.indices.contains(Int(partition.index))
        else { return nil }
        let leader = leaders[Int(partition.index)]
        return leader == .none ? nil : leader
    }

    /// The partition's leader epoch, or `none` if it is unknown.
    func leaderEpoch(of partition: NamedPartition) -> LeaderEpoch {
        guard let epochs = topics[partition.topic]?.epochs,
            epochs.indices.contains(Int(partition.index))
        else { return .none }
        return epochs[Int(partition.index)]
    }

    /// Of a topic's partitions, in their order; nil while they are not known.
    package func leaders(of topic: String) -> [NodeID]? {
        guard let known = topics[topic], known.error == .none else { return nil }
        return known.leaders.isEmpty ? nil : known.leaders
    }

    /// The request to send now under `token`, if one is due and none is under way.
    package mutating func request(at now: Instant, token: RequestToken) -> ClientRequest? {
        if now >= staleAt, !wanted.isEmpty { isDue = true }
        guard isDue, asked == nil, now >= notBefore, !wanted.isEmpty else { return nil }
        asked = token
        lastSent += 1
        isDue = false
        soonest = now + backoff.first
        notBefore = soonest
        var request = MetadataRequest()
        request.allowAutoTopicCreation = createsTopics
        request.topics = wanted.sorted().map { name in
            var topic = MetadataRequest.Topic()
            topic.name = name
            return topic
        }
        return .metadata(request)
    }

    /// Takes up the answer to `token`; others are not ours.
    /// - Returns: whether it was.
    package mutating func answered(
        _ token: RequestToken, _ response: MetadataResponse, at now: Instant
    ) -> Bool {
        guard token == asked else { return false }
        asked = nil
        lastAnswered = lastSent
        staleAt = now + maxAge
        var hasErrors = false
        for topic in response.topics {
            guard let name = topic.name, wanted.contains(name) else { continue }
            let error = ErrorCode(rawValue: topic.errorCode)
            var leaders: [NodeID] = []
            var epochs: [LeaderEpoch] = []
            // A broker numbers partitions densely; what it says else is not a size to allocate.
            for partition in topic.partitions.sorted(by: { $0.partitionIndex < $1.partitionIndex })
            where partition.partitionIndex == Int32(leaders.count) {
                leaders.append(NodeID(partition.leaderId))
                epochs.append(LeaderEpoch(partition.leaderEpoch))
            }
            topics[name] = Topic(error: error, id: topic.topicId, leaders: leaders, epochs: epochs)
            if error.isRetriable { hasErrors = true }
            if error.isRetriable || leaders.contains(.none) { isDue = true }
        }
        var missed: [NamedPartition: (count: Int, since: Instant)] = [:]
        for partition in doubted where isUnlisted(partition) {
            let before = misses[partition] ?? (0, now)
            missed[partition] = (before.count + 1, before.since)
        }
        (doubted, misses, answeredAt) = ([], missed, now)
        failures = hasErrors ? failures + 1 : 0
        // A topic that is wanted since the question does not wait for them.
        if hasErrors, wanted.allSatisfy({ topics[$0] != nil }) {
            notBefore = now + backoff.delay(attempt: failures)
        }
        return true
    }

    /// The request of `token` failed; it is sent again after the back-off.
    package mutating func failed(_ token: RequestToken) -> Bool {
        guard token == asked else { return false }
        asked = nil
        isDue = true
        return true
    }

    /// Whether an answer is to come without anybody's doing.
    package var isAsking: Bool { isDue || asked != nil }

    /// When `request` would give one.
    package var deadline: Instant {
        guard asked == nil, !wanted.isEmpty else { return .distantFuture }
        return isDue ? notBefore : staleAt
    }
}
