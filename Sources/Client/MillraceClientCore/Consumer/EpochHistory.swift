internal import MillraceBase

/// The leader epochs of the batches that a consumer has read from one partition (KIP-320).
///
/// Each fetch carries the last epoch. The leader compares it with its own log, and reports where
/// the two diverge if records that the consumer has read were truncated.
struct EpochHistory {
    struct Entry {
        var epoch: LeaderEpoch
        /// The first offset known to be of this epoch.
        var start: Offset
    }

    private static let entriesMax = 16
    private var entries: [Entry] = []
    /// Set when the leader does not know the last epoch, although its log reaches the position.
    /// Either compaction removed all batches of that epoch, or the logs diverge.
    private var leaderKnows: LeaderEpoch?

    init() {}

    /// - Parameter epoch: of the record before `position`.
    init(_ epoch: LeaderEpoch, before position: Offset) {
        add([Entry(epoch: epoch, start: position + -1)])
    }

    /// The epoch of the last batch read, or `none`.
    var last: LeaderEpoch { entries.last?.epoch ?? .none }

    /// The `LastFetchedEpoch` of the next fetch.
    var fetchEpoch: LeaderEpoch { leaderKnows ?? last }

    /// The epoch of the record before `offset`, or `none`.
    func epoch(before offset: Offset) -> LeaderEpoch {
        entries.last { $0.start < offset }?.epoch ?? .none
    }

    mutating func add(_ fetched: [Entry]) {
        leaderKnows = nil
        for entry in fetched where entry.epoch > .none && entry.epoch != last {
            entries.append(entry)
        }
        entries.removeFirst(max(entries.count - Self.entriesMax, 0))
    }

    /// Continues with an older epoch that the leader knows; the next batch decides (`diverges`).
    mutating func fallBack(to epoch: LeaderEpoch) { leaderKnows = epoch }

    /// Whether the next batch proves that the logs diverge: epochs never decrease within one log.
    func diverges(atBatchOf epoch: LeaderEpoch) -> Bool {
        leaderKnows != nil && epoch > .none && epoch < last
    }

    /// The first offset that is known to differ, if the leader's log has `epoch` up to `end`.
    func divergence(from epoch: LeaderEpoch, endingAt end: Offset) -> Offset {
        max(min(end, entries.first { $0.epoch > epoch }?.start ?? end), .zero)
    }
}
