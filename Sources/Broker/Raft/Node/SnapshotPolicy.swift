internal import MillraceBase

/// When a snapshot is taken, and what of the log is kept after it.
///
/// The last two snapshots stay, and the log from the older one on: should the newer be unreadable,
/// the older and the log make the same image.
struct SnapshotPolicy {
    private let bytesMax: Int
    private let interval: Duration
    /// The newest: what a follower gets whose log ends before ours begins.
    private(set) var last: SnapshotID?
    private var before: SnapshotID?
    /// The one that is being written.
    private var pending: SnapshotID?
    /// Committed since the last snapshot; control batches alone are no reason for one.
    private var bytes = 0
    private var hasRecords = false
    private var lastTakenAt: Instant

    init(config: QuorumConfig, last: SnapshotID?, at now: Instant) {
        (bytesMax, interval) = (config.snapshotBytes, config.snapshotInterval)
        (self.last, lastTakenAt) = (last, now)
    }

    /// When one is due for the time alone.
    var deadline: Instant {
        hasRecords && pending == nil && interval > .zero
            ? lastTakenAt + interval : .distantFuture
    }

    /// Whether a follower may fetch it.
    func has(_ id: SnapshotID) -> Bool { id == last || id == before }

    mutating func committed(_ entry: RaftEntry) {
        bytes += entry.byteCount
        if !entry.isControl { hasRecords = true }
    }

    /// Whether the snapshot is to be taken now; if so it is taken as begun.
    mutating func isDue(_ id: SnapshotID, at now: Instant) -> Bool {
        guard pending == nil, hasRecords, id.end > last?.end ?? .zero else { return false }
        guard bytes >= bytesMax || deadline <= now else { return false }
        pending = id
        (bytes, hasRecords, lastTakenAt) = (0, false, now)
        return true
    }

    /// - Returns: the older of the two that stay: the log before its end may go.
    mutating func saved(_ id: SnapshotID) -> SnapshotID? {
        guard pending == id else { return nil }
        pending = nil
        (before, last) = (last, id)
        return before
    }

    mutating func failed(_ id: SnapshotID) {
        guard pending == id else { return }
        pending = nil
        // Due again when as much has come, or the interval has passed.
        hasRecords = true
    }

    /// The leader's took the place of all that was here.
    mutating func installed(_ id: SnapshotID, at now: Instant) {
        (last, before, pending) = (id, nil, nil)
        (bytes, hasRecords, lastTakenAt) = (0, false, now)
    }
}
