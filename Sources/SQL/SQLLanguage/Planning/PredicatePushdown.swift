/// Moves filters toward the sources and into joins, and turns filtered row numbers into top-Ns.
///
/// A filter never moves below a watermark, because every row must advance event time. It also stays
/// above a shared relation, which would otherwise be computed once for each reader.
///
/// Spark differs, and its results depend on that: a filter that does not read the event time moves
/// below the watermark, so that the rows that it drops do not advance event time.
/// `WatermarkFilters` then adds the other filters that Spark has there.
final class PredicatePushdown {
    private typealias Conditions = [BoundExpression]

    private struct Request: Hashable {
        var relation: Relation
        var conditions: Conditions
    }

    private let graph: PlanGraph
    private let reordersJoins: Bool
    /// Whether filters stay above random values, so that a seed gives each row the same value.
    var keepsDraws = false
    /// Whether each side of a join gets the filter that an `OR` over both sides implies for it.
    var derivesFilters = false
    private var results: [Request: Relation] = [:]
    /// The columns that hold the result of ROW_NUMBER, RANK or DENSE_RANK.
    private var numberColumns: [Relation: Set<Int>] = [:]

    /// Set for the pass `watermarkFilters`.
    var sparkSettings: QuerySettings?
    private let watermarked: Set<Relation>
    private let marks = TimeMarks()

    init(_ graph: PlanGraph, reordersJoins: Bool) {
        self.graph = graph
        self.reordersJoins = reordersJoins
        watermarked = graph.watermarked
        for relation in graph.relations {
            let inherited = relation.inputs.first.flatMap { numberColumns[$0] } ?? []
            switch relation.kind {
            case .filter: numberColumns[relation] = inherited
            case .project(let expressions) where !inherited.isEmpty:
                numberColumns[relation] = Set(
                    expressions.indices.filter {
                        expressions[$0].columnIndex.map(inherited.contains) == true
                    })
            case .over(let over):
                let calls = over.calls.indices.filter { over.calls[$0].function.numbering != nil }
                numberColumns[relation] = Set(calls.map { $0 + relation.inputs[0].fields.count })
            default: break
            }
        }
    }

    func rewrittenRoots() -> [Relation] { graph.roots.map { rewrite($0, []) } }

    /// The rows of the relation that satisfy the conditions, which are evaluated in order.
    private func rewrite(_ relation: Relation, _ conditions: Conditions) -> Relation {
        var pushed = conditions
        var kept = Conditions()
        if graph.isShared(relation), !watermarked.contains(relation) {
            // Each reader of a view with row numbers needs its own top-N.
            let numbers = numberColumns[relation] ?? []
            (pushed, kept) = conditions.divided { condition in
                condition.upperBound.map { numbers.contains($0.column) } == true
            }
        }
        if followsSpark(at: relation) {
            (kept, pushed) = conditions.divided {
                relation.stopsSparkFilter(reading: $0.usedColumns)
            }
        }

        let request = Request(relation: relation, conditions: pushed)
        let result = results[request] ?? push(pushed, into: relation)
        results[request] = result
        return result.filtered(by: kept)
    }

    private func push(_ conditions: Conditions, into relation: Relation) -> Relation {
        let width = relation.inputs.first?.fields.count ?? 0
        switch relation.kind {
        case .filter(let condition) where followsSpark(at: relation):
            // Within one clause, no condition stops another.
            let (fixed, others) = condition.conjuncts.divided(by: \.isDeterministicInSpark)
            return rewrite(relation.inputs[0], fixed + others + conditions)
        case .filter(let condition):
            return rewrite(relation.inputs[0], condition.conjuncts + conditions)
        case .project(let expressions): return push(conditions, into: relation, expressions)
        case .join(let join):
            let order =
                reordersJoins
                ? JoinOrder(relation, filters: conditions, isShared: graph.isShared) : nil
            return order?.reordered().map { rewrite($0, []) }
                ?? push(conditions, into: relation, join)
        case .over(let over):
            return topN(relation, over, conditions)
                ?? push(conditions, into: relation, passing: over.partition)
        case .rank(let rank): return push(conditions, into: relation, passing: rank.partition)
        case .aggregate(let keys, _), .windowAggregate(_, let keys, _):
            // Merging changes the bounds of sessions.
            let passing = keys.indices.filter { !marks.of(relation)[$0].isSession }
            return push(conditions, into: relation, passing: passing) { keys[$0] }
        case .spark(.watermark(let time, _, _)):
            return push(conditions, into: relation, passing: (0..<width).filter { $0 != time })
        case .match(let match):
            let keys = match.partition
            return push(conditions, into: relation, passing: Array(keys.indices)) { keys[$0] }
        case .assignWindows(let window):
            guard case .session(_, let partition) = window.kind else { fallthrough }
            return push(conditions, into: relation, passing: partition)
        case .processingTime, .tableFunction:
            return push(conditions, into: relation, passing: Array(0..<width))
        case .union where relation.inputs.count * conditions.count <= 1000:
            return push(conditions, into: relation, passing: Array(0..<width))
        default: return push(conditions, into: relation, passing: [])
        }
    }

