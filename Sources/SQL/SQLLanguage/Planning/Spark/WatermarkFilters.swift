/// Applies below a watermark what Spark applies there and `PredicatePushdown` does not: conditions
/// with subqueries or Python functions, and `ImpliedConditions`.
///
/// The pass changes no stateful operator, so checkpoints do not depend on it. A condition above
/// such an operator is copied instead of moved, because the state can hold rows that it rejects.
final class WatermarkFilters {
    /// A relation with a test below some of its watermarks.
    private struct Filtered {
        var relation: Relation
        /// Whether all its rows pass the test, including those from stored state.
        var isComplete = false
    }

    private let graph: PlanGraph
    private let marks = TimeMarks()
    private let paths: WatermarkPaths

    init(_ graph: PlanGraph) {
        self.graph = graph
        paths = WatermarkPaths(graph)
    }

    func rewrittenRoots() throws(ScriptError) -> [Relation] {
        var results: [Relation: Relation] = [:]
        for original in graph.relations where !paths.streams(of: original).isEmpty {
            var inputs = original.inputs.map { results[$0] ?? $0 }
            for side in inputs.indices where paths.isOnlyReader(inputs[side]) {
                for condition in try ImpliedConditions.of(original, onInput: side) {
                    inputs[side] = push(RowTest(condition), into: inputs[side]).relation
                }
            }
            results[original] = pushingOwnTests(of: original.replacingInputs(inputs))
        }
        return graph.roots.map { results[$0] ?? $0 }
    }

    private func pushingOwnTests(of relation: Relation) -> Relation {
        switch relation.kind {
        case .filter(let condition):
            var input = relation.inputs[0]
            var kept: [BoundExpression] = []
            for part in condition.conjuncts {
                let result = part.isDeterministicInSpark ? push(RowTest(part), into: input) : nil
                input = result?.relation ?? input
                if result?.isComplete != true { kept.append(part) }
            }
            return input === relation.inputs[0] ? relation : input.filtered(by: kept)
        case .join(let join) where [.inner, .semi, .anti].contains(join.kind):
            guard Self.isStaticSubquery(join, of: relation) else { return relation }

            let result = push(RowTest(join, of: relation), into: relation.inputs[0])
            if result.isComplete, join.kind != .inner { return result.relation }
            return relation.replacingInputs([result.relation, relation.inputs[1]])
        default: return relation
        }
    }

    private func push(_ test: RowTest, into relation: Relation) -> Filtered {
        if case .spark(.watermark(let time, _, _)) = relation.kind {
            guard !test.usedColumns.contains(time) else { return Filtered(relation: relation) }
            let input = test.applied(to: relation.inputs[0])
            return Filtered(relation: relation.replacingInputs([input]), isComplete: true)
        }

        // Equal operators share their state, so one of them must not get another input.
        let isStateful = Self.isStateful(relation)
        guard !paths.streams(of: relation).isEmpty, !isStateful || paths.isOnlyReader(relation)
        else {
            return Filtered(relation: relation)
        }

        let tests = passing(test, through: relation)
        var inputs = relation.inputs
        var isComplete = !isStateful && !tests.isEmpty
        for (side, test) in tests {
            let result = push(test, into: inputs[side])
            inputs[side] = result.relation
            isComplete = isComplete && result.isComplete
        }
        return Filtered(relation: relation.replacingInputs(inputs), isComplete: isComplete)
    }

    /// The equivalent tests of the inputs, by their index; none if the test must stay above.
    private func passing(_ test: RowTest, through relation: Relation) -> [Int: RowTest] {
        let used = test.usedColumns
        let width = relation.inputs[0].fields.count
        let readsOnlyFirst = used.allSatisfy { $0 < width }

        switch relation.kind {
        case .filter:
            // Within one WHERE clause, no condition stops another.
            return test.isAppliedLast || !relation.stopsSparkFilter(reading: used) ? [0: test] : [:]
        case .tableFunction: return readsOnlyFirst ? [0: test] : [:]
        case .union:
            return Dictionary(uniqueKeysWithValues: relation.inputs.indices.map { ($0, test) })
        case .project(let expressions):
            let moved = test.mapping { $0.substituting(expressions) }
            let fits = moved.operands.allSatisfy { $0.size <= SQLLimits.expressionSize }
            return fits && !relation.stopsSparkFilter(reading: used) ? [0: moved] : [:]
        case .aggregate(let keys, _):
            let columns = marks.of(relation)
            guard !used.isEmpty, used.allSatisfy({ $0 < keys.count && !columns[$0].isSession })
            else { return [:] }
            return [0: test.mapping { value in value.mappingColumns { keys[$0] } }]
        case .join(let join):
            if readsOnlyFirst { return join.kind.padsLeft ? [:] : [0: test] }
            if Self.isStaticSubquery(join, of: relation) {
                return [0: RowTest(join, of: relation, then: test)]
            }
            guard join.kind == .inner || join.kind == .right, used.allSatisfy({ $0 >= width })
            else { return [:] }
            return [1: test.mapping { value in value.mappingColumns { $0 - width } }]
        default: return [:]
        }
    }

    private static func isStaticSubquery(_ join: JoinSpec, of relation: Relation) -> Bool {
        join.origin == .subquery && !relation.inputs[1].isStreaming
            && join.condition?.isDeterministicInSpark != false
    }

    /// Covers only the operators that a test can pass.
    private static func isStateful(_ relation: Relation) -> Bool {
        switch relation.kind {
        case .aggregate: true
        case .join: relation.inputs.allSatisfy(\.isStreaming)
        default: false
        }
    }
}
