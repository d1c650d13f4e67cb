/// What is known about a table before it is read.
package struct TableStatistics: Codable, Sendable {
    package var rows: Int
    /// The lowest and the highest value of some columns with integer storage, by their index.
    package var bounds: [Int: ClosedRange<Int64>] = [:]
    /// Whether a second scan gives the same rows, and costs less than keeping those of the first.
    package var isRepeatable: Bool

    package init(rows: Int, isRepeatable: Bool) {
        self.rows = rows
        self.isRepeatable = isRepeatable
    }
}

/// Estimates the sizes of relations, before or after their operators are selected. It assumes that
/// values are spread evenly, and that a key of a join refers to the side with fewer distinct keys.
package final class RowEstimates {
    /// The values of a column in its table, whatever filters on other columns have removed.
    private struct Values {
        var distinct: Double?
        var bounds: ClosedRange<Int64>?
        var tableRows: Double
    }

    private struct Estimate {
        var rows: Double
        var columns: [Values]
    }

    private typealias Keys = [(left: Int?, right: Int?)]

    private let statistics: (TableDefinition) -> TableStatistics?
    private var known: [Relation: Estimate?] = [:]

    package init(statistics: @escaping (TableDefinition) -> TableStatistics?) {
        self.statistics = statistics
    }

    /// Nil if the relation reads a table of unknown size.
    package func rows(of relation: Relation) -> Double? { estimate(relation)?.rows }

    /// Whether statistics say how many distinct keys a join has. Otherwise its result can be much
    /// larger than the estimate.
    func knowsKeys(of relation: Relation) -> Bool {
        guard case .join(let join) = relation.kind, let left = estimate(relation.inputs[0]),
            let right = estimate(relation.inputs[1])
        else { return false }

        return Self.parts(of: join, width: left.columns.count).keys.contains { key in
            key.left.flatMap { left.columns[$0].distinct } != nil
                && key.right.flatMap { right.columns[$0].distinct } != nil
        }
    }

    private func estimate(_ relation: Relation) -> Estimate? {
        if let result = known[relation] { return result }

        let inputs = relation.inputs.compactMap(estimate)
        var result = inputs.count == relation.inputs.count ? compute(relation, inputs) : nil
        if let found = result {
            let rows = min(max(found.rows, 1), 1e18)
            let computed = repeatElement(Values(tableRows: rows), count: relation.fields.count)
            let columns = (found.columns + computed).prefix(relation.fields.count)
            result = Estimate(rows: rows, columns: Array(columns))
        }
        known[relation] = .some(result)
        return result
    }

    /// The result may lack its last columns.
    private func compute(_ relation: Relation, _ inputs: [Estimate]) -> Estimate? {
        switch relation.kind {
        case .scan(let table, let columns): return statistics(table).map { Self.scan(columns, $0) }
        case .values(let rows): return Estimate(rows: Double(rows.count), columns: [])
        case .union: return Estimate(rows: inputs.reduce(0) { $0 + $1.rows }, columns: [])
        case .join(let join): return Self.join(join, inputs[0], inputs[1])
        default: return inputs.first.map { Self.step(relation.kind, $0) }
        }
    }

    private static func scan(_ columns: [ScanColumn], _ table: TableStatistics) -> Estimate {
        let rows = Double(table.rows)
        let values = columns.map { column -> Values in
            guard case .path(let path) = column, path.count == 1, let bounds = table.bounds[path[0]]
            else { return Values(tableRows: rows) }
            return Values(distinct: min(bounds.size, max(rows, 1)), bounds: bounds, tableRows: rows)
        }
        return Estimate(rows: rows, columns: values)
    }

    private static func step(_ kind: Relation.Kind, _ input: Estimate) -> Estimate {
        var result = input
        switch kind {
        case .filter(let condition): apply(condition.conjuncts, to: &result)
        case .project(let values):
            result.columns = values.map { value in
                value.unwidened.columnIndex.map { input.columns[$0] }
                    ?? Values(tableRows: input.rows)
            }
        case .aggregate(let keys, _):
            result.columns = keys.map { input.columns[$0] }
            result.rows = min(
                result.columns.reduce(1) { $0 * ($1.distinct ?? input.rows) }, input.rows)
        case .sort(_, let limit?, _): result.rows = min(input.rows, Double(limit))
        case .tableFunction: result.rows *= 4
        case .spark(.keyFilter(let filter)):
            let values = input.columns[filter.column]
            let keys = Double(filter.source.rows?.count ?? .max)
            let distinct = max(values.distinct ?? values.tableRows, 1)
            result.rows *= min(keys / distinct, 1)
            result.columns[filter.column].distinct = max(min(keys, distinct), 1)
        case .sort, .rank, .over, .spark(.deduplicate), .spark(.observe): break
        default: result.columns = []
        }
        return result
    }

    // MARK: Joins

    private static func parts(of join: JoinSpec, width: Int)
        -> (keys: Keys, others: [BoundExpression])
    {
        var keys: Keys = join.keys.map { ($0.left, $0.right) }
        var others: [BoundExpression] = []
        for condition in join.condition?.conjuncts ?? [] {
            if let key = JoinDraft.Key(condition, width: width) {
                keys.append((key.left.unwidened.columnIndex, key.right.unwidened.columnIndex))
            } else {
                others.append(condition)
            }
        }
        return (keys, others)
    }

    private static func join(_ join: JoinSpec, _ left: Estimate, _ right: Estimate) -> Estimate {
        func distinctKeys(_ columns: [Int?], of side: Estimate) -> Double {
            let values = columns.map { $0.map { side.columns[$0] } ?? Values(tableRows: side.rows) }
            let product = values.reduce(1) { $0 * ($1.distinct ?? $1.tableRows) }
            return max(min(product, values.map(\.tableRows).max() ?? 1), 1)
        }

        let (keys, others) = parts(of: join, width: left.columns.count)
        let distinct = min(
            distinctKeys(keys.map { $0.left }, of: left),
            distinctKeys(keys.map { $0.right }, of: right))
        var pairs = Estimate(
            rows: left.rows * right.rows / distinct, columns: left.columns + right.columns)
        apply(others, to: &pairs)

        switch join.kind {
        case .inner: break
        case .left: pairs.rows = max(pairs.rows, left.rows)
        case .right: pairs.rows = max(pairs.rows, right.rows)
        case .full: pairs.rows = max(pairs.rows, left.rows + right.rows)
        case .semi: return Estimate(rows: min(pairs.rows, left.rows), columns: left.columns)
        case .anti, .mark: return left
        }
        return pairs
    }

    // MARK: Conditions

    /// Each range narrows its column, because the two ends of a range are not independent.
    private static func apply(_ conditions: [BoundExpression], to estimate: inout Estimate) {
        for condition in conditions {
            guard let (column, range) = range(of: condition),
                let old = estimate.columns[column].bounds
            else {
                estimate.rows *= share(of: condition, in: estimate)
                continue
            }
            let new = old.clamped(to: range)
            estimate.rows *= max(new.size / old.size, 1 / (estimate.columns[column].distinct ?? 1))
            estimate.columns[column].bounds = new
        }
    }

    /// The values that a comparison with a constant accepts, within one at each end.
    private static func range(of condition: BoundExpression) -> (Int, ClosedRange<Int64>)? {
        guard let comparison = condition.comparison else { return nil }

        for test in [comparison, comparison.mirrored] {
            guard let column = test.left.unwidened.columnIndex,
                let value = test.right.unwidened.literalValue?.integerValue
            else { continue }
            switch test.name {
            case "=": return (column, value...value)
            case "<", "<=": return (column, Int64.min...value)
            case ">", ">=": return (column, value...Int64.max)
            default: return nil
            }
        }
        return nil
    }

    /// The share of the rows that satisfy a condition.
    private static func share(of condition: BoundExpression, in estimate: Estimate) -> Double {
        func share(ofAll part: BoundExpression) -> Double {
            var filtered = estimate
            apply(part.conjuncts, to: &filtered)
            return estimate.rows > 0 ? filtered.rows / estimate.rows : 0
        }

        let operands = condition.operands
        let column = operands.first?.unwidened.columnIndex
        let ofOneValue = 1 / (column.flatMap { estimate.columns[$0].distinct } ?? 12)
        switch condition.callName ?? "" {
        case "OR": return 1 - operands.reduce(1) { $0 * (1 - share(ofAll: $1)) }
        case "NOT": return max(1 - share(ofAll: operands[0]), 0.1)
        case "=", "IS NOT DISTINCT FROM": return ofOneValue
        case "IN": return min(ofOneValue * Double(operands.count - 1), 0.5)
        case "<>": return 0.9
        case "LIKE", "STARTSWITH", "ENDSWITH", "CONTAINS", "IS NULL": return 0.1
        default: return 0.4
        }
    }
}

extension ClosedRange<Int64> {
    fileprivate var size: Double { Double(upperBound) - Double(lowerBound) + 1 }
}
