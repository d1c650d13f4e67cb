internal import SQLLanguage

/// The rows of a relation with their partitioning.
struct PartitionedRows {
    /// The relation itself, or a copy that has the keys as further columns.
    var rows: Relation
    /// Its rule is never `range`, `coalesced` or `sortedWithin`.
    var partitioning: Partitioning

    init(_ rows: Relation, _ partitioning: Partitioning) {
        self.rows = rows
        self.partitioning = partitioning
    }

    /// The same partitioning for other rows, which have the keys in these columns.
    func moved(to rows: Relation, keys: some Sequence<Int>) -> Self {
        var result = Self(rows, partitioning)
        result.partitioning.keys = keys.map { SortKey($0) }
        return result
    }
}

extension Partitioning {
    /// What remains if the keys cannot be computed.
    var withoutKeys: Partitioning {
        guard !keys.isEmpty else { return self }
        return rule == .sliced ? Self(.even, count: count.map { min($0, limit) }) : Self(.whole)
    }

    fileprivate var keepsRowsTogether: Bool { [.hash, .numbered, .whole].contains(rule) }
}

/// Follows partitions through a bound plan. Rows that Spark keeps together are never separated.
struct PartitionTracer {
    let analysis: Analysis
    /// Whether the program reads the numbers of the partitions.
    var showsNumbers = false

    /// - Parameter sortsWithin: Whether the nearest sort keeps the partitions.
    func trace(_ relation: Relation, sortsWithin: Bool = false) throws -> PartitionedRows {
        func input() throws -> PartitionedRows { try trace(relation.inputs[0]) }
        func own(_ rule: Partitioning.Rule, _ columns: [Int] = []) -> PartitionedRows {
            PartitionedRows(relation, Partitioning(rule, columns: columns))
        }

        switch relation.kind {
        case .spark(.partitioning(let mark)): return try apply(mark, at: relation)
        case .scan(let table, _) where SparkConnector(table) == .kafka:
            return try kafkaPartitions(of: relation, table)
        case .project:
            return pass(try trace(relation.inputs[0], sortsWithin: sortsWithin), to: relation)
        case .filter, .tableFunction, .spark(.watermark), .spark(.observe):
            return pass(try input(), to: relation)
        case .sort(let order, nil, 0) where !order.isEmpty:
            guard sortsWithin else { return own(.sorted, order.map(\.column)) }
            let before = try input()
            return before.partitioning.rule == .sorted ? own(.whole) : pass(before, to: relation)
        case .sort: return PartitionedRows(relation, Partitioning(.whole, count: 1))
        case .over(let over) where over.partition.isEmpty:
            return PartitionedRows(relation, Partitioning(.whole, count: 1))
        case .over(let over):
            return try unshuffled(relation, by: over.partition) ?? own(.hash, over.partition)
        case .aggregate(let keys, _) where !keys.isEmpty:
            return try unshuffled(relation, by: keys) ?? own(.even)
        case .rank(let rank): return try unshuffled(relation, by: rank.partition) ?? own(.even)
        case .spark(.deduplicate(let spec)):
            return try unshuffled(relation, by: spec.keys) ?? own(.even)
        case .spark(.python(let call)):
            guard call.function.pickled?.evaluation == .frameIterator else { return own(.whole) }
            return PartitionedRows(relation, try input().partitioning.withoutKeys)
        case .join(let join): return try joined(relation, join)
        case .union:
            let isKeyed = try relation.inputs.contains {
                try trace($0).partitioning.keepsRowsTogether
            }
            return own(isKeyed ? .whole : .even)
        default: return own(.even)
        }
    }

