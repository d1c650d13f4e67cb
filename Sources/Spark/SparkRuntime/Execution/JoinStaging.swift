internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkWire

/// Computes the small side of each join of a batch query first. Its keys then filter the scans of
/// the other side, and each process builds one table of it, so that the other side is not shuffled.
///
/// Joins are staged from the root downward, so the keys of a later join also shrink earlier ones.
/// No decision depends on the memory budget, because the order of the rows must not.
final class JoinStaging {
    /// A side that was computed: its rows, and a scan of them.
    typealias Computed = (rows: StoredRows, scan: Relation)

    private static let rowsMax = 2_000_000.0
    private static let bytesMax = 64 << 20
    /// A side of this size is worth sending to any number of processes.
    private static let smallRows = 50_000.0
    /// Without keys, each row of the other side meets all these rows.
    private static let keylessRowsMax = 1000.0

    private let graph: PlanGraph
    private let estimates: RowEstimates
    private let passes: Set<JoinPass>
    private let processCount: Int
    private var results: [Relation: Relation] = [:]

    /// - Parameter root: A planned batch query.
    init(_ root: Relation, estimates: RowEstimates, passes: Set<JoinPass>, processCount: Int) {
        graph = PlanGraph([root])
        self.estimates = estimates
        self.passes = passes
        self.processCount = processCount
    }

    /// - Parameter compute: Runs a planned relation, whose own joins it stages.
    func rewrittenRoot(
        compute: (Relation) throws(SparkError) -> Computed
    ) throws(SparkError) -> Relation {
        // A LIMIT must not wait for a whole side.
        guard passes.contains(.smallSides) || passes.contains(.keyFilters),
            !graph.relations.contains(where: \.isEarlyLimit), !graph.numbersJoinedRows
        else { return graph.roots[0] }
        return try staged(graph.roots[0], compute)
    }

    private func staged(
        _ relation: Relation, _ compute: (Relation) throws(SparkError) -> Computed
    ) throws(SparkError) -> Relation {
        if let known = results[relation] { return known }

        var kind = relation.kind
        var inputs = relation.inputs
        var computed = Set<Int>()
        if case .join(let join) = kind, relation.isHashJoin {
            // The keys of a left side can make the right side of an outer join small.
            while let side = nextSide(of: join, inputs, except: computed) {
                let (rows, scan) = try compute(inputs[side])
                computed.insert(side)
                inputs[side] = scan
                guard isSmall(Double(rows.count), beside: inputs[1 - side], in: join),
                    rows.byteCount <= Self.bytesMax
                else { continue }

                let input = StaticInput(fields: scan.fields)
                input.rows = rows
                if passes.contains(.keyFilters), !computed.contains(1 - side) {
                    inputs[1 - side] = filtered(inputs[1 - side], by: input, side: side, of: join)
                }
                guard canShare(side, of: join) else { continue }
                inputs[side] = Relation(.spark(.staticRows(input)), fields: scan.fields)
                kind = .spark(.staticJoin(join))
                break
            }
        }

        for side in inputs.indices where !computed.contains(side) {
            inputs[side] = try staged(inputs[side], compute)
        }
        let result = inputs == relation.inputs ? relation : relation.copy(kind, inputs: inputs)
        results[relation] = result
        return result
    }

    // MARK: The small side

    /// Whether the lanes can join the other side's rows with this side, and forget them.
    private func canShare(_ side: Int, of join: JoinSpec) -> Bool {
        passes.contains(.smallSides) && join.kind.sidesThatNeedPartners.contains(side)
            && (side == 1 || join.kind != .semi)
    }

