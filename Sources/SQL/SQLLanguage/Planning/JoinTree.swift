/// Arranges neighboring inner joins by the estimated sizes of their results. It repeatedly joins
/// the two parts that have an equality and give the fewest rows.
package struct JoinTree {
    /// Some joined tables. Columns are numbered through all tables in their written order.
    private struct Part {
        let relation: Relation
        let columns: [Int]
    }

    /// The time to plan grows with the cube of the tables.
    private static let tablesMax = 24
    /// Estimates are rough, so the written order stays unless it has clearly more rows.
    private static let gainMin = 1.2

    private let graph: PlanGraph
    private let estimates: RowEstimates
    private var parts: [Part] = []
    private var conditions: [BoundExpression] = []
    private var columnCount = 0
    /// The rows of all joins in their written order.
    private var writtenRows = 0.0

    /// - Parameter graph: A plan whose filters are pushed down.
    package static func reordered(_ graph: PlanGraph, by estimates: RowEstimates) -> PlanGraph {
        var results: [Relation: Relation] = [:]
        func rewritten(_ relation: Relation) -> Relation {
            if let known = results[relation] { return known }

            var tree = JoinTree(graph: graph, estimates: estimates)
            let result =
                tree.reordered(relation, rewritten)
                ?? relation.replacingInputs(relation.inputs.map(rewritten))
            results[relation] = result
            return result
        }
        return PlanGraph(graph.roots.map(rewritten))
    }

    private init(graph: PlanGraph, estimates: RowEstimates) {
        self.graph = graph
        self.estimates = estimates
    }

    /// - Returns: nil if the relation is no inner join, or if its order stays.
    private mutating func reordered(_ root: Relation, _ rewritten: (Relation) -> Relation)
        -> Relation?
    {
        guard Self.isMovableJoin(root), estimates.rows(of: root) != nil else { return nil }
        let written = add(root, isRoot: true)
        guard (3...Self.tablesMax).contains(parts.count) else { return nil }

        parts = parts.map { Part(relation: rewritten($0.relation), columns: $0.columns) }
        var rows = 0.0
        while parts.count > 1 {
            guard let added = joinSmallestPair() else { return nil }
            rows += added
        }
        guard rows * Self.gainMin < writtenRows else { return nil }

        let places = Dictionary(uniqueKeysWithValues: zip(parts[0].columns, 0...))
        let columns = written.compactMap { places[$0] }.map(parts[0].relation.reference)
        return root.copy(.project(columns), inputs: [parts[0].relation])
    }

    /// A condition that can fail may be protected by an earlier join.
    private static func isMovableJoin(_ relation: Relation) -> Bool {
        guard case .join(let join) = relation.kind else { return false }
        return join.kind == .inner && join.timing == .unlimited
            && join.condition?.isMovable != false
    }

    /// Collects the tables and the conditions.
    /// - Returns: the numbers of the relation's columns.
    private mutating func add(_ relation: Relation, isRoot: Bool = false) -> [Int] {
        guard isRoot || hasJoin(relation) else {
            let columns = Array(columnCount..<columnCount + relation.fields.count)
            parts.append(Part(relation: relation, columns: columns))
            columnCount += columns.count
            return columns
        }

        let columns = relation.inputs.flatMap { add($0) }
        guard case .join(let join) = relation.kind else {
            return relation.rowExpressions.compactMap(\.columnIndex).map { columns[$0] }
        }
        conditions += (join.condition?.conjuncts ?? []).map { $0.mappingColumns { columns[$0] } }
        writtenRows += estimates.rows(of: relation) ?? 0
        return columns
    }

    /// Whether the relation is such a join, possibly below selections of its columns.
    private func hasJoin(_ relation: Relation) -> Bool {
        guard !graph.isShared(relation) else { return false }
        guard case .project(let values) = relation.kind else { return Self.isMovableJoin(relation) }
        return values.allSatisfy { $0.columnIndex != nil } && hasJoin(relation.inputs[0])
    }

    /// - Returns: the rows of the new join; nil if no pair has keys with statistics.
    private mutating func joinSmallestPair() -> Double? {
        var best: (rows: Double, pair: [Int], part: Part, open: [BoundExpression])?
        for second in parts.indices {
            for first in 0..<second {
                let (part, open) = joined(parts[first], parts[second])
                guard estimates.knowsKeys(of: part.relation),
                    let rows = estimates.rows(of: part.relation), rows < best?.rows ?? .infinity
                else { continue }
                best = (rows, [first, second], part, open)
            }
        }
        guard let best else { return nil }

        parts.remove(at: best.pair[1])
        parts[best.pair[0]] = best.part
        conditions = best.open
        return best.rows
    }

    /// The smaller part is the right side.
    /// - Returns: also the conditions that need further tables.
    private func joined(_ first: Part, _ second: Part) -> (Part, open: [BoundExpression]) {
        let sizes = [first, second].map { estimates.rows(of: $0.relation) ?? 0 }
        let sides = sizes[0] < sizes[1] ? [second, first] : [first, second]
        let columns = sides.flatMap(\.columns)
        let places = Dictionary(uniqueKeysWithValues: zip(columns, 0...))
        let (own, open) = conditions.divided { $0.usedColumns.allSatisfy { places[$0] != nil } }

        let mapped = own.map { $0.mappingColumns { places[$0] ?? 0 } }
        let relation = Relation(
            .join(JoinSpec(.inner, condition: mapped.isEmpty ? nil : .all(mapped))),
            inputs: sides.map(\.relation), fields: sides.flatMap(\.relation.fields))
        return (Part(relation: relation, columns: columns), open)
    }
}
