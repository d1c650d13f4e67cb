/// Rewrites bound relations into the form that the engine runs.
///
/// There are three passes: `PredicatePushdown`, `OperatorSelection` and `ColumnPruning`. Each one
/// rewrites a shared relation once. `SparkOperatorSelection` adds one before and one after them.
package enum Planner {
    /// - Parameter pushToScans: Rewrites the plan when its filters have reached the scans.
    package static func plan(
        _ outputs: [QueryPlan.Output], settings: QuerySettings,
        pushToScans: (PlanGraph) -> PlanGraph = { $0 }
    ) throws(ScriptError) -> QueryPlan {
        // Another kind of join can have restrictions that the written one does not.
        let factored =
            settings.applies(.commonConditions) && canFactor(outputs)
            ? try? rewrite(outputs, settings, factors: true, pushToScans) : nil
        if let factored, timedJoinCount(in: factored) == 0 { return factored }

        // A regular join must not become one that drops late rows.
        let written = try rewrite(outputs, settings, factors: false, pushToScans)
        guard let factored, timedJoinCount(in: factored) == timedJoinCount(in: written) else {
            return written
        }
        return factored
    }

    /// Whether the pass `commonConditions` changes the query.
    package static func canFactor(_ outputs: [QueryPlan.Output]) -> Bool {
        CommonConditions.factor(PlanGraph(outputs.map(\.relation))) != nil
    }

    private static func timedJoinCount(in plan: QueryPlan) -> Int {
        PlanGraph(plan.outputs.map(\.relation)).relations.count { relation in
            guard case .join(let join) = relation.kind else { return false }
            switch join.timing {
            case .interval, .window: return true
            case .unlimited, .temporal, .lookup: return false
            }
        }
    }

    /// - Parameter factors: whether to apply `CommonConditions`.
    private static func rewrite(
        _ outputs: [QueryPlan.Output], _ settings: QuerySettings, factors: Bool,
        _ pushToScans: (PlanGraph) -> PlanGraph
    ) throws(ScriptError) -> QueryPlan {
        let spark = SparkOperatorSelection(mode: settings.outputMode)
        var roots = outputs.map(\.relation)
        if settings.dialect == .spark { roots = SparkCalls.rewritten(roots, settings: settings) }
        var bound = PlanGraph(try spark.prepare(roots))
        if factors, let roots = CommonConditions.factor(bound) { bound = PlanGraph(roots) }
        let followsSpark = settings.applies(.watermarkFilters) && settings.outputMode != nil
        if followsSpark { bound = PlanGraph(bound.rootsWithoutUnusedBarriers) }

        // A job's state depends on the order of its joins, so only bounded queries get another.
        let pushdown = PredicatePushdown(bound, reordersJoins: settings.isBounded)
        pushdown.keepsDraws = settings.dialect == .spark
        pushdown.derivesFilters =
            settings.isBounded && settings.resources.joinPasses.contains(.derivedFilters)
        pushdown.sparkSettings = followsSpark ? settings : nil
        var filtered = PlanGraph(pushdown.rewrittenRoots())
        if followsSpark {
            let known = KnownTests(outputs.map(\.relation), settings.streamPlanning)
            filtered = PlanGraph(try WatermarkFilters(filtered, known: known).rewrittenRoots())
        }
        filtered = pushToScans(filtered)
        let selection = OperatorSelection(filtered, settings: settings)
        selection.topNLimits = topNLimits(in: filtered, outputs, settings)
        let selected = try selection.rewrittenRoots()
        let names = bound.roots.map { $0.fields.map(\.name) }
        let pruning = ColumnPruning(PlanGraph(selected))
        pruning.keepsInputNames = settings.streamPlanning.keepsInputNames
        var pruned = pruning.rewrittenRoots(named: names)
        if settings.dialect == .spark { pruned = try spark.select(pruned) }
        if settings.dialect == .spark, settings.isBounded {
            pruned = PlanGraph(pruned).rootsWithGroupedPivots(settings)
        }
        var plan = QueryPlan(
            zip(pruned, outputs).map { .init($0, into: $1.table) }, settings: settings)
        plan.staticInputs = spark.staticInputs
        // The warnings and checks below are about Flink's settings and tables.
        guard settings.dialect == .flink else { return plan }
        if !settings.isBounded, settings.stateTTL == nil {
            plan.warnings = stateWarnings(PlanGraph(pruned))
        }
        plan.warnings += productWarning(PlanGraph(pruned), isBounded: settings.isBounded)
        plan.warnings += try settings.check()
        if settings.isBounded { try requireEnd(of: PlanGraph(pruned)) }
        return plan
    }

    private static func productWarning(_ graph: PlanGraph, isBounded: Bool) -> [String] {
        let product = graph.relations.first { relation in
            guard case .join(let join) = relation.kind, join.timing == .unlimited, join.keys.isEmpty
            else { return false }
            return join.kind == .inner && !relation.inputs.contains(where: isSmall)
        }
        guard let product else { return [] }
        let place = product.position.map { " at line \($0.line)" } ?? ""
        if case .join(let join) = product.kind, let condition = join.condition,
            let factored = CommonConditions.factor(condition, inJoinAfter: []),
            factored.conjuncts.contains(where: {
                JoinDraft.Key($0, width: product.inputs[0].fields.count) != nil
            })
        {
            return [
                "the join\(place) has its equality only inside an OR, so it pairs all rows; "
                    + "write it once, as in a.id = b.id AND (x OR y)"
            ]
        }

        let advice =
            isBounded ? "" : ", or order FROM so that each table has one with those before it"
        return ["the join\(place) has no equality, so it pairs all rows; add one\(advice)"]
    }

    /// A VALUES list or a global aggregate has a fixed number of rows.
    private static func isSmall(_ relation: Relation) -> Bool {
        if case .values = relation.kind { return true }
        return relation.uniqueKeys.contains([]) || relation.isRowwise && isSmall(relation.inputs[0])
    }

    private static func stateWarnings(_ graph: PlanGraph) -> [String] {
        var seen: Set<String> = []
        let captured = capturedRelations(in: graph)
        let operators = graph.relations.filter { !captured.contains($0) }.compactMap { relation in
            growingOperator(relation).map { name in
                name + (relation.position.map { " at line \($0.line)" } ?? "")
            }
        }.filter { seen.insert($0).inserted }
        guard !operators.isEmpty else { return [] }
        return [
            "unbounded state in \(operators.prefix(5).joined(separator: ", ")); use a window, or "
                + "expire unused keys with SET 'table.exec.state.ttl' = '1 d'"
        ]
    }

    /// The relations that read only captured tables. Their state follows the size of the tables.
    private static func capturedRelations(in graph: PlanGraph) -> Set<Relation> {
        var captured: Set<Relation> = []
        var hasCapturedTable = false
        for relation in graph.relations where captured.isSuperset(of: relation.inputs) {
            if case .scan(let table, _) = relation.kind {
                guard table[option: "connector"] == "postgres-cdc" else { continue }
                hasCapturedTable = true
            }
            captured.insert(relation)
        }
        return hasCapturedTable ? captured : []
    }

    /// The name of an operator whose state grows with its input; nil for other operators.
    private static func growingOperator(_ relation: Relation) -> String? {
        // A VALUES list or a global aggregate has a fixed number of rows.
        let isSmall = relation.inputs.allSatisfy { input in
            if case .values = input.kind { true } else { input.uniqueKeys.contains([]) }
        }
        guard !isSmall else { return nil }
        switch relation.kind {
        case .aggregate(let keys, let calls):
            let keepsValues = calls.contains {
                $0.isDistinct || $0.function.keepsAllValues || !$0.order.isEmpty
            }
            return keys.isEmpty && !keepsValues ? nil : "the aggregation"
        case .join(let join): return join.timing == .unlimited ? "the join" : nil
        case .rank(let rank):
            if case .window = rank.timing { return nil }
            return rank.partition.isEmpty ? nil : rank.limit > 1 ? "the top-N" : "the deduplication"
        case .match(let match) where !match.partition.isEmpty:
            if match.within == nil { return "the pattern without WITHIN" }
            return match.lookback > 0 ? "the pattern with PREV" : nil
        case .over(let over): return over.partition.isEmpty ? nil : "the OVER window"
        default: return nil
        }
    }
}
