internal import Dispatch
internal import MillraceBase
package import MillraceClientCore
internal import MillraceRecords
internal import Synchronization

/// The records that background readers have fetched and the query has not processed yet. Readers
/// pause while a partition's queue is full, which bounds the memory.
final class InputQueues: Sendable {
    /// What a partition has next.
    enum Item {
        case records(FetchedRecords)
        /// The partition was read up to where it ended when the query started.
        case caughtUp
        case end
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
        var failure: ShellError?
        var warnings: [String] = []
        var isClosed = false
        var isWaiting = false
        var hasNews = false
    }

    private let state = Mutex(State())
    private let arrival = DispatchSemaphore(value: 0)
    /// The size of one fetch. A queue holds about four.
    let fetchBytes: Int
    private var capacity: Int { 4 * fetchBytes }

    init(partitions: Int) {
        fetchBytes = min(max((16 << 20) / max(partitions, 1), 64 << 10), 1 << 20)
    }

    // MARK: Readers

    /// Whether the query has stopped.
    var isClosed: Bool { state.withLock { $0.isClosed } }

    func hasRoom(for partition: NamedPartition) -> Bool {
        state.withLock { $0.queues[partition]?.bytes ?? 0 } < capacity
    }

    var fullPartitions: Set<NamedPartition> {
        state.withLock { Set($0.queues.filter { $1.bytes >= capacity }.keys) }
    }

    /// - Parameter isBehind: the partition has more records than these.
    func add(_ items: [Item], to partition: NamedPartition, isBehind: Bool) {
        notify { state in
            for item in items {
                state.queues[partition, default: Queue()].items.append(item)
                state.queues[partition]?.bytes += Self.size(of: item)
            }
            state.queues[partition, default: Queue()].isBehind = isBehind
        }
    }

    func fail(_ error: ShellError) { notify { $0.failure = $0.failure ?? error } }

    func warn(_ text: String) { notify { if $0.warnings.count < 100 { $0.warnings.append(text) } } }

    private func notify(_ change: (inout State) -> Void) {
        let wasWaiting = state.withLock { state in
            change(&state)
            defer { (state.isWaiting, state.hasNews) = (false, true) }
            return state.isWaiting
        }
        if wasWaiting { arrival.signal() }
    }

    private static func size(of item: Item) -> Int {
        if case .records(let fetched) = item { fetched.bytes.count + 1024 } else { 0 }
    }

    // MARK: The query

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
    func takeWarnings() throws(ShellError) -> [String] {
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
        var result = self
        result.next = end
        result.bytes = split().filter { $0.next <= end }.flatMap(\.bytes)
        return result
    }

    /// One part for each batch. Damaged bytes stay in the last part, whose reader reports them.
    /// - Parameter minBytes: smaller batches stay together with the next ones.
    package func split(minBytes: Int = 0) -> [FetchedRecords] {
        var (parts, rest) = ([FetchedRecords](), self)
        bytes.withUnsafeBytes { bytes in
            var (batches, start) = (BatchIterator(bytes), 0)
            while let (header, _) = try? batches.next() {
                if header.nextOffset <= rest.from { start = batches.position }
                guard batches.position - start >= max(minBytes, 1) else { continue }
                var part = rest
                (part.bytes, part.next) = (
                    Array(bytes[start..<batches.position]), header.nextOffset
                )
                start = batches.position
                rest.from = part.next
                parts.append(part)
            }
            rest.bytes = Array(bytes[start...])
        }
        return rest.bytes.isEmpty && rest.from >= next ? parts : parts + [rest]
    }
}
