internal import SQLLanguage
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// Hashes relations so that two have the same 64-bit fingerprint if they compute the same rows in
/// the same way. Column names do not matter.
struct Fingerprints {
    private var known: [Relation: Int] = [:]

    mutating func value(of relation: Relation) -> Int {
        if let result = known[relation] { return result }
        let inputs = relation.inputs.map { value(of: $0) }
        var hasher = Hasher()
        if case .scan(var table, let columns) = relation.kind {
            // As in Spark, a new read of a path finds the cached rows of an earlier one.
            table.files = nil
            hasher.combine(Relation.Kind.scan(table, columns))
        } else {
            hasher.combine(relation.kind)
        }
        hasher.combine(relation.types)
        hasher.combine(inputs)
        let result = relation.onlyRenames ? inputs[0] : hasher.finalize()
        known[relation] = result
        return result
    }
}

extension Relation {
    /// Whether the relation is a projection of all input columns in their order.
    fileprivate var onlyRenames: Bool {
        guard case .project(let expressions) = kind else { return false }
        return expressions.map(\.columnIndex) == inputs[0].fields.indices.map { $0 }
    }
}

/// The persisted DataFrames of a session. Each is computed at its first use. Later plans that
/// contain an equal relation scan the stored rows instead.
final class PersistedFrames: Sendable {
    private final class Entry: Sendable {
        let relation: Relation
        /// The relation whose rows are stored. It is what later steps of the DataFrame read.
        let stored: Relation
        /// Is stored instead, if it has keys of the partitions that `stored` has dropped.
        let keyed: Relation?
        /// Those of the stored rows without and with such keys.
        let fingerprints: [Int]
        /// The encoded StorageLevel.
        let level: [UInt8]
        /// Local relations must keep their ids, or later plans would not be equal.
        let localRows: [RowLease]
        let scannedIDs: [String]
        let rows = Mutex<RowLease?>(nil)

        init(_ frame: DataFrame, keyed wide: Relation, level: [UInt8], inputs: [RowLease]) {
            relation = frame.relation
            stored = frame.extended ?? frame.relation
            self.level = level
            localRows = inputs.filter { $0.digest != nil || $0.isChanging }
            scannedIDs = inputs.filter { !$0.isChanging }.map(\.id)

            var prints = Fingerprints()
            let own = prints.value(of: stored)
            fingerprints = [own, prints.value(of: wide)]

            var source = wide
            while source.onlyRenames { source = source.inputs[0] }
            let readsStored = PlanGraph([source]).relations.contains { prints.value(of: $0) == own }
            keyed = readsStored ? nil : source
        }
    }

    private let store: RowStore
    private let entries = Mutex<[Entry]>([])
    /// The version of each Delta or Iceberg table in the stored rows; empty if there are several.
    private let versions = Mutex<[TableDefinition: String]>([:])

    init(store: RowStore) { self.store = store }

    private static func index(of relation: Relation, in entries: [Entry]) -> Int? {
        var prints = Fingerprints()
        let number = prints.value(of: relation)
        return entries.firstIndex { prints.value(of: $0.relation) == number }
    }

    /// - Parameter keyed: See `FramePlanner.withPartitionKeys`.
    func add(_ frame: DataFrame, keyed: Relation, level: [UInt8]) {
        let relation = frame.relation
        let entry = Entry(frame, keyed: keyed, level: level, inputs: store.leases(of: relation))
        entries.withLock { entries in
            versions.withLock { known in
                guard !known.isEmpty else { return }
                let read = Set(entries.flatMap(\.relation.scannedTables))
                known = known.filter { read.contains($0.key) }
            }
            if Self.index(of: relation, in: entries) == nil { entries.append(entry) }
        }
    }

    /// Call this before and after rows are computed.
    func note(_ latest: [TableDefinition: String]) {
        versions.withLock { known in known.merge(latest) { $0 == $1 ? $0 : "" } }
    }

