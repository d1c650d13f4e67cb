/// The two passes that Spark's plans need around the common ones.
///
/// Operators are chosen after columns are pruned. As in Spark, an event time that nothing reads is
/// then gone, and does not make rows late.
final class SparkOperatorSelection {
    private let mode: OutputMode?
    private let marks = TimeMarks()
    /// The rewritten streaming relations that are or that read an aggregation.
    private var aggregated: Set<Relation> = []
    private(set) var staticInputs: [StaticInput] = []

    /// - Parameter mode: nil for a batch query.
    init(mode: OutputMode?) { self.mode = mode }

    /// Checks a streaming query, and replaces the static sides of its joins with `staticInputs`.
    /// Those keep their marks of `Partitioning`, by which the session finds persisted rows.
    func prepare(_ roots: [Relation]) throws(ScriptError) -> [Relation] {
        guard let mode else { return PlanGraph(roots).unmarkedRoots }
        let graph = PlanGraph(roots)
        try StreamingRules.check(graph, mode: mode)
        var results: [Relation: Relation] = [:]
        for relation in graph.relations where relation.isStreaming {
            for input in relation.inputs where results[input] == nil {
                let rows = StaticInput(input)
                staticInputs.append(rows)
                results[input] = Relation(.spark(.staticRows(rows)), fields: input.fields)
            }
            results[relation] = relation.replacingInputs(relation.inputs.compactMap { results[$0] })
        }
        return PlanGraph(roots.compactMap { results[$0] }).unmarkedRoots
    }

    /// Replaces the operators that merge sessions or that work in triggers.
    func select(_ roots: [Relation]) throws(ScriptError) -> [Relation] {
        var observed: [String: Int64] = [:]
        return try PlanGraph(roots).rewritten { original, inputs throws(ScriptError) in
            if case .spark(.observe(let spec)) = original.kind,
                observed.updateValue(spec.planID, forKey: spec.name) ?? spec.planID != spec.planID
            {
                throw ScriptError(
                    "[DUPLICATED_METRICS_NAME] The query has two observations named "
                        + "'\(spec.name)'. Give each call of observe its own name.")
            }
            // `KnownTests` can add the subquery of a static side.
            if case .spark(.staticRows(let rows)) = original.kind, !staticInputs.contains(rows) {
                staticInputs.append(rows)
            }

            var relation = original.replacingInputs(inputs)
            if let spark = try sparkOperator(for: relation) {
                relation = relation.copy(.spark(spark), inputs: inputs)
            }
            if mode != nil, case .analytics(var call) = relation.kind, call.isGraph {
                call.followsOutputMode = true
                relation = relation.copy(.analytics(call), inputs: inputs)
                aggregated.insert(relation)
            }
            if case .aggregate = original.kind { aggregated.insert(relation) }
            if !aggregated.isDisjoint(with: relation.inputs) { aggregated.insert(relation) }
            return relation
        }
    }

    private func sparkOperator(for relation: Relation) throws(ScriptError) -> SparkOperator? {
        let isTriggered = mode != nil && relation.isStreaming
        switch relation.kind {
        case .aggregate(let keys, let calls):
            let keyMarks = Array(marks.of(relation).prefix(keys.count))
            if let session = keyMarks.firstIndex(where: \.isSession) {
                return .sessions(
                    keys: keys, calls: calls, sessionKey: session,
                    hasEventTime: keyMarks[session].delay != nil)
            }
            guard isTriggered else { return nil }
            if keyMarks.count(where: { $0.delay != nil }) > 1 {
                throw ScriptError(
                    "[MULTIPLE_EVENT_TIME_COLUMNS] More than one event time columns are available "
                        + "in groupBy; group by one event time or by one window of it")
            }
            let timeKey = mode == .complete ? nil : keyMarks.eventTime()
            return .aggregate(keys: keys, calls: calls, timeKey: timeKey)
        case _ where !isTriggered: return nil
        case .spark(.deduplicate(var spec)):
            spec.time = spec.time ?? marks.of(relation).eventTime(preferring: spec.keys)
            return .deduplicate(spec)
        case .sort(let order, let limit, _)
        where mode == .complete && aggregated.contains(relation.inputs[0]):
            return .sort(order, limit: limit)
        case .join(let join):
            guard relation.inputs.allSatisfy(\.isStreaming) else { return .staticJoin(join) }
            return .streamJoin(join, try JoinWatermarks(join, marks: relation.inputs.map(marks.of)))
        default: return nil
        }
    }
}