    private func followsSpark(at relation: Relation) -> Bool {
        sparkSettings != nil && watermarked.contains(relation)
    }

    private func canMove(_ condition: BoundExpression, below relation: Relation) -> Bool {
        watermarked.contains(relation) ? condition.isDeterministic : condition.isMovable
    }

    /// Moves the conditions that read only `columns` to the inputs.
    private func push(
        _ conditions: Conditions, into relation: Relation, passing columns: [Int],
        source: (Int) -> Int = { $0 }
    ) -> Relation {
        let columns = Set(columns)
        let (pushed, kept) = conditions.divided {
            !columns.isEmpty && canMove($0, below: relation) && $0.usedColumns.isSubset(of: columns)
        }
        let mapped = pushed.map { $0.mappingColumns(source) }
        return relation.replacingInputs(relation.inputs.map { rewrite($0, mapped) })
            .filtered(by: kept)
    }

    private func push(
        _ conditions: Conditions, into relation: Relation, _ expressions: [BoundExpression]
    ) -> Relation {
        var pushed = Conditions()
        var kept = Conditions()
        let isWatermarked = watermarked.contains(relation)
        let isOpen =
            conditions.isEmpty || !keepsDraws || expressions.allSatisfy { $0.randomCalls.isEmpty }
        for condition in conditions {
            let used = condition.usedColumns.map { expressions[$0] }
            if isOpen, condition.isDeterministic,
                used.allSatisfy({ isWatermarked ? $0.isDeterministic : $0.isCheap })
            {
                let moved = condition.substituting(expressions)
                if moved.size <= max(condition.size, 200), kept.isEmpty || !moved.canFail {
                    pushed += moved.conjuncts
                    continue
                }
            }
            kept.append(condition)
        }
        return relation.replacingInputs([rewrite(relation.inputs[0], pushed)]).filtered(by: kept)
    }

    // MARK: Joins

    private func push(
        _ conditions: Conditions, into relation: Relation, _ original: JoinSpec
    ) -> Relation {
        let width = relation.inputs[0].fields.count
        var join = original
        join.kind = strictestKind(of: join, in: relation, under: conditions)
        var left = Conditions()
        var right = Conditions()
        var matching = Conditions()
        var kept = Conditions()
        func move(_ condition: BoundExpression, toLeft: Bool, toRight: Bool) -> Bool {
            let used = condition.usedColumns
            if toLeft, used.allSatisfy({ $0 < width }),
                canMove(condition, below: relation)
                    || Self.linksCrossJoin(condition, in: relation.inputs[0])
            {
                left.append(condition)
                return true
            }
            // Filtering the versions of a temporal table would make older versions visible.
            guard toRight, join.timing == .unlimited, canMove(condition, below: relation),
                used.allSatisfy({ $0 >= width })
            else { return false }
            right.append(condition.mappingColumns { $0 - width })
            return true
        }
        let kind = join.kind
        let toLeft = kind == .inner || kind == .right || kind == .semi
        for condition in join.condition?.conjuncts ?? [] {
            if !move(condition, toLeft: toLeft, toRight: !kind.padsLeft) {
                matching.append(condition)
            }
        }
        for condition in conditions {
            if move(condition, toLeft: !kind.padsLeft, toRight: kind == .inner || kind == .right) {
                continue
            }
            let needsKey = !matching.contains { $0.isEquality(across: width) }
            if kind == .inner,
                canMove(condition, below: relation)
                    || needsKey && condition.isEquality(across: width)
            {
                // An expression that can fail must still follow the conditions that protect it.
                if !condition.isMovable {
                    matching = matching + kept
                    kept = []
                }
                matching.append(condition)
            } else {
                kept.append(condition)
            }
        }
        let derived = derivesFilters ? matching.flatMap { $0.implied(forSidesOf: width) } : []
        for test in nullTests(impliedBy: matching, of: relation) + derived {
            _ = move(test, toLeft: toLeft, toRight: !kind.padsLeft)
        }
        join.condition = matching.isEmpty ? nil : .all(matching)
        let inputs = [rewrite(relation.inputs[0], left), rewrite(relation.inputs[1], right)]
        return relation.copy(.join(join), inputs: inputs).filtered(by: kept)
    }

    /// Spark infers these filters from a join's condition, and moves them below a watermark too.
    private func nullTests(impliedBy conditions: Conditions, of join: Relation) -> Conditions {
        guard watermarked.contains(join) else { return [] }
        if case .join(let spec) = join.kind, spec.kind == .semi, join.joinsStaticSubquery,
            followsSpark(at: join)
        {
            return []
        }

        let types = join.inputs.flatMap(\.types)
        return Set(conditions.flatMap(\.nullRejectedColumns)).sorted().compactMap {
            try? Functions.resolve("NOT", [Functions.resolve("IS NULL", [.column($0, types[$0])])])
        }
    }

