internal import MillraceBase

/// The voter sets that the log holds, each from its record's offset on. The newest counts from the
/// moment it is appended, committed or not, and goes when its record is cut off (Raft §4.1).
struct VoterHistory: Hashable, Sendable {
    /// A set, and where it begins to count.
    private struct Change: Hashable, Sendable {
        var offset: Offset
        var set: VoterSet
    }

    /// In order. The first stands for all before it: a snapshot's, or what formatting wrote.
    private var changes: [Change]
    /// The first set is the configuration's (`controller.quorum.voters`) and in no log.
    private(set) var beginsStatic: Bool

    /// - Parameter offset: of the record; -1 if the set is that of formatting and in no log yet.
    init(_ set: VoterSet, at offset: Offset = .none, isStatic: Bool = false) {
        changes = [Change(offset: offset, set: set)]
        beginsStatic = isStatic
    }

    /// `kraft.version` 0: no record states the voters, and none may change them.
    var isStatic: Bool { beginsStatic && changes.count == 1 }

    /// Whether the log has no voters record before `end`.
    func isStatic(before end: Offset) -> Bool {
        beginsStatic && !changes.dropFirst().contains { $0.offset < end }
    }

    var latest: VoterSet { changes[changes.count - 1].set }
    var latestOffset: Offset { changes[changes.count - 1].offset }
    /// Those that the log states before `end`: what a snapshot of that end holds.
    func set(before end: Offset) -> VoterSet {
        (changes.last { $0.offset < end } ?? changes[0]).set
    }
    /// Whether a replica votes in the set that is committed, or in any after it. After a restart
    /// `committed` is only what the snapshot proves, so sets between may have come and gone.
    func mayVote(_ key: ReplicaKey, committed: Offset) -> Bool {
        set(before: committed).contains(key)
            || changes.contains { $0.offset >= committed && $0.set.contains(key) }
    }

    mutating func append(_ set: VoterSet, at offset: Offset) {
        precondition(offset > latestOffset, "voter records must have increasing offsets")
        changes.append(Change(offset: offset, set: set))
    }

    mutating func truncate(to end: Offset) {
        while changes.count > 1, latestOffset >= end { changes.removeLast() }
        precondition(latestOffset < end, "cannot truncate the voter set of the snapshot")
    }

    /// The log before `start` is gone.
    mutating func release(before start: Offset) {
        while changes.count > 1, changes[1].offset < start {
            changes.removeFirst()
            beginsStatic = false
        }
    }
}
