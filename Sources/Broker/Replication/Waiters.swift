package import MillraceBase
internal import Storage

// Who waits at a partition: producers for their appends, fetches for what is new.

/// Who waits for the appends of a partition: first for the write, then for the high watermark.
struct AppendQueue {
    /// An append whose write has not been reported.
    private struct InFlight {
        var number: UInt64
        var waiter: AppendWaiter
        var waitsForAll: Bool
    }

    /// An append that is written and waits for the high watermark.
    private struct Waiting {
        var end: Offset
        var waiter: AppendWaiter
        var waitsForAll: Bool
        var result: AppendResult
    }

    private var inFlight = Deque<InFlight>()
    /// In order of their ends.
    private var waiting = Deque<Waiting>()
    /// Appends with acks=1 that wait for the leader's sync, in order of their ends.
    private var unsynced = Deque<Waiting>()
    /// Repeats of batches that are not committed yet: few, in no order.
    private var repeats: [Waiting] = []
    /// One more is not answered before its time is up: while nothing is committed producers
    /// repeat themselves.
    private static let repeatsMax = 10_000

    mutating func staged(_ append: StagedAppend, waiter: AppendWaiter, waitsForAll: Bool) {
        inFlight.append(
            InFlight(number: append.number, waiter: waiter, waitsForAll: waitsForAll))
    }

    /// An append was written. Told in the order of staging.
    /// - Parameter storedEnd: records from this offset on wait for a sync.
    mutating func written(
        _ append: StagedAppend, storedEnd: Offset, logStart: Offset,
        into effects: inout [PartitionEffect]
    ) {
        guard let first = inFlight.popFirst() else {
            preconditionFailure("an append is written after it was staged")
        }
        precondition(first.number == append.number, "appends are written in the order of staging")
        guard first.waiter != .none else { return }
        let result = AppendResult(
            baseOffset: append.baseOffset, logAppendTime: append.logAppendTime,
            logStartOffset: logStart)
        if first.waitsForAll {
            waiting.append(
                Waiting(
                    end: append.lastOffset + 1, waiter: first.waiter, waitsForAll: true,
                    result: result))
        } else if append.lastOffset < storedEnd {
            effects.append(.acknowledge(first.waiter, result))
        } else {
            unsynced.append(
                Waiting(
                    end: append.lastOffset + 1, waiter: first.waiter, waitsForAll: false,
                    result: result))
        }
    }

    /// Acknowledges the appends with acks=1 that end at or before `end`.
    mutating func stored(upTo end: Offset, into effects: inout [PartitionEffect]) {
        while let first = unsynced.first, first.end <= end {
            effects.append(.acknowledge(first.waiter, first.result))
            _ = unsynced.popFirst()
        }
    }

    var hasRepeats: Bool { !repeats.isEmpty }

    /// A batch came again.
    mutating func repeated(
        _ duplicate: DuplicateAppend, waiter: AppendWaiter, waitsForAll: Bool, logStart: Offset
    ) {
        guard waiter != .none, !waitsForAll || repeats.count < Self.repeatsMax else { return }
        // Its batch may still be in flight, behind others: it has no place in the order.
        repeats.append(
            Waiting(
                end: duplicate.lastOffset + 1, waiter: waiter, waitsForAll: waitsForAll,
                result: AppendResult(
                    baseOffset: duplicate.baseOffset, logAppendTime: duplicate.timestamp,
                    logStartOffset: logStart)))
    }

    /// Everything below `mark` is committed.
    mutating func committed(_ mark: Offset, into effects: inout [PartitionEffect]) {
        while let first = waiting.first, first.end <= mark {
            effects.append(.acknowledge(first.waiter, first.result))
            _ = waiting.popFirst()
        }
    }

    /// Acknowledges repeats of what is written up to `end`, or committed, as they ask.
    mutating func acknowledgeRepeats(
        committed mark: Offset, end: Offset, into effects: inout [PartitionEffect]
    ) {
        func isDone(_ append: Waiting) -> Bool { append.end <= (append.waitsForAll ? mark : end) }
        for append in repeats where isDone(append) {
            effects.append(.acknowledge(append.waiter, append.result))
        }
        repeats.removeAll(where: isDone)
    }

