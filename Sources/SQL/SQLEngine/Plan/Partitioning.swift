/// How Spark divides rows into partitions. In a bound plan, it marks a step such as `repartition`.
/// The planner removes the marks, because lanes do not follow them.
package struct Partitioning: Hashable, Sendable {
    /// What decides the partition of a row.
    package enum Rule: String, Sendable {
        /// Any even division will do.
        case even
        /// Spark's hash of the keys.
        case hash
        /// Each partition has a range of the keys.
        case range
        /// The rows are in the order of the keys, and can be divided wherever those change.
        case sorted
        /// The key is the number of the partition.
        case numbered
        /// The same, but no rows belong together.
        case sliced
        /// Rows belong together in an unknown way, so there is one partition.
        case whole
        /// The input's partitions, merged to at most `count`.
        case coalesced
        /// The partitions before the nearest sort.
        case sortedWithin
    }

    package var rule: Rule
    /// Nil unless the program has chosen it.
    package var count: Int?
    package var keys: [SortKey]
    /// Values of a row that decide its partition, so that grouping by them needs no shuffle. They
    /// can remain after the keys were dropped. In a mark, nil stands for the keys.
    package var clustering: [BoundExpression]?
    /// The argument of a later `coalesce`.
    package var limit = Int.max

    package init(_ rule: Rule, count: Int? = nil, columns: [Int] = []) {
        self.rule = count == 1 ? .whole : rule
        self.count = count
        keys = count == 1 ? [] : columns.map { SortKey($0) }
    }

    package var columns: [Int] { keys.map(\.column) }
}

extension Relation {
    package func marked(_ partitioning: Partitioning) -> Relation {
        Relation(.spark(.partitioning(partitioning)), inputs: [self], fields: fields, at: position)
    }

    package var isPartitioningMark: Bool {
        if case .spark(.partitioning) = kind { true } else { false }
    }
}

extension PlanGraph {
    /// The roots without the marks of `Partitioning`.
    package var unmarkedRoots: [Relation] {
        guard relations.contains(where: \.isPartitioningMark) else { return roots }

        return rewritten { $0.isPartitioningMark ? $1[0] : $0.replacingInputs($1) }
    }
}
