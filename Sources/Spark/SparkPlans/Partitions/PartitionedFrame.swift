package import SQLLanguage
package import SparkWire

/// A DataFrame for a consumer of its partitions, such as a write or an RDD.
package struct PartitionedFrame {
    /// The meaning of a column after those of the DataFrame.
    package enum Key {
        /// There is none. The partitions are consecutive, and of about equal size.
        case absent
        /// It is the number of the row's partition.
        case number
        /// The partitions are consecutive, and end only where it changes.
        case run
    }

    package var rows: DataFrame
    package var count = 1
    package var key = Key.absent
    /// Whether the program has chosen `count`.
    package var isChosen = false
    /// Whether the program has asked for nothing, so that any rows can form a partition.
    package var isOpen = true

    package init(rows: DataFrame) { self.rows = rows }
}

extension FramePlanner {
    /// - Parameter parallelism: The number of partitions if the program has not chosen one.
    package func partitioned(
        _ frame: DataFrame, parallelism: Int = 1
    ) throws(SparkError) -> PartitionedFrame {
        try reportingErrors { try analysis().partitioned(frame, parallelism: parallelism) }
    }

    /// What a cache of the relation must store so that it keeps its partitions: the relation
    /// itself, or one with their keys as further columns.
    package func withPartitionKeys(_ relation: Relation) throws(SparkError) -> Relation {
        try reportingErrors { try PartitionTracer(analysis: analysis()).trace(relation).rows }
    }

    /// How to store a DataFrame so that it keeps its partitions.
    /// - Returns: the rows, and what their id must end with. Executors get the id with the plan.
    package func storedForm(of frame: DataFrame) throws(SparkError)
        -> (rows: DataFrame, suffix: String)
    {
        let found = try reportingErrors { try analysis().consumedPartitions(of: frame.relation) }
        guard found.partitioning != Partitioning(.even) else { return (frame, "") }
        return (frame.widened(to: found.rows), found.partitioning.suffix(width: frame.schema.count))
    }

    /// The same for the rows of an RDD, which end with the number of their partition.
    package static func storedForm(ofRDD schema: [SparkField], partitions: Int)
        -> (schema: [SparkField], suffix: String)
    {
        var slices = Partitioning(.sliced, columns: [schema.count])
        slices.count = max(partitions, 1)
        let number = SparkField(SQLField.partition.name, .int)
        return (schema + [number], slices.suffix(width: schema.count))
    }
}

extension Partitioning {
    /// - Parameter width: The number of columns, without the keys that were added.
    fileprivate func suffix(width: Int) -> String {
        let numbers = [count ?? 0, limit, width] + columns
        return "@\(rule.rawValue)" + numbers.map { "@\($0)" }.joined()
    }
}

// The steps and the consumers that read the partitions of a DataFrame.
extension Analysis {
    /// - Parameter id: Can end with the suffix of a `storedForm`.
    func storedFrame(id: String) throws -> Frame {
        let stored = try environment.remoteRelation(id: id)
        let words = id.split(separator: "@").dropFirst()
        let numbers = words.compactMap { Int($0) }
        guard let rule = words.first.flatMap({ Partitioning.Rule(rawValue: String($0)) }) else {
            return Frame(stored)
        }

        var mark = Partitioning(rule, columns: Array(numbers[3...]))
        mark.count = numbers[0] > 0 ? numbers[0] : nil
        mark.limit = numbers[1]

        let schema = Array(stored.schema.prefix(numbers[2]))
        return Frame(stored.relation.marked(mark).selecting(Array(schema.indices)), schema: schema)
    }

    func partitioned(_ frame: DataFrame, parallelism: Int) throws -> PartitionedFrame {
        var result = PartitionedFrame(rows: frame)
        let isMarked = PlanGraph([frame.relation]).relations.contains(where: \.isPartitioningMark)
        guard isMarked || parallelism > 1 else { return result }

        let found = try consumedPartitions(of: frame.relation)
        let partitioning = found.partitioning
        let count = min(partitioning.count ?? parallelism, partitioning.limit)
        result.isOpen = partitioning == Partitioning(.even)
        guard count > 1, partitioning.rule != .whole,
            !partitioning.columns.contains(where: { found.rows.fields[$0].type.containsMap })
        else { return result }

        result.count = count
        result.isChosen = partitioning.count != nil
        guard partitioning.rule != .even else { return result }

        result.key = partitioning.rule == .sorted ? .run : .number
        result.rows = frame.widened(
            to: try found.numbered(keeping: frame.schema.count, count: count))
        return result
    }
}
