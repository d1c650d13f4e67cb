internal import MillraceBase

/// Fetches for which a leader has nothing new yet: one of each replica.
struct WaitingFetches: Equatable {
    /// A fetch that is kept.
    struct Fetch: Equatable {
        var ticket: Ticket
        var replica: ReplicaKey
        var offset: Offset
        /// What the replica knows committed.
        var highWatermark: Offset
        var deadline: Instant
    }

    private var fetches: [Fetch] = []

    var deadline: Instant? { fetches.lazy.map(\.deadline).min() }

    /// - Returns: an earlier one of the same replica, to be answered: its asker gave it up.
    mutating func wait(_ fetch: Fetch) -> Fetch? {
        let earlier = fetches.firstIndex { $0.replica == fetch.replica }
        let old = earlier.map { fetches.remove(at: $0) }
        fetches.append(fetch)
        return old
    }

    /// Takes out those that now have something to learn, or have waited long enough.
    mutating func due(end: Offset, highWatermark: Offset, at now: Instant) -> [Fetch] {
        var due: [Fetch] = []
        fetches.removeAll { fetch in
            let isDue =
                fetch.offset < end || fetch.highWatermark < highWatermark || fetch.deadline <= now
            if isDue { due.append(fetch) }
            return isDue
        }
        return due
    }

    mutating func takeAll() -> [Fetch] {
        defer { fetches.removeAll() }
        return fetches
    }
}