    /// The kind of join without the padded rows that the conditions reject.
    private func strictestKind(
        of join: JoinSpec, in relation: Relation, under conditions: Conditions
    ) -> JoinSpec.Kind {
        guard join.kind.padsLeft || join.kind.padsRight else { return join.kind }

        let width = relation.inputs[0].fields.count
        var required = conditions.flatMap(\.nullRejectedColumns)
        if let sparkSettings, watermarked.contains(relation), join.origin == .written {
            for condition in conditions {
                let used = condition.usedColumns
                let readsOneSide = Set(used.map { $0 < width }).count == 1
                required += condition.columnsRequiredByFilter
                if readsOneSide, condition.rejectsPaddedRow(in: sparkSettings) { required += used }
            }
        }

        let padsLeft = join.kind.padsLeft && !required.contains { $0 < width }
        let padsRight = join.kind.padsRight && !required.contains { $0 >= width }
        return padsLeft ? (padsRight ? .full : .right) : (padsRight ? .left : .inner)
    }

    /// Whether the condition can be the key of a comma join, which is otherwise a cross product.
    private static func linksCrossJoin(_ condition: BoundExpression, in relation: Relation) -> Bool
    {
        guard case .join(let join) = relation.kind, join.kind == .inner,
            join.condition?.conjuncts.isEmpty != false
        else { return false }
        let width = relation.inputs[0].fields.count
        return condition.isEquality(across: width)
            || condition.usedColumns.allSatisfy { $0 < width }
                && linksCrossJoin(condition, in: relation.inputs[0])
    }

    // MARK: Top-N

    /// Nil unless a condition limits a row number that the relation appends.
    private func topN(_ relation: Relation, _ over: OverSpec, _ conditions: Conditions) -> Relation?
    {
        let width = relation.inputs[0].fields.count
        let bounds = conditions.compactMap(\.upperBound).filter {
            $0.column >= width && over.calls[$0.column - width].function.numbering != nil
        }
        guard let (column, bound) = bounds.min(by: { $0.limit < $1.limit }),
            let numbering = over.calls[column - width].function.numbering
        else { return nil }
        let (pushed, kept) = conditions.divided {
            $0.isMovable && $0.usedColumns.isSubset(of: over.partition)
        }
        var input = rewrite(relation.inputs[0], pushed)
        var others = over
        var fields = relation.fields
        others.calls.remove(at: column - width)
        let number = fields.remove(at: column)
        if !others.calls.isEmpty {
            input = Relation(.over(others), inputs: [input], fields: fields, at: relation.position)
        }
        var rank = RankSpec(partition: over.partition, order: over.order, limit: max(bound, 1))
        rank.appendsNumber = rank.limit > 1
        rank.numbering = numbering
        let ranked = Relation(
            .rank(rank), inputs: [input], fields: fields + (rank.appendsNumber ? [number] : []),
            at: relation.position)
        var columns = input.references
        columns.insert(
            rank.appendsNumber
                ? ranked.reference(to: fields.count) : .literal(.integer(1), .bigint),
            at: column)
        let remaining = kept.filter { condition in
            guard let other = condition.upperBound, other.column == column, bound >= 1 else {
                return true
            }
            return condition.callName == "=" && other.limit > 1
        }
        return relation.copy(.project(columns), inputs: [ranked]).filtered(by: remaining)
    }
}

extension BoundExpression {
    /// The highest value that the condition allows in an integer column.
    fileprivate var upperBound: (column: Int, limit: Int64)? {
        guard let comparison else { return nil }
        for test in [comparison, comparison.mirrored] {
            guard let column = test.left.unwidened.columnIndex,
                let value = test.right.integerConstant
            else { continue }
            if test.name == "<=" || test.name == "=" { return (column, value) }
            if test.name == "<" { return (column, max(value, 0) - 1) }
        }
        return nil
    }

    /// For an `OR` over both sides of a join, the weaker conditions that read only one side.
    fileprivate func implied(forSidesOf width: Int) -> [BoundExpression] {
        guard callName == "OR", Set(usedColumns.map { $0 < width }).count == 2 else { return [] }
        return [true, false].compactMap { isLeft in weakened { ($0 < width) == isLeft } }
    }

    /// A condition that this one implies, and that reads only some columns and cannot fail.
    private func weakened(reading isAllowed: (Int) -> Bool) -> BoundExpression? {
        if isMovable, !usedColumns.isEmpty, usedColumns.allSatisfy(isAllowed) { return self }
        guard callName == "AND" || callName == "OR" else { return nil }

        let parts = operands.compactMap { $0.weakened(reading: isAllowed) }
        guard callName == "OR" else { return parts.isEmpty ? nil : .all(parts) }
        return parts.count == operands.count ? BoundExpression(kind, parts, type: type) : nil
    }

    /// Whether the condition equates columns below `width` with columns from `width` on.
    fileprivate func isEquality(across width: Int) -> Bool {
        JoinDraft.Key(self, width: width) != nil
    }
}

extension [BoundExpression] {
    /// The expressions that pass a test and those that do not, in their order.
    func divided(by test: (BoundExpression) -> Bool) -> (Self, Self) {
        reduce(into: ([], [])) { if test($1) { $0.0.append($1) } else { $0.1.append($1) } }
    }
}