    private func apply(_ mark: Partitioning, at relation: Relation) throws -> PartitionedRows {
        switch mark.rule {
        case .sortedWithin:
            return pass(try trace(relation.inputs[0], sortsWithin: true), to: relation)
        case .coalesced:
            var result = pass(try trace(relation.inputs[0]), to: relation)
            result.partitioning.limit = min(result.partitioning.limit, mark.count ?? .max)
            return result
        case .range:
            guard let count = mark.count, !relation.isStreaming else {
                return PartitionedRows(relation, Partitioning(.whole))
            }
            let sorted = try analysis.binder.sort(
                (relation, relation.names.map { .init($0) }), by: mark.keys.map(\.syntax))
            return PartitionedRows(
                sorted.withShares(of: count, keys: mark.columns),
                Partitioning(.numbered, count: count, columns: [relation.fields.count]))
        default: return PartitionedRows(relation, mark)
        }
    }

    /// Spark reads each partition of each topic in one task.
    private func kafkaPartitions(of scan: Relation, _ table: TableDefinition) throws
        -> PartitionedRows
    {
        let keys = ["topic", "partition"].compactMap { scan.names.firstIndex(of: $0) }
        let isOneTopic = table[option: "subscribe"]?.contains(",") == false
        guard !table.isStream || showsNumbers && isOneTopic else {
            return PartitionedRows(scan, Partitioning(.even))
        }
        guard showsNumbers, !isOneTopic else {
            return PartitionedRows(scan, Partitioning(.numbered, columns: keys.suffix(1)))
        }

        return PartitionedRows(
            try analysis.appending(.position(among: keys), to: scan),
            Partitioning(.numbered, columns: [scan.fields.count]))
    }

    /// The partitions of an operator that leaves each row in the partition of its input.
    private func pass(_ input: PartitionedRows, to relation: Relation) -> PartitionedRows {
        let keys = input.partitioning.columns
        let copies = keys.compactMap { key -> Int? in
            switch relation.kind {
            case .project(let values): values.firstIndex { $0.columnIndex == key }
            case .aggregate(let groups, _): groups.firstIndex(of: key)
            default: key
            }
        }
        if input.rows === relation.inputs[0], copies.count == keys.count {
            return input.moved(to: relation, keys: copies)
        }

        // With further columns, the plan would compute persisted rows again.
        guard !analysis.environment.isPersisted(relation),
            let wide = relation.passing(keys, of: input.rows, for: relation.inputs[0])
        else { return PartitionedRows(relation, input.partitioning.withoutKeys) }
        return input.moved(to: wide, keys: relation.fields.count..<wide.fields.count)
    }

    /// The partitions of an operator that groups rows; nil if Spark shuffles its input.
    private func unshuffled(_ relation: Relation, by columns: [Int]) throws -> PartitionedRows? {
        let input = try trace(relation.inputs[0])
        guard input.partitioning.keepsRowsTogether else { return nil }
        if input.partitioning.columns.allSatisfy(columns.contains) {
            return pass(input, to: relation)
        }

        // The columns can determine a key that is not among them.
        let isUnknown = input.rows !== relation.inputs[0] && input.partitioning.count != nil
        return isUnknown ? PartitionedRows(relation, Partitioning(.whole)) : nil
    }

    /// A side keeps its partitions if Spark broadcasts the other one, or joins on their keys.
    private func joined(_ relation: Relation, _ join: JoinSpec) throws -> PartitionedRows {
        let whole = PartitionedRows(relation, Partitioning(.whole))
        let width = relation.inputs[0].fields.count
        let left = try trace(relation.inputs[0])
        if left.partitioning.keepsRowsTogether {
            let isKept = left.rows === relation.inputs[0] && ![.right, .full].contains(join.kind)
            return isKept ? PartitionedRows(relation, left.partitioning) : whole
        }

        let right = try trace(relation.inputs[1])
        guard right.partitioning.keepsRowsTogether, right.partitioning.count != 1,
            join.kind.hasRightColumns
        else { return PartitionedRows(relation, Partitioning(.even)) }
        guard right.rows === relation.inputs[1], [.inner, .right].contains(join.kind) else {
            return whole
        }
        return right.moved(to: relation, keys: right.partitioning.columns.map { $0 + width })
    }
}
