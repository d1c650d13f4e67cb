// Where Spark's optimizer stops moving a filter. That decides whether it passes a watermark.
extension Relation {
    /// Whether a filter that reads these columns stays above this project or filter.
    func stopsSparkFilter(reading columns: Set<Int>) -> Bool {
        guard rowExpressions.allSatisfy(\.isDeterministicInSpark) else { return true }
        guard case .project(let expressions) = kind else { return false }
        return columns.contains { expressions[$0].matchesPattern }
    }

    /// Whether this is a join with a subquery that Spark moves as a part of its filter.
    var joinsStaticSubquery: Bool {
        guard case .join(let join) = kind, case .subquery = join.origin else { return false }
        return !inputs[1].isStreaming && join.condition?.isDeterministicInSpark != false
    }

    var isSparkWatermark: Bool {
        if case .spark(.watermark) = kind { true } else { false }
    }
}

extension PlanGraph {
    /// The relations that are or that read one of Spark's watermarks.
    var watermarked: Set<Relation> {
        relations.reduce(into: []) { found, relation in
            guard relation.isSparkWatermark || !found.isDisjoint(with: relation.inputs) else {
                return
            }
            found.insert(relation)
        }
    }

    /// The roots, with NULL for each unused column that would stop a filter. Spark prunes it first,
    /// and separately for each reader.
    var rootsWithoutUnusedBarriers: [Relation] {
        let steps = watermarked.filter { !$0.isSparkWatermark }
        guard steps.contains(where: { $0.stopsSparkFilter(reading: []) }) else { return roots }

        func unshared(_ step: Relation) -> Relation {
            guard steps.contains(step) else { return step }
            return step.copy(step.kind, inputs: step.inputs.map(unshared))
        }
        return PlanGraph(roots.map(unshared)).pruningBarriers()
    }

    private func pruningBarriers() -> [Relation] {
        let steps = watermarked
        let needed = ColumnPruning(self).neededColumns()
        return rewritten { relation, inputs in
            var kind = relation.kind
            if case .project(var values) = kind, steps.contains(relation) {
                for index in values.indices where !values[index].isDeterministicInSpark {
                    guard needed[relation]?.contains(index) == false else { continue }
                    values[index] = .literal(.null, values[index].type)
                }
                kind = .project(values)
            }

            return relation.copy(kind, inputs: inputs)
        }
    }
}

extension BoundExpression {
    /// Spark assumes that a Python function is deterministic, unless the program denies it.
    var isDeterministicInSpark: Bool {
        var isOwnResultFixed = BoundExpression(kind, type: type).isDeterministic
        if case .python(let function) = kind {
            isOwnResultFixed = function.pickled?.isDeterministic == true
        }
        return isOwnResultFixed && operands.allSatisfy(\.isDeterministicInSpark)
    }

    /// The columns that are not NULL in any row that satisfies the condition.
    var columnsRequiredByFilter: [Int] {
        guard callName == "NOT", operands[0].callName == "IS NULL" else { return requiredColumns }
        return operands[0].operands.flatMap(\.requiredColumns)
    }

    /// Whether the condition is known not to be true if all its columns are NULL.
    func rejectsPaddedRow(in settings: QuerySettings) -> Bool {
        let result = Functions.constant(replacingColumns { .literal(.null, $1) }, in: settings)
        return result == .null || result == .boolean(false)
    }

    /// Spark does not evaluate these twice. It first replaces a simple `LIKE` with other functions.
    fileprivate var matchesPattern: Bool {
        switch written?.name {
        case "RLIKE", "REGEXP", "REGEXP_LIKE": return true
        case "LIKE", "ILIKE":
            guard let pattern = written?.arguments.dropFirst().first?.literalValue?.stringValue
            else { return true }
            let isSimple =
                pattern.split(separator: "%").count < 2 || pattern.count(where: { $0 == "%" }) < 2
            return pattern.contains("_") || !isSimple
        default: return operands.contains(where: \.matchesPattern)
        }
    }
}
