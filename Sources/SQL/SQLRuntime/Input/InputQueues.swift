internal import Dispatch
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreamCore
internal import QueryHost
internal import Synchronization

/// The records that background readers have fetched and the query has not processed yet. Readers
/// pause while a partition's queue is full, which bounds the memory.
final class InputQueues: Sendable {
    /// What a partition has next.
    enum Item {
        case records(FetchedRecords, Extent)
        /// The partition was read up to where it ended when the query started.
        case caughtUp
        case end

        static func records(_ fetched: FetchedRecords) -> Item {
            .records(fetched, Extent(bytes: fetched.bytes.count))
        }
    }

    /// How much input records stand for.
    struct Extent {
        var bytes: Int
        /// Whether they end inside a Parquet row group.
        var continuesRowGroup = false
    }

    /// Whether a partition can be read.
    enum Availability {
        case ready
        /// It has records that are not fetched yet.
        case fetching
        /// It has no more records for now.
        case empty
    }

    private struct Queue {
        var items: [Item] = []
        var bytes = 0
        var isBehind = true
    }

    private struct State {
        var queues: [NamedPartition: Queue] = [:]
        var failure: HostError?
        var warnings: [String] = []
        var isClosed = false
        var isWaiting = false
        var hasNews = false
        /// What the queues may hold at least.
        var reserved = 0
        /// The extent of all records so far.
        var addedBytes = 0
        var endedPartitions = 0
    }

    private let state = Mutex(State())
    private let arrival = DispatchSemaphore(value: 0)
    /// The size of one fetch. A queue holds about four.
    let fetchBytes: Int
    /// How much of a shared partition a lane reads in one round.
    let pieceBytes: Int
    private let partitions: Int

    /// - Parameter memoryBytes: the query's budget.
    init(partitions: Int, memoryBytes: Int) {
        self.partitions = partitions
        pieceBytes = min(memoryBytes / 32, 768 << 10)
        fetchBytes = min(max((16 << 20) / max(partitions, 1), 64 << 10), 1 << 20, 2 * pieceBytes)
    }

    private func capacity(_ state: State) -> Int {
        max(4 * fetchBytes, state.reserved / max(partitions, 1))
    }

    // MARK: Readers

    /// Whether the query has stopped.
    var isClosed: Bool { state.withLock { $0.isClosed } }

    func hasRoom(for partition: NamedPartition) -> Bool {
        state.withLock { $0.queues[partition]?.bytes ?? 0 < capacity($0) }
    }

    var fullPartitions: Set<NamedPartition> {
        state.withLock { state in Set(state.queues.filter { $1.bytes >= capacity(state) }.keys) }
    }

    /// - Parameter isBehind: the partition has more records than these.
    func add(_ items: [Item], to partition: NamedPartition, isBehind: Bool) {
        notify { state in
            for item in items {
                state.queues[partition, default: Queue()].items.append(item)
                state.queues[partition]?.bytes += Self.size(of: item)
                if case .records(_, let extent) = item { state.addedBytes += extent.bytes }
                if case .end = item { state.endedPartitions += 1 }
            }
            state.queues[partition, default: Queue()].isBehind = isBehind
        }
    }

    func fail(_ error: HostError) { notify { $0.failure = $0.failure ?? error } }

    func warn(_ text: String) { notify { if $0.warnings.count < 100 { $0.warnings.append(text) } } }

    private func notify(_ change: (inout State) -> Void) {
        let wasWaiting = state.withLock { state in
            change(&state)
            defer {
                state.isWaiting = false
                state.hasNews = true
            }
            return state.isWaiting
        }
        if wasWaiting { arrival.signal() }
    }

    private static func size(of item: Item) -> Int {
        if case .records(let fetched, _) = item { fetched.bytes.count + 1024 } else { 0 }
    }

    // MARK: The query

    /// Lets the readers fetch the pieces of a round while the lanes work on the last one.
    func reserve(lanes: Int) { state.withLock { $0.reserved = 2 * lanes * pieceBytes } }

    /// Whether bounded input has more than one piece; nil while that is unknown. Call it before
    /// taking any.
    var isLarge: Bool? {
        let (bytes, ended) = state.withLock { ($0.addedBytes, $0.endedPartitions) }
        if bytes > pieceBytes * 4 / 3 { return true }
        return ended == partitions ? false : fullPartitions.isEmpty ? nil : true
    }

    func availability(of partitions: [NamedPartition]) -> [Availability] {
        state.withLock { state in
            state.hasNews = false
            return partitions.map {
                let queue = state.queues[$0] ?? Queue()
                return !queue.items.isEmpty ? .ready : queue.isBehind ? .fetching : .empty
            }
        }
    }

    func take(from partition: NamedPartition) -> Item? {
        state.withLock { state in
            guard state.queues[partition]?.items.isEmpty == false,
                let item = state.queues[partition]?.items.removeFirst()
            else { return nil }
            state.queues[partition]?.bytes -= Self.size(of: item)
            return item
        }
    }

    /// Waits up to 50 ms, unless something has arrived since the last call of `availability`.
    func wait() {
        let waits = state.withLock { state in
            defer { state.hasNews = false }
            state.isWaiting = !state.hasNews
            return state.isWaiting
        }
        if waits { _ = arrival.wait(timeout: .now() + .milliseconds(50)) }
    }

    /// Returns the readers' new warnings, or throws their first error.
    func takeWarnings() throws(HostError) -> [String] {
        let (failure, warnings) = state.withLock { state in
            defer { state.warnings = [] }
            return (state.failure, state.warnings)
        }
        if let failure { throw failure }
        return warnings
    }

    func close() { state.withLock { ($0.isClosed, $0.queues) = (true, [:]) } }
}

extension FetchedRecords {
    /// The records before `end`, which is at the boundary of a batch.
    func prefix(upTo end: Offset) -> FetchedRecords {
        guard next > end else { return self }
        var result = withoutBatches(from: end.rawValue)
        result.next = end
        return result
    }
}
