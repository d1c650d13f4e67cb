internal import MillraceBase
internal import SQLLanguage
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// Keeps rows available to scans for as long as it is referenced.
final class RowLease: Sendable {
    let id: String
    /// The hash of a local relation's content or of a computation; nil for other rows.
    let digest: [UInt8]?
    /// Nil for the table of a memory sink, whose rows change.
    let byteCount: Int?
    /// Set if the rows are computed at their first use.
    let deferred: DeferredRows?
    private let registry: RowRegistry

    fileprivate init(
        digest: [UInt8]?, byteCount: Int?, deferred: DeferredRows? = nil, in registry: RowRegistry,
        rows: @escaping RowRegistry.Source
    ) {
        id = Uuid.random().standardText
        self.digest = digest
        self.byteCount = byteCount
        self.deferred = deferred
        self.registry = registry
        registry[id] = rows
    }

    var isChanging: Bool { byteCount == nil }

    deinit { registry[id] = nil }

    /// A scan of the rows. They are kept at least until the current request ends.
    func frame(_ schema: [SparkField]) -> DataFrame {
        DataFrame(rows: RequestScope.hold(self), schema: schema)
    }
}

/// Rows that are computed at their first use, and then kept. A failure is not kept.
final class DeferredRows: Sendable {
    private enum State {
        case pending(RowRegistry.Source)
        case computed(StoredRows)
    }

    private let state: Mutex<State>

    init(_ compute: @escaping RowRegistry.Source) { state = Mutex(.pending(compute)) }

    @discardableResult func rows() throws(SparkError) -> StoredRows {
        try state.withLock { state throws(SparkError) in
            switch state {
            case .computed(let rows): return rows
            case .pending(let compute):
                let rows = try compute()
                state = .computed(rows)
                return rows
            }
        }
    }
}

/// The rows that plans can scan. Requests, views and persisted DataFrames hold leases on them.
final class RowStore: Sendable {
    /// The latest local relations stay decoded within these limits, since a program usually sends
    /// each of them several times.
    private static let recentMax = (count: 16, bytes: 64 << 20)

    private struct Reference: Sendable { weak var lease: RowLease? }

    /// The joined parts of a memory table, while a query holds them.
    private struct Snapshot: Sendable {
        var parts: [StoredRows] = []
        weak var rows: StoredRows?
    }

    private let registry: RowRegistry
    private let references = Mutex<[String: Reference]>([:])
    private let recent = Mutex<[RowLease]>([])

    init(registry: RowRegistry) { self.registry = registry }

    func add(_ rows: StoredRows, digest: [UInt8]? = nil) -> RowLease {
        add(RowLease(digest: digest, byteCount: rows.byteCount, in: registry) { rows })
    }

    /// Adds the table of a memory sink. Each scan reads the parts that it has then.
    func add(types: [SQLType], parts: @escaping @Sendable () -> [StoredRows]) -> RowLease {
        // A stream that joins the table recognizes unchanged rows by their identity.
        let latest = Monitor(Snapshot())
        return add(
            RowLease(digest: nil, byteCount: nil, in: registry) { () throws(SparkError) in
                let current = parts()
                let known = latest.read { $0 }
                if let rows = known.rows, known.parts.elementsEqual(current, by: ===) {
                    return rows
                }
                let builder = StoredRows.Builder(types: types)
                for part in current { builder.append(contentsOf: part) }
                let rows = try builder.finish()
                latest.update { $0 = Snapshot(parts: current, rows: rows) }
                return rows
            })
    }

    private func add(_ lease: RowLease) -> RowLease {
        references.withLock { references in
            references = references.filter { $0.value.lease != nil }
            references[lease.id] = Reference(lease: lease)
        }
        return lease
    }

    private func lease(digest: [UInt8]) -> RowLease? {
        references.withLock { $0.values.compactMap(\.lease) }.first { $0.digest == digest }
    }

    /// Returns the rows of a computation, which are new unless a plan still holds them.
    func deferred(digest: [UInt8], compute: @escaping RowRegistry.Source) -> RowLease {
        if let known = lease(digest: digest) { return known }
        let deferred = DeferredRows(compute)
        return add(
            RowLease(digest: digest, byteCount: 0, deferred: deferred, in: registry) {
                () throws(SparkError) in try deferred.rows()
            })
    }

    /// Returns the rows of a local relation, which it decodes unless they are still stored.
    func localRelation(
        digest: [UInt8], decode: () throws(SparkError) -> StoredRows
    ) throws(SparkError) -> RowLease {
        let known = lease(digest: digest)
        let lease = if let known { known } else { add(try decode(), digest: digest) }
        recent.withLock { recent in
            recent = recent.filter { $0 !== lease }.suffix(Self.recentMax.count - 1) + [lease]
            while recent.count > 1,
                recent.compactMap(\.byteCount).reduce(0, +) > Self.recentMax.bytes
            {
                recent.removeFirst()
            }
        }
        return lease
    }

    func contains(_ id: String) -> Bool { references.withLock { $0[id]?.lease != nil } }

    /// The leases of the rows that a relation scans.
    func leases(of relation: Relation) -> [RowLease] {
        var open = [relation]
        var seen = Set<Relation>()
        var ids = [String]()
        while let next = open.popLast() {
            guard seen.insert(next).inserted else { continue }
            open += next.inputs
            if let id = next.storedRowsID { ids.append(id) }
        }
        return references.withLock { references in ids.compactMap { references[$0]?.lease } }
    }
}

extension Relation {
    /// The id of the rows, if the relation is a scan of stored rows.
    var storedRowsID: String? {
        guard case .scan(let table, _) = kind, SparkConnector(table) == .rows else { return nil }
        return table[option: "id"]
    }
}

/// The request that the current thread works on. It holds the rows that the request's plans scan.
final class RequestScope: Sendable {
    @TaskLocal static var current: RequestScope?

    /// Tells on any thread whether the current request was canceled.
    static var cancellation: @Sendable () -> Bool {
        guard let current else { return { false } }
        return current.isCancelled
    }

    let function: FunctionRequest?
    let isCancelled: @Sendable () -> Bool
    private let leases = Mutex<[RowLease]>([])
    private let latestOrigin = Mutex<PlanOrigin?>(nil)
    private let pins = Mutex<[String: String]?>(nil)

    /// The settings of the checkpoint that the request works for.
    var pinned: [String: String]? {
        get { pins.withLock { $0 } }
        set { pins.withLock { $0 = newValue } }
    }

    /// The latest analysis of the request, from which its queries come; nil unless it was recorded.
    var origin: PlanOrigin? {
        get { latestOrigin.withLock { $0 } }
        set { latestOrigin.withLock { $0 = newValue } }
    }

    /// - Parameters:
    ///   - sessionID: as the client has sent it.
    ///   - functionID: the run id of the query whose function's thread has sent the request.
    init(
        sessionID: String = "", functionID: String? = nil,
        isCancelled: @escaping @Sendable () -> Bool
    ) {
        let copyID = Session.parts(ofID: sessionID).runID
        function = (copyID ?? functionID).map {
            FunctionRequest(runID: $0, usesCopy: copyID != nil)
        }
        self.isCancelled = isCancelled
    }

    func run<Value>(_ body: () throws(SparkError) -> Value) throws(SparkError) -> Value {
        try Self.$current.withValue(self) { Result(catching: body) }.get()
    }

    /// Keeps rows until the current request ends, and returns their id.
    @discardableResult static func hold(_ lease: RowLease) -> String {
        current?.leases.withLock { $0.append(lease) }
        return lease.id
    }
}
