internal import SQLLanguage

// The functions whose values depend on the partition of a row.
extension Analysis {
    static let partitionFunctions: Set = ["spark_partition_id", "monotonically_increasing_id"]

    /// The plan in which those functions read the partitions, wherever Spark's are known.
    func resolvingPartitionIDs(in plan: Relation) throws -> Relation {
        try plan.rewritten { original, inputs in
            var relation = original.replacingInputs(inputs)
            guard inputs.count == 1 else { return relation }
            if case .spark(.python(let call)) = relation.kind {
                return try passingPartition(to: relation, call)
            }

            relation = markingFunctions(of: relation)
            let partition = BoundExpression.column(inputs[0].fields.count, .int)
            var showsPartition = false
            var needsOrder = false
            let kind = relation.kind.replacingCalls(includingPython: true) { call in
                if case .python(let function) = call.kind, function.needsPartition,
                    relation.canPassPartition(to: function)
                {
                    showsPartition = true
                    let seesOrder = function.takesSeries || function.pickled?.isSequential == true
                    if seesOrder, !relation.isStreaming { needsOrder = true }
                    return BoundExpression(
                        .python(function.takingPartition), call.operands + [partition],
                        type: call.type)
                }

                guard case .call(let kernel) = call.kind, call.operands.isEmpty else { return nil }
                if kernel == .partitionID {
                    showsPartition = true
                    return partition
                }

                guard kernel.numbersRows, !relation.isStreaming else { return nil }
                needsOrder = true
                return BoundExpression(call.kind, [partition], type: call.type)
            }
            guard showsPartition || needsOrder else { return relation }

            let found = try PartitionTracer(analysis: self, showsNumbers: true).trace(inputs[0])
            let isSingle = found.partitioning.chosenCount == 1
            guard showsPartition || !isSingle,
                var wide = try found.withPartitionIDs(keeping: inputs[0].fields.count)
            else { return relation }

            if needsOrder, !isSingle, !wide.isInPartitionOrder {
                wide = try wide.sortedByPartition()
            }
            return relation.reading(wide, as: kind)
        }
    }
}

extension PartitionedRows {
    /// Nil if Spark's partitions are not known.
    func withPartitionIDs(keeping width: Int) throws -> Relation? {
        guard partitioning.count != nil || partitioning.rule == .numbered,
            partitioning.rule != .even || !rows.isStreaming
        else { return nil }

        let count = partitioning.chosenCount
        let wide = try numbered(keeping: width, count: count ?? partitioning.limit)
        guard partitioning.rule != .hash else { return wide }

        // Later steps must not divide the rows again.
        var mark = Partitioning(
            partitioning.keepsRowsTogether ? .numbered : .sliced, count: count, columns: [width])
        mark.clustering = partitioning.clustering
        return wide.marked(mark)
    }
}

extension Relation {
    /// Whether the rows are known to come partition by partition, as they always do in Spark.
    fileprivate var isInPartitionOrder: Bool {
        switch kind {
        case .spark(.shares): true
        case .scan(let table, _): SparkConnector(table) == .range
        case .sort(let keys, _, _): keys.first.map { fields[$0.column] } == .partition
        case .spark(.partitioning(let mark)) where [.hash, .coalesced].contains(mark.rule): false
        case .project, .filter, .tableFunction, .spark(.observe), .spark(.partitioning):
            inputs[0].isInPartitionOrder
        default: false
        }
    }

    /// Sorts by the last column. A further column keeps the order within each partition.
    fileprivate func sortedByPartition() throws -> Relation {
        let last = fields.count - 1
        let position = try BoundExpression.rowPosition(after: reference(to: last))
        let all = fields + [SQLField("$position", .bigint)]
        let rows = Relation(.project(references + [position]), inputs: [self], fields: all)

        let order = [SortKey(last), SortKey(last + 1)]
        return Relation(.sort(order, limit: nil, offset: 0), inputs: [rows], fields: all)
            .marked(Partitioning(.sortedWithin))
    }
}
