// Where a LIMIT ends a query's input.
extension Planner {
    /// The LIMITs without ORDER BY that are a top-N if the pass `earlyLimits` is pinned off. These
    /// are the ones whose readers all accept the updates of a top-N.
    static func topNLimits(
        in graph: PlanGraph, _ outputs: [QueryPlan.Output], _ settings: QuerySettings
    ) -> Set<Relation> {
        guard !settings.applies(.earlyLimits) else { return [] }
        let all = Set(
            graph.relations.filter {
                if case .rank(let rank) = $0.kind { rank.isPlainLimit } else { false }
            })
        var kept = all
        for (root, output) in zip(graph.roots, outputs) {
            let part = PlanGraph([root])
            guard !kept.isDisjoint(with: part.relations) else { continue }
            let trial = OperatorSelection(part, settings: settings)
            trial.topNLimits = all
            if let result = try? trial.rewrittenRoots().first,
                result.isAppendOnly || output.table?.takesOnlyAppends != true
            {
                continue
            }
            kept.subtract(part.relations)
        }
        return kept
    }

    /// Refuses a bounded query that would read an endless table forever.
    static func requireEnd(of graph: PlanGraph) throws(ScriptError) {
        /// The relations that are read to their end.
        var complete = Set(graph.roots)
        /// The relations that are read until a LIMIT has its rows.
        var limited: Set<Relation> = []
        for relation in graph.relations.reversed() {
            guard complete.contains(relation) || limited.contains(relation) else { continue }
            if case .scan(let table, _) = relation.kind, table.isEndless,
                complete.contains(relation)
            {
                throw ScriptError(
                    "the datagen table '\(table.name.text)' is endless, so a bounded query would "
                        + "never finish; set 'number-of-rows', select from it with a LIMIT and "
                        + "without ORDER BY, or remove --bounded", at: table.name.position)
            }
            if case .sort(_, 0, _) = relation.kind { continue }
            if relation.isEarlyLimit || !complete.contains(relation) && relation.emitsBeforeEnd {
                limited.formUnion(relation.inputs)
            } else {
                complete.formUnion(relation.inputs)
            }
        }
    }
}

extension Relation {
    /// Whether a bounded query gets its rows while it still reads the input.
    fileprivate var emitsBeforeEnd: Bool {
        switch kind {
        case .project, .filter, .watermark, .processingTime, .tableFunction, .union: true
        case .assignWindows(let window), .windowAggregate(let window, _, _):
            inputs[0].fields[window.time].clock != nil
        case .join(let join): join.timing == .lookup
        default: false
        }
    }
}

extension TableDefinition {
    /// Whether it is a sink that cannot change or delete rows.
    var takesOnlyAppends: Bool {
        switch self[option: "connector"] {
        case "kafka", "filesystem", "kinesis": true
        case "jdbc": primaryKey.isEmpty
        default: false
        }
    }

    /// Whether it is a `datagen` table without a number of rows and without a sequence.
    fileprivate var isEndless: Bool {
        self[option: "connector"] == "datagen" && self[option: "number-of-rows"] == nil
            && !columns.contains {
                self[option: "fields.\($0.name).kind"]?.lowercased() == "sequence"
            }
    }
}