    /// Tells everybody that they wait in vain. What is in flight keeps its place: its write will be
    /// reported.
    mutating func abandon(_ cause: AbandonCause, into effects: inout [PartitionEffect]) {
        for index in inFlight.indices where inFlight[index].waiter != .none {
            effects.append(.abandon(inFlight[index].waiter, cause))
            inFlight[index].waiter = .none
        }
        while let append = waiting.popFirst() { effects.append(.abandon(append.waiter, cause)) }
        while let append = unsynced.popFirst() { effects.append(.abandon(append.waiter, cause)) }
        for append in repeats { effects.append(.abandon(append.waiter, cause)) }
        repeats.removeAll()
    }

    /// No write will be reported any more.
    mutating func forgetWrites() { inFlight.removeAll() }
}

/// A consumer's fetch that waits for something new: it is told once, then forgotten.
package struct FetchWatch: Hashable, Comparable, Sendable {
    package var shard: Int
    package var operation: UInt64

    package init(shard: Int, operation: UInt64) {
        self.shard = shard
        self.operation = operation
    }

    package static func < (a: Self, b: Self) -> Bool {
        (a.shard, a.operation) < (b.shard, b.operation)
    }
}

/// A follower's fetch session, which knows all that a partition has and is told of what follows.
package struct SessionWatch: Hashable, Sendable {
    package var node: NodeID
    package var shard: Int
    package var session: Int32

    package init(of node: NodeID, shard: Int, session: Int32) {
        self.node = node
        self.shard = shard
        self.session = session
    }
}

/// Who is told of what is new at a partition: consumers of what is committed, followers of what is
/// written.
///
/// That more is committed a follower is told too, for its own consumers once it leads, but it need
/// not know at once: with the next records is soon enough, and costs no answer of its own.
struct FetchWatches {
    private struct Follower {
        let session: SessionWatch
        /// It was told that more is committed.
        var knowsOfCommit = false
    }

    private var consumers: Set<FetchWatch> = []
    /// Those that read nothing of a transaction that is open (read_committed).
    private var stableConsumers: Set<FetchWatch> = []
    /// A node may have two sessions: the request that began the former can be read after the next.
    private var followers: [Follower] = []

    /// Fetches of consumers; one more learns of what is new when its time is up.
    static let most = 10_000

    var count: Int { consumers.count + stableConsumers.count + followers.count }

    mutating func insert(_ watch: FetchWatch, isStable: Bool) {
        guard consumers.count + stableConsumers.count < Self.most else { return }
        if isStable { stableConsumers.insert(watch) } else { consumers.insert(watch) }
    }

    mutating func insert(_ session: SessionWatch) {
        let follower = Follower(session: session)
        if let place = followers.firstIndex(where: { $0.session == session }) {
            followers[place] = follower
        } else {
            // Sessions of its former lives would pile up where nothing is written.
            let ofNode = followers.indices.filter { followers[$0].session.node == session.node }
            if ofNode.count > 1 { followers.remove(at: ofNode[0]) }
            followers.append(follower)
        }
    }

    mutating func remove(_ watch: FetchWatch) {
        consumers.remove(watch)
        stableConsumers.remove(watch)
    }

    /// There are records that followers lack.
    mutating func written(into effects: inout [PartitionEffect]) {
        guard !followers.isEmpty else { return }
        for follower in followers { effects.append(.news(follower.session, isWritten: true)) }
        followers.removeAll(keepingCapacity: true)
    }

    /// There are records that consumers may see.
    /// - Parameter isStable: also those who read nothing of open transactions.
    mutating func committed(isStable: Bool, into effects: inout [PartitionEffect]) {
        for index in followers.indices where !followers[index].knowsOfCommit {
            followers[index].knowsOfCommit = true
            effects.append(.news(followers[index].session, isWritten: false))
        }
        Self.wake(&consumers, into: &effects)
        if isStable { Self.wake(&stableConsumers, into: &effects) }
    }

    private static func wake(
        _ consumers: inout Set<FetchWatch>, into effects: inout [PartitionEffect]
    ) {
        guard !consumers.isEmpty else { return }
        // In the order of their numbers, not of hashes.
        for watch in consumers.sorted() { effects.append(.wake(watch)) }
        consumers.removeAll(keepingCapacity: true)
    }

    /// Nobody need wait any longer.
    mutating func ended(into effects: inout [PartitionEffect]) {
        written(into: &effects)
        committed(isStable: true, into: &effects)
    }
}
