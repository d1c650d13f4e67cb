internal import Coordinators
internal import MillraceBase

/// What one shard contributes to the metrics of share groups.
struct ShareSample: Sendable {
    struct Position: Sendable {
        let labels: String
        let start: Int64
        /// The start offset plus the finished records after it. The lag is the end minus this.
        let progress: Int64
    }

    let outcomes: [SharePartition.Outcome: Int64]
    private(set) var positions: [Position] = []
    private(set) var omitted = 0

    init(_ shard: Shard, limit: Int) {
        outcomes = shard.shares.windows.outcomes
        var states: [(key: ShareKey, state: ShareState)] = []
        shard.shares.coordinators.forEachMachine { states += $0.states }
        for (key, state) in states.sorted(by: { $0.key < $1.key }) where state.startOffset >= 0 {
            guard let topic = shard.topics.name(of: key.partition.topic) else { continue }
            guard positions.count < limit / shard.identity.count,
                key.group.text.utf8.count <= GroupOffsetsSample.idBytesMax
            else {
                omitted += 1
                continue
            }
            let labels = MetricsText.labels([
                ("group", key.group.text), ("topic", topic),
                ("partition", "\(key.partition.index)"),
            ])
            let progress = state.startOffset &+ Int64(max(0, state.finishedCount))
            positions.append(Position(labels: labels, start: state.startOffset, progress: progress))
        }
    }
}

extension MetricsText {
    mutating func add(_ samples: [ShareSample]) {
        add(
            "millrace_share_start_offset",
            help: "First offset that a share group has not finished.",
            samples.flatMap(\.positions).map { ($0.labels, $0.start) })
        add(
            "millrace_share_records_total", help: "Deliveries to share groups, by how they ended.",
            SharePartition.Outcome.allCases.map { outcome in
                (
                    Self.labels([("outcome", outcome.rawValue)]),
                    samples.compactMap { $0.outcomes[outcome] }.reduce(0, +)
                )
            })
    }
}
