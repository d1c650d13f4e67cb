package import MillraceBase

/// Where a replica's log ends: the greater one has more of what was committed.
package struct LogEnd: Hashable, Comparable, Sendable {
    /// Of its last record; `.none` if it has none.
    package var epoch: LeaderEpoch
    package var offset: Offset

    package init(epoch: LeaderEpoch, offset: Offset) {
        (self.epoch, self.offset) = (epoch, offset)
    }

    package static func < (a: Self, b: Self) -> Bool {
        a.epoch == b.epoch ? a.offset < b.offset : a.epoch < b.epoch
    }
}

/// Compares the logs of partitions of which nobody is left who surely has all that was committed:
/// whoever has most is to lead. One round of questions at a time.
struct LogComparison: Sendable {
    /// A round: who has not answered yet, and what the others said.
    private struct Round: Sendable {
        var awaited: Set<NodeID>
        var endsAt: Instant
        var ends: [TopicPartition: [NodeID: LogEnd]] = [:]
    }

    /// When the logs of each partition are to be compared.
    private var wanted: [TopicPartition: Instant] = [:]
    private var round: Round?
    /// Counts the rounds: an answer belongs to one.
    private(set) var number: UInt64 = 0

    /// How long answers are waited for.
    private static let patience = Duration.seconds(2)
    /// How many partitions one round has.
    private static let partitionsMax = 10_000

    /// When a round is to begin or to end.
    var deadline: Instant { round?.endsAt ?? wanted.values.min() ?? .distantFuture }

    mutating func want(_ partition: TopicPartition, at time: Instant) {
        wanted[partition] = min(wanted[partition] ?? time, time)
    }

    /// Begins a round if one is due.
    /// - Parameter holders: the nodes that can be asked about a partition.
    /// - Returns: what to ask of whom.
    mutating func begin(
        at now: Instant, holders: (TopicPartition) -> [NodeID]
    ) -> [NodeID: [TopicPartition]] {
        guard round == nil else { return [:] }
        let due = wanted.filter { $0.value <= now }.keys.sorted().prefix(Self.partitionsMax)
        guard !due.isEmpty else { return [:] }
        var questions: [NodeID: [TopicPartition]] = [:]
        for partition in due {
            wanted[partition] = nil
            for node in holders(partition) { questions[node, default: []].append(partition) }
        }
        number += 1
        round = Round(awaited: Set(questions.keys), endsAt: now + Self.patience)
        // A partition of which nobody says anything was compared as well.
        for partition in due { round?.ends[partition] = [:] }
        return questions
    }

    /// A node has answered; nothing, if it cannot.
    mutating func note(
        _ ends: [TopicPartition: LogEnd], of node: NodeID, round number: UInt64
    ) {
        guard number == self.number, round?.awaited.remove(node) != nil else { return }
        for (partition, end) in ends { round?.ends[partition]?[node] = end }
    }

    /// Ends the round once all have answered, or their time is up.
    /// - Returns: where the logs of its partitions end.
    mutating func end(at now: Instant) -> [TopicPartition: [NodeID: LogEnd]]? {
        guard let done = round, done.awaited.isEmpty || done.endsAt <= now else { return nil }
        round = nil
        return done.ends
    }
}
