internal import SQLEngine
internal import SQLValues
internal import SparkPlans

/// The keys of one side of a join, with which the table on the other side can skip files and rows.
package struct JoinKeys {
    /// A column of the table that must equal a key.
    package struct Target {
        /// As in `ScanColumn.path`.
        package let path: [Int]
        package let matchesNull: Bool
    }

    package let targets: [Target]
    /// Has a column for each target.
    package let rows: StoredRows
}

extension JoinKeys {
    /// The keys that the filters of one small side test among the steps above a scan.
    fileprivate init?(of side: StaticInput, in steps: [Relation], _ isCancelled: () -> Bool) throws
    {
        var targets: [Target] = []
        var columns: [Int] = []
        for step in steps {
            guard case .spark(.keyFilter(let filter)) = step.kind, filter.source == side,
                let path = step.scannedPath(of: filter.column)
            else { continue }
            targets.append(Target(path: path, matchesNull: filter.matchesNull))
            columns.append(filter.sourceColumn)
        }
        guard !targets.isEmpty, let all = side.rows as? StoredRows else { return nil }

        let reader = StoredRowReader(all, paths: columns.map { [$0] })
        let rows = try RowCollector(types: columns.map { all.types[$0] })
            .read(reader, bytesMax: .max, isCancelled: isCancelled).rows
        self.init(targets: targets, rows: rows)
    }
}

/// A table that may leave out the rows without a partner in a join.
package protocol KeyedSource: BatchSource {
    var takesJoinKeys: Bool { get }
    func reader(columns: [[Int]], keys: JoinKeys?) throws -> any RowReader
}

/// The rows of a compiled scan. Looking them up again could give newer ones.
private final class RepeatedScan: BatchSource {
    private let scan: RowFeed.Source

    init(_ scan: RowFeed.Source) { self.scan = scan }

    func reader(columns: [[Int]]) throws -> any RowReader { try scan.makeReader() }

    func byteCount() throws -> Int? { try scan.byteCount() }
}

extension CompiledQuery {
    /// The batch scans, with keys for the tables that are joined with rows of the session. Those
    /// rows, such as the source of a merge, are cheap to read twice.
    func scansWithJoinKeys(_ context: ScanContext) -> [Relation: RowFeed.Source] {
        var scans = batchScans
        guard scans.values.contains(where: { $0.makeKeyedReader != nil }) else { return scans }

        let graph = PlanGraph(query.outputs.map(\.relation))
        for relation in graph.relations {
            if case .spark(.keyFilter(let filter)) = relation.kind {
                // If a scan has several key filters, it uses the outermost filter.
                let steps = relation.deterministicSteps
                guard let scan = steps.last, let makeReader = scans[scan]?.makeKeyedReader,
                    !steps.dropFirst().contains(where: graph.isShared)
                else { continue }
                let isCancelled = context.isCancelled
                scans[scan]?.makeReader = {
                    try makeReader(try JoinKeys(of: filter.source, in: steps, isCancelled))
                }
            }
            guard case .join(let join) = relation.kind else { continue }
            for side in join.kind.sidesThatNeedPartners {
                let steps = relation.inputs[side].deterministicSteps
                guard let scan = steps.last, let makeReader = scans[scan]?.makeKeyedReader,
                    !steps.contains(where: graph.isShared),
                    let keys = keys(of: join, inputs: relation.inputs, for: side, context)
                else { continue }
                scans[scan]?.makeReader = { try makeReader(keys) }
            }
        }
        return scans
    }

    /// The context in which a join's side gives the same rows again; nil unless that is cheap.
    private func context(repeating side: Relation, in outer: ScanContext) -> ScanContext? {
        let leaf = side.deterministicSteps.last ?? side
        var local = outer
        local.provenance = nil

        switch leaf.kind {
        case .values(let rows) where rows.joined().allSatisfy(\.isDeterministic): return local
        case .scan(let table, _) where SparkConnector(table) == .rows:
            guard let scan = batchScans[leaf] else { return nil }
            local.filteredSources = [table: RepeatedScan(scan)]
            return local
        default: return nil
        }
    }

    private func keys(
        of join: JoinSpec, inputs: [Relation], for side: Int, _ context: ScanContext
    ) -> JoinKeys? {
        let other = inputs[1 - side]
        guard let local = self.context(repeating: other, in: context) else { return nil }

        var targets: [JoinKeys.Target] = []
        var columns: [Int] = []
        for key in join.keys {
            let pair = [key.left, key.right]
            guard other.fields[pair[1 - side]].type.hasExactKeys,
                let path = inputs[side].scannedPath(of: pair[side])
            else { continue }
            targets.append(JoinKeys.Target(path: path, matchesNull: key.matchesNull))
            columns.append(pair[1 - side])
        }
        guard !targets.isEmpty else { return nil }

        let values = other.keeping(columns)
        // If a key fails in a row that the query needs, the query reports that itself.
        let rows = try? BatchQuery.run(values, isPlanned: true, order: .rows, local)
        return rows.map { JoinKeys(targets: targets, rows: $0) }
    }
}

extension JoinSpec.Kind {
    /// The inputs whose rows do not affect the result unless they have a match.
    var sidesThatNeedPartners: [Int] {
        switch self {
        case .inner, .semi: [0, 1]
        case .left, .anti, .mark: [1]
        case .right: [0]
        case .full: []
        }
    }
}

extension SQLType {
    /// Whether equal keys have the same form, unlike floating-point numbers.
    var hasExactKeys: Bool {
        switch self {
        case .string, .date, .decimal, .timestamp, .timestampLTZ: true
        default: isInteger
        }
    }
}

extension Relation {
    /// The deterministic projects and filters from here on, and then the relation that they read.
    fileprivate var deterministicSteps: [Relation] {
        switch kind {
        case .project(let values) where values.allSatisfy(\.isDeterministic):
            [self] + inputs[0].deterministicSteps
        case .filter(let condition) where condition.isDeterministic:
            [self] + inputs[0].deterministicSteps
        case .spark(.keyFilter): [self] + inputs[0].deterministicSteps
        default: [self]
        }
    }

    /// The table's column or nested field that has the same values as a column of this relation.
    fileprivate func scannedPath(of column: Int) -> [Int]? {
        switch kind {
        case .scan(_, let columns):
            guard case .path(let path) = columns[column] else { return nil }
            return path
        case .filter, .spark(.keyFilter): return inputs[0].scannedPath(of: column)
        case .project(let values):
            guard let path = values[column].unwidened.columnPath else { return nil }
            return inputs[0].scannedPath(of: path[0]).map { $0 + path.dropFirst() }
        default: return nil
        }
    }
}