    /// Whether no stored rows come from another version of these tables.
    func holdsOnly(_ version: String, of tables: Set<TableDefinition>) -> Bool {
        versions.withLock { known in tables.allSatisfy { known[$0, default: version] == version } }
    }

    /// The same, if rows have been computed from at least one of them.
    func holds(_ version: String, of tables: Set<TableDefinition>) -> Bool {
        versions.withLock { known in Set(tables.compactMap { known[$0] }) == [version] }
    }

    func level(of relation: Relation) -> [UInt8]? {
        entries.withLock { entries in
            Self.index(of: relation, in: entries).map { entries[$0].level }
        }
    }

    /// Whether plans read the relation's rows from a persisted DataFrame.
    func stores(_ relation: Relation) -> Bool {
        var prints = Fingerprints()
        return entries.withLock { $0 }.contains {
            $0.fingerprints.contains(prints.value(of: relation))
        }
    }

    func remove(_ relation: Relation) {
        entries.withLock {
            if let index = Self.index(of: relation, in: $0) { $0.remove(at: index) }
        }
    }

    var isEmpty: Bool { entries.withLock { $0.isEmpty } }

    func removeAll() { entries.withLock { $0 = [] } }

    /// Makes the DataFrames that read a changed table list its files and compute their rows again.
    func refresh(reading isChanged: (TableDefinition) -> Bool) {
        for table in versions.withLock({ Array($0.keys) }) where isChanged(table) {
            versions.withLock { $0[table] = nil }
        }
        for entry in entries.withLock({ $0 }) {
            let changed = entry.relation.scannedTables.filter(isChanged)
            guard !changed.isEmpty else { continue }
            for table in changed { table.files?.refresh() }
            entry.rows.withLock { $0 = nil }
        }
    }

    /// Removes the DataFrames whose input is gone, such as those of a finished micro-batch.
    func removeUnreachable() {
        entries.withLock { $0.removeAll { !$0.scannedIDs.allSatisfy(store.contains) } }
    }

    /// Replaces the persisted parts of a relation with scans.
    /// - Parameter compute: runs a persisted part that has not been used before.
    func substitute(
        in root: Relation, compute: (Relation) throws(SparkError) -> StoredRows
    ) throws(SparkError) -> Relation {
        let candidates = entries.withLock { $0 }
            // Rows that are stored and do not change need no copy.
            .filter { $0.scannedIDs != [$0.stored.storedRowsID] }
        guard !candidates.isEmpty else { return root }
        var prints = Fingerprints()
        var results = [Relation: Relation]()
        var persisted: [Int: Entry] = [:]
        for entry in candidates.reversed() {
            persisted[entry.fingerprints[0]] = entry
            if entry.keyed != nil { persisted[entry.fingerprints[1]] = entry }
        }

        func rebuilt(_ relation: Relation) throws(SparkError) -> Relation {
            let inputs = try relation.inputs.enumerated().map { index, input throws(SparkError) in
                // ML_PREDICT needs the training function of its model, and not only its rows.
                guard index == 1, case .analytics = relation.kind else {
                    return try replaced(input)
                }
                return try rebuilt(input)
            }
            return relation.with(relation.kind, inputs: inputs)
        }
        func replaced(_ relation: Relation) throws(SparkError) -> Relation {
            if let result = results[relation] { return result }
            let result: Relation
            if !relation.onlyRenames, let entry = persisted[prints.value(of: relation)] {
                let source = entry.keyed ?? relation
                let lease = try entry.rows.withLock { rows throws(SparkError) in
                    let lease =
                        if let rows { rows } else { store.add(try compute(rebuilt(source))) }
                    rows = lease
                    return lease
                }

                let fields = relation.fields + source.fields.dropFirst(relation.fields.count)
                result = lease.frame(fields.map { SparkField($0.name, $0.type) }).relation
                    .selecting(Array(relation.fields.indices))
            } else {
                result = try rebuilt(relation)
            }
            results[relation] = result
            return result
        }
        return try replaced(root)
    }
}
