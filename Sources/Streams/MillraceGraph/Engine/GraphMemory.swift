internal import MillraceBase
internal import Synchronization

/// Checks one lane's part of a graph against its memory limit.
final class GraphMemory {
    /// The bytes of all graphs in this process that use the default limit.
    private static let processTotal = Atomic<Int>(0)
    /// The other half is for buffered input, messages and the job's other operators.
    private static let defaultLimit = MemoryLimit.process.bytes / 2

    private let state: String
    private let limit: Int?
    private var reserved = 0

    init(state: String, limit: Int?) {
        self.state = state
        self.limit = limit
    }

    deinit { Self.processTotal.subtract(reserved, ordering: .relaxed) }

    /// Accounts for the lane's stored entries and for `rowBytes` more.
    func reserve(for store: GraphStore, rowBytes: Int, totalEdges: Int?) throws {
        let bytes = store.byteCount + rowBytes
        let problem: String
        if let limit {
            guard bytes > limit else { return }
            problem = "memoryLimit: is \(Self.text(limit)); raise it or add lanes"
        } else {
            let total = Self.processTotal.add(bytes - reserved, ordering: .relaxed).newValue
            reserved = bytes
            guard total > Self.defaultLimit else { return }
            problem = """
                the graphs of its process need \(Self.text(total)) and may use \
                \(Self.text(Self.defaultLimit)), half of the process's memory; raise \
                millrace.worker.memory.max.bytes or run more processes
                """
        }
        let size = totalEdges.map { "\($0)" } ?? "at least \(store.outgoing.count)"
        throw GraphTooLarge(
            description: """
                the graph of \(state) does not fit in memory: it has \(size) edges, and lane \
                \(store.lane) needs at least \(Self.text(bytes)), but \(problem)
                """)
    }

    private static func text(_ bytes: Int) -> String {
        bytes < 10 << 20 ? "\(bytes) bytes" : "\(bytes >> 20) MiB"
    }
}

/// A lane's part of a graph exceeds its memory limit.
struct GraphTooLarge: Error, CustomStringConvertible {
    let description: String
}
