internal import SQLLanguage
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

    package init(rows: DataFrame) { self.rows = rows }
}

extension FramePlanner {
    /// - Parameter parallelism: The number of partitions if the program has not chosen one.
    package func partitioned(
        _ frame: DataFrame, parallelism: Int = 1
    ) throws(SparkError) -> PartitionedFrame {
        try reportingErrors { try analysis().partitioned(frame, parallelism: parallelism) }
    }

    /// What the id of a DataFrame's stored rows must end with, so that they keep their partitions.
    /// Executors get the id with the plan.
    package func partitioningSuffix(of frame: DataFrame) throws(SparkError) -> String {
        let found = try reportingErrors {
            try PartitionTracer(analysis: analysis()).trace(frame.relation)
        }
        let kept =
            found.rows === frame.relation ? found.partitioning : found.partitioning.withoutKeys
        guard kept != Partitioning(.even) else { return "" }

        let numbers = [kept.count ?? 0, kept.limit] + kept.columns
        return "@\(kept.rule.rawValue)" + numbers.map { "@\($0)" }.joined()
    }
}

// The steps and the consumers that read the partitions of a DataFrame.
extension Analysis {
    /// - Parameter id: Can end with a `partitioningSuffix`.
    func storedFrame(id: String) throws -> Frame {
        let frame = Frame(try environment.remoteRelation(id: id))
        let words = id.split(separator: "@").dropFirst()
        let numbers = words.compactMap { Int($0) }
        guard let rule = words.first.flatMap({ Partitioning.Rule(rawValue: String($0)) }) else {
            return frame
        }

        var mark = Partitioning(
            rule, count: numbers[0] > 0 ? numbers[0] : nil, columns: Array(numbers[2...]))
        mark.limit = numbers[1]
        return frame.marked(mark)
    }

    func partitioned(_ frame: DataFrame, parallelism: Int) throws -> PartitionedFrame {
        var result = PartitionedFrame(rows: frame)
        let isMarked = PlanGraph([frame.relation]).relations.contains(where: \.isPartitioningMark)
        guard isMarked || parallelism > 1 else { return result }

        let found = try PartitionTracer(analysis: self).trace(frame.relation)
        let partitioning = found.partitioning
        let count = min(partitioning.count ?? parallelism, partitioning.limit)
        guard count > 1, partitioning.rule != .whole,
            partitioning.rule == .even || !frame.isStreaming,
            !partitioning.columns.contains(where: { found.rows.fields[$0].type.containsMap })
        else { return result }

        result.count = count
        result.isChosen = partitioning.count != nil
        guard partitioning.rule != .even else { return result }

        result.key = partitioning.rule == .sorted ? .run : .number
        result.rows = DataFrame(
            try appending(
                partitioning.key(count: count), to: found.rows, keeping: frame.schema.count),
            schema: frame.schema + [SparkField("$partition", .int)])
        return result
    }

    /// The plan with `spark_partition_id()` replaced wherever Spark's partitions are known.
    func resolvingPartitionIDs(in plan: Relation) throws -> Relation {
        try plan.rewritten { original, inputs in
            let relation = original.replacingInputs(inputs)
            guard inputs.count == 1 else { return relation }

            var isFound = false
            let kind = relation.kind.replacingCalls { call in
                guard case .call(.partitionID) = call.kind else { return nil }
                isFound = true
                return .column(inputs[0].fields.count, call.type)
            }
            guard isFound, let wide = try withPartitionIDs(inputs[0]) else { return relation }
            return relation.reading(wide, as: kind)
        }
    }

    private func withPartitionIDs(_ rows: Relation) throws -> Relation? {
        let found = try PartitionTracer(analysis: self, showsNumbers: true).trace(rows)
        let partitioning = found.partitioning
        let width = rows.fields.count
        guard partitioning.count != nil || partitioning.rule == .numbered,
            partitioning.rule != .even || !rows.isStreaming
        else { return nil }

        let count = min(partitioning.count ?? .max, partitioning.limit)
        let wide =
            partitioning.rule == .even
            ? rows.withShares(of: count)
            : try appending(partitioning.key(count: count), to: found.rows, keeping: width)
        guard partitioning.rule != .hash else { return wide }

        // Later steps must not divide the rows again.
        let chosen = partitioning.count == nil ? nil : count
        return wide.marked(Partitioning(.numbered, count: chosen, columns: [width]))
    }

    /// The first columns of a relation, or all, and then a value as an INT.
    func appending(_ value: ExpressionSyntax, to rows: Relation, keeping width: Int? = nil) throws
        -> Relation
    {
        let kept = (0..<(width ?? rows.fields.count)).map { ExpressionSyntax(.column($0)) }
        let items = SelectSyntax(kept + [value.cast(to: .int).named("$partition")])
        return try binder.select(items, over: (rows, rows.names.map { .init($0) })).relation
    }
}