    /// The smallest side that is worth computing first.
    private func nextSide(of join: JoinSpec, _ inputs: [Relation], except computed: Set<Int>)
        -> Int?
    {
        let rows = inputs.map { estimates.rows(of: $0) ?? .infinity }
        let useful = [1, 0].filter { side in
            let filters =
                passes.contains(.keyFilters) && computed.isEmpty && !join.keys.isEmpty
                && join.kind.sidesThatNeedPartners.contains(1 - side)
                && 4 * rows[side] < rows[1 - side]
            return !computed.contains(side) && (filters || canShare(side, of: join))
                && isSmall(rows[side], beside: inputs[1 - side], in: join)
                && graph.hasOnlyReader(of: inputs[side])
        }
        func cost(_ side: Int) -> Double { rows[side] * Double(4 + inputs[side].fields.count) }
        return useful.min { cost($0) < cost($1) }
    }

    /// Each process builds its own table, which must cost less than shuffling the other side.
    private func isSmall(_ rows: Double, beside other: Relation, in join: JoinSpec) -> Bool {
        guard rows <= (join.keys.isEmpty ? Self.keylessRowsMax : Self.rowsMax) else { return false }
        return processCount == 1 || rows <= Self.smallRows
            || rows * Double(4 * processCount) <= estimates.rows(of: other) ?? .infinity
    }

    // MARK: Its keys

    /// - Parameter side: The side of `input`.
    private func filtered(_ other: Relation, by input: StaticInput, side: Int, of join: JoinSpec)
        -> Relation
    {
        guard join.kind.sidesThatNeedPartners.contains(1 - side) else { return other }

        return join.keys.reduce(other) { rows, key in
            let columns = [key.left, key.right]
            guard rows.fields[columns[1 - side]].type.hasExactKeys else { return rows }

            var filter = KeyFilter(
                column: columns[1 - side], source: input, sourceColumn: columns[side],
                matchesNull: key.matchesNull)
            filter.bounds = key.matchesNull ? nil : input.keys(in: columns[side])?.bounds
            return applying(filter, to: rows)
        }
    }

    /// Adds the filter as near to the scans as possible.
    private func applying(_ filter: KeyFilter, to relation: Relation) -> Relation {
        let sources = graph.isShared(relation) ? [] : relation.sources(of: filter)
        guard !sources.isEmpty else {
            return relation.copy(.spark(.keyFilter(filter)), inputs: [relation])
        }

        var inputs = relation.inputs
        for (input, column) in sources {
            var moved = filter
            moved.column = column
            inputs[input] = applying(moved, to: inputs[input])
        }
        return relation.replacingInputs(inputs)
    }
}

extension Relation {
    /// The columns of the inputs that a filter on this relation can test instead.
    fileprivate func sources(of filter: KeyFilter) -> [(input: Int, column: Int)] {
        let column = filter.column
        switch kind {
        case .filter(let condition) where condition.isDeterministic: return [(0, column)]
        case .project(let values) where values.allSatisfy(\.isDeterministic):
            let value = values[column].type.isInteger ? values[column].unwidened : values[column]
            guard value.type.storage == values[column].type.storage else { return [] }
            return value.columnIndex.map { [(0, $0)] } ?? []
        case .spark(.keyFilter): return [(0, column)]
        case .union: return inputs.indices.map { ($0, column) }
        case .aggregate(let keys, _) where column < keys.count: return [(0, keys[column])]
        case .spark(.deduplicate(let spec)) where spec.keys.contains(column): return [(0, column)]
        case .rank(let rank) where rank.partition.contains(column): return [(0, column)]
        case .over(let over) where over.partition.contains(column): return [(0, column)]
        case .join(let join) where join.timing == .unlimited:
            let width = inputs[0].fields.count
            let side = column < width ? 0 : 1
            // Removing a row of a padded side would give a padded row instead of none.
            guard side == 0 ? !join.kind.padsLeft : join.kind == .inner || join.kind == .right
            else { return [] }

            let own = column - side * width
            let key = join.keys.first { [$0.left, $0.right][side] == own }
            return [(side, own)] + (key.map { [(1 - side, [$0.left, $0.right][1 - side])] } ?? [])
        default: return []
        }
    }
}
