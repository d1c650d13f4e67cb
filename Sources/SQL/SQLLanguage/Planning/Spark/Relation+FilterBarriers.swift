// Where Spark's optimizer stops moving a filter. That decides whether it passes a watermark.
extension Relation {
    /// Whether a filter that reads these columns stays above this project or filter.
    func stopsSparkFilter(reading columns: Set<Int>) -> Bool {
        guard rowExpressions.allSatisfy(\.isDeterministicInSpark) else { return true }
        guard case .project(let expressions) = kind else { return false }
        return columns.contains { expressions[$0].matchesPattern }
    }
}

extension PlanGraph {
    /// The roots, with NULL for each unused column that would stop a filter. Spark prunes it first.
    var rootsWithoutUnusedBarriers: [Relation] {
        let paths = WatermarkPaths(self)
        let barriers = relations.filter {
            $0.stopsSparkFilter(reading: []) && paths.keepsStates(withFilterAbove: $0)
        }
        guard !barriers.isEmpty else { return roots }

        let needed = ColumnPruning(self).neededColumns()
        var results: [Relation: Relation] = [:]
        for relation in relations {
            var kind = relation.kind
            if case .project(var values) = kind, barriers.contains(relation) {
                for index in values.indices where !values[index].isDeterministicInSpark {
                    guard needed[relation]?.contains(index) == false else { continue }
                    values[index] = .literal(.null, values[index].type)
                }
                kind = .project(values)
            }

            let inputs = relation.inputs.compactMap { results[$0] }
            results[relation] = Relation(
                kind, inputs: inputs, fields: relation.fields, at: relation.position)
        }
        return roots.compactMap { results[$0] }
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
