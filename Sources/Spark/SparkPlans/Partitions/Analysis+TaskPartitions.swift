internal import SQLLanguage

// Passes the partition of each row to the Python functions that read it from `TaskContext`.
// udf/task_context.py warns if a function reads a partition that it did not get.
extension Analysis {
    /// A pandas step with the partition as a further key, if that is needed and known.
    func passingPartition(to relation: Relation, _ call: PythonGroupCall) throws -> Relation {
        guard call.function.needsPartition, call.state == nil, relation.canCarryKeys else {
            return relation
        }

        let tracer = PartitionTracer(analysis: self, showsNumbers: true)
        let found =
            try call.function.pickled?.evaluation == .frameIterator
            ? tracer.trace(relation.inputs[0])
            : tracer.unshuffledInput(of: relation, by: Array(0..<call.keyCount))
        guard let wide = try found?.withPartitionIDs(keeping: call.input.count) else {
            return relation
        }

        let keyed = call.addingKey(PickledFunction.partitionKeyword)
        return relation.grouping(wide, alsoBy: call.input.count, as: keyed)
            .selecting(Array(relation.fields.indices))
    }
}

extension Analysis {
    /// Marks the scalar functions of a batch operator whose results can depend on how rows are
    /// divided. As in Spark, each partition that the program chose then has its own calls.
    func markingFunctions(of relation: Relation) -> Relation {
        guard !relation.isStreaming else { return relation }

        lazy var count =
            (try? PartitionTracer(analysis: self).trace(relation.inputs[0]))?.partitioning
            .chosenCount
        var isChanged = false
        let kind = relation.kind.replacingCalls(includingPython: true) { call in
            guard case .python(var function) = call.kind, function.seesPartitions,
                var pickled = function.pickled
            else { return nil }

            pickled.followsPartitions = count ?? 1 > 1
            pickled.isSequential =
                pickled.memory == .sequence || pickled.memory == .variables && count != nil
            guard pickled != function.pickled else { return nil }

            isChanged = true
            function.pickled = pickled
            return BoundExpression(.python(function), call.operands, type: call.type)
        }
        return isChanged ? relation.with(kind, inputs: relation.inputs) : relation
    }
}

extension PythonFunction {
    /// Whether it is a scalar function that can notice the end of a partition, and is not marked.
    var seesPartitions: Bool {
        guard let pickled, !pickled.followsPartitions, !pickled.isSequential else { return false }
        return takesSeries
            || [.rows, .arrowRows].contains(pickled.evaluation) && pickled.memory != .none
    }

    /// Whether it follows partitions or names `partitionId`, and does not get the partition yet.
    var needsPartition: Bool {
        guard let pickled, pickled.evaluation != .aggregate,
            !pickled.keywords.contains(PickledFunction.partitionKeyword)
        else { return false }

        if pickled.followsPartitions { return true }

        // The code precedes the function's variables, which can be large.
        let name = Array("partitionId".utf8)
        return pickled.code.prefix(256 << 10).withUnsafeBufferPointer { code in
            code.indices.contains { code[$0] == name[0] && code[$0...].starts(with: name) }
        }
    }

    /// The scalar function with the partition as its last argument.
    var takingPartition: Self {
        var function = self
        function.parameters.append(Parameter(.int, acceptsNull: true))
        function.pickled?.keywords.append(PickledFunction.partitionKeyword)
        return function
    }
}

extension PythonGroupCall {
    /// The call with a further key that only later steps read.
    var carryingKey: Self { addingKey("$key") }

    /// The function does not get a key that has a keyword.
    fileprivate func addingKey(_ keyword: String) -> Self {
        var function = function
        function.pickled?.keywords.append(keyword)

        var fields = input
        fields.insert(.partition, at: keyCount)
        return Self(function, input: fields, keyCount: keyCount + 1, state: state)
    }
}

extension Relation {
    /// Whether a scalar function of this operator can get the partition.
    func canPassPartition(to function: PythonFunction) -> Bool {
        guard isStreaming else { return true }

        // Another operator would need a further project, which can change a later join's state.
        // An iterator function requires sorted rows.
        guard case .project = kind else { return false }
        return function.pickled?.evaluation != .seriesIterator && canCarryKeys
    }

    /// This pandas step over a wider copy of its input. The new key follows its own columns.
    /// - Parameter call: Has that key as its last one.
    func grouping(_ wide: Relation, alsoBy key: Int, as call: PythonGroupCall) -> Relation {
        var columns = Array(inputs[0].fields.indices)
        columns.insert(key, at: call.keyCount - 1)

        let rows = wide.selecting(columns)
        let all = rows.fields + call.function.results
        return Relation(.spark(.python(call)), inputs: [rows], fields: all)
            .movingToEnd(call.keyCount - 1..<call.keyCount)
    }
}
