/// Rewrites `(a AND x) OR (a AND y)` to `a AND (x OR y)`, so that `a` can become the key of a join
/// or move toward a scan. The two forms are also equal for NULLs.
enum CommonConditions {
    /// The rewritten roots; nil if no condition changes.
    static func factor(_ graph: PlanGraph) -> [Relation]? {
        var results: [Relation: Relation] = [:]
        // For joins and the projects and filters after them: the conditions applied so far.
        var joinConditions: [Relation: [BoundExpression]] = [:]
        for relation in graph.relations {
            let earlier = relation.inputs.first.flatMap { joinConditions[$0] }
            var kind: Relation.Kind?
            switch relation.kind {
            case .project: joinConditions[relation] = earlier
            case .filter(let condition):
                joinConditions[relation] = earlier.map { $0 + condition.conjuncts }
                kind = factor(condition, inJoinAfter: earlier).map { .filter($0) }
            case .join(var join):
                joinConditions[relation] = join.condition?.conjuncts ?? []
                join.condition = join.condition.flatMap { factor($0, inJoinAfter: []) }
                if join.condition != nil { kind = .join(join) }
            default: break
            }

            let inputs = relation.inputs.map { results[$0] ?? $0 }
            guard kind != nil || inputs != relation.inputs else { continue }
            results[relation] = relation.copy(kind ?? relation.kind, inputs: inputs)
        }
        return results.isEmpty ? nil : graph.roots.map { results[$0] ?? $0 }
    }

    /// Nil if the condition does not change.
    /// - Parameter earlier: nil unless the condition applies to a join, which may skip the pairs
    ///   whose keys differ, with their errors. Other conditions change only if they cannot fail.
    static func factor(
        _ condition: BoundExpression, inJoinAfter earlier: [BoundExpression]?
    ) -> BoundExpression? {
        let conjuncts = condition.conjuncts
        var result: [BoundExpression] = []
        for conjunct in conjuncts {
            let isCandidate =
                conjunct.callName == "OR" && (earlier != nil || conjunct.isMovable)
                && conjunct.randomCalls.isEmpty
            result +=
                isCandidate ? factor(either: conjunct, after: (earlier ?? []) + result) : [conjunct]
        }
        return result == conjuncts ? nil : .all(result)
    }

    private static func factor(
        either: BoundExpression, after earlier: [BoundExpression]
    ) -> [BoundExpression] {
        let branches = either.disjuncts.map(\.conjuncts)
        var repeated = Set(branches[0].map(Test.init))
        for branch in branches.dropFirst() where !repeated.isEmpty {
            repeated.formIntersection(branch.map(Test.init))
        }
        guard !repeated.isEmpty, !either.hasNegativeZero else { return [either] }

        // A condition that can fail must not get ahead of one that may protect it.
        var common: [BoundExpression] = []
        var isUnprotected = earlier.allSatisfy(\.precedesKeys)
        for test in branches[0] {
            let isCommon =
                repeated.contains(Test(test)) && test.isDeterministic
                && (isUnprotected || !test.canFail)
            if isCommon { common.append(test) }
            isUnprotected = isUnprotected && isCommon && test.precedesKeys
        }
        guard !common.isEmpty else { return [either] }

        let moved = Set(common.map(Test.init))
        let rests = branches.map { $0.filter { !moved.contains(Test($0)) } }
        if rests.contains(where: \.isEmpty), rests.joined().allSatisfy(\.isMovable) {
            return common
        }
        return common + [BoundExpression(either.kind, rests.map { .all($0) }, type: .boolean)]
    }

    /// A condition, without regard to the order of an equality's sides.
    private struct Test: Hashable {
        private let symmetricName: String?
        private let parts: Set<BoundExpression>

        init(_ condition: BoundExpression) {
            symmetricName = condition.isEquality ? condition.callName : nil
            parts = condition.isEquality ? Set(condition.operands) : [condition]
        }
    }
}

extension BoundExpression {
    fileprivate var disjuncts: [BoundExpression] {
        callName == "OR" ? operands.flatMap(\.disjuncts) : [self]
    }

    fileprivate var isEquality: Bool { callName == "=" || callName == "IS NOT DISTINCT FROM" }

    /// Whether a join applies the condition before it computes a later key that can fail. An
    /// equality of several columns may be no key, or the key of a later join.
    fileprivate var precedesKeys: Bool { isDeterministic && usedColumns.count <= 1 }
}
