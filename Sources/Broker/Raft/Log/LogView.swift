package import MillraceBase

/// What the quorum knows of its log: ends and epochs, no bytes.
package struct LogView: Hashable, Sendable {
    /// An epoch, and the offset of its first record.
    struct EpochStart: Hashable, Sendable {
        var epoch: LeaderEpoch
        var start: Offset
    }

    /// How a follower's position relates to this log.
    enum Comparison: Equatable {
        case matches
        /// The newest epoch here that is not after the follower's, and where it ends.
        case diverges(LeaderEpoch, end: Offset)
        /// It lies before this log's start.
        case isBehind
    }

    /// The log begins where this snapshot ends.
    package private(set) var start: SnapshotID
    private var epochs: [EpochStart] = []
    package private(set) var end: Offset
    package private(set) var persistedEnd: Offset

    /// - Parameter start: (0, 0) without a snapshot.
    package init(start: SnapshotID = SnapshotID(end: .zero, epoch: LeaderEpoch(0))) {
        self.start = start
        (end, persistedEnd) = (start.end, start.end)
    }

    package var lastEpoch: LeaderEpoch { epochs.last?.epoch ?? start.epoch }
    package var isPersisted: Bool { persistedEnd == end }

    package mutating func append(epoch: LeaderEpoch, to end: Offset) {
        precondition(end > self.end, "an append must advance the log end offset")
        precondition(epoch >= lastEpoch, "log epochs must not decrease")
        if epoch > lastEpoch || epochs.isEmpty {
            epochs.append(EpochStart(epoch: epoch, start: self.end))
        }
        self.end = end
    }

    /// All that was found on disk at the start.
    package mutating func recovered() { persistedEnd = end }

    /// - Returns: whether that is news.
    mutating func persisted(to end: Offset) -> Bool {
        precondition(end <= self.end, "the flushed offset exceeds the log end offset")
        guard end > persistedEnd else { return false }
        persistedEnd = end
        return true
    }

    /// The newest epoch that is not after `epoch`, and the offset after its last record.
    func end(of epoch: LeaderEpoch) -> (epoch: LeaderEpoch, end: Offset) {
        var next = end
        for known in epochs.reversed() {
            if known.epoch <= epoch { return (known.epoch, next) }
            next = known.start
        }
        return (start.epoch, start.end)
    }

    /// The epoch of the record before `offset`.
    package func epoch(before offset: Offset) -> LeaderEpoch {
        epochs.last { $0.start < offset }?.epoch ?? start.epoch
    }

    /// Compares the position of a follower whose last record has `epoch`.
    func compare(_ offset: Offset, epoch: LeaderEpoch) -> Comparison {
        // An empty log agrees with every other, and there is no snapshot of nothing.
        if offset == .zero, start.end == .zero { return .matches }
        if offset < start.end || epoch < start.epoch { return .isBehind }
        if offset == start.end, epoch != start.epoch { return .isBehind }
        let mine = end(of: epoch)
        if mine.epoch != epoch || mine.end < offset { return .diverges(mine.epoch, end: mine.end) }
        return .matches
    }

    /// Where this log is to be cut when the leader's `epoch` ends at `end` there.
    func cut(for epoch: LeaderEpoch, end theirs: Offset) -> Offset {
        let mine = end(of: epoch)
        return mine.epoch == epoch ? min(mine.end, theirs) : mine.end
    }

    /// No sync may be under way: it would speak for what is written in the place of the tail.
    mutating func truncate(to end: Offset) {
        precondition(end >= start.end, "cannot truncate below the snapshot")
        precondition(isPersisted, "cannot truncate while a flush is pending")
        guard end < self.end else { return }
        while let last = epochs.last, last.start >= end { epochs.removeLast() }
        (self.end, persistedEnd) = (end, end)
    }

    /// Records before the snapshot's end are gone.
    mutating func release(before snapshot: SnapshotID) {
        precondition(snapshot.end <= end, "the snapshot ends beyond the log end offset")
        while epochs.count > 1, epochs[1].start <= snapshot.end { epochs.removeFirst() }
        if let first = epochs.first, first.start < snapshot.end { epochs[0].start = snapshot.end }
        start = snapshot
    }

    /// A leader's snapshot takes the place of all that was here.
    mutating func replace(by snapshot: SnapshotID) {
        precondition(isPersisted, "cannot install a snapshot while a flush is pending")
        self = LogView(start: snapshot)
    }
}
