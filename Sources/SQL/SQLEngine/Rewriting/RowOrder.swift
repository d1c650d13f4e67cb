internal import SQLValues

/// Finds the relations of a bounded query that must run in one lane, so that the number of lanes
/// does not change its result.
///
/// Lanes read consecutive pieces of a scan, and their rows are passed on in the order of the lanes.
/// So scans and operators without keys keep the order, and so does a keyed operator for the rows of
/// one key. Only the order of different keys after a shuffle depends on the lanes.
package struct RowOrder {
    /// How much a reader depends on the order of a relation's rows.
    package enum Need: Comparable, Sendable {
        case none
        /// As `rows`, but the rows that `dropDuplicates` keeps only stay in a sorted order.
        case loose
        /// Rows of the input stay in its order.
        case rows
        /// Groups also come in the order of their first rows.
        case groups
        /// The order is that of a single lane.
        case all
        /// One lane also has all rows, because it numbers them or draws random values for them.
        case oneLane
    }

    /// The scans that lane 0 reads, and the relations whose shuffles lead to lane 0.
    package private(set) var serial: Set<Relation> = []
    /// The most that any relation needs of its inputs.
    package private(set) var highestNeed = Need.none

    package init(_ roots: [Relation], need result: Need) {
        let graph = PlanGraph(roots)
        let relations = graph.relations
        let sharesInput = relations.contains(where: graph.isShared)
        var ordered: Set<Relation> = []
        var sorted: Set<Relation> = []
        for relation in relations where relation.keepsOrder(ofInputs: ordered) {
            ordered.insert(relation)
            if relation.isSort || relation.inputs.contains(where: sorted.contains) {
                sorted.insert(relation)
            }
        }
        var needs = Dictionary(roots.map { ($0, result) }) { first, _ in first }
        for relation in relations.reversed() {
            let wanted = needs[relation] ?? .none
            let (isSerial, need) = relation.placement(
                for: wanted == .loose && sorted.contains(relation) ? .rows : wanted,
                isOrdered: ordered.contains(relation),
                sharesInput: sharesInput)
            highestNeed = max(highestNeed, need)
            if isSerial { serial.insert(relation) }
            for input in relation.inputs { needs[input] = max(needs[input] ?? .none, need) }
        }
    }
}

extension PlanGraph {
    /// Whether row numbers or seeded values depend on the order in which a join emits its rows.
    package var numbersJoinedRows: Bool {
        RowOrder(roots, need: .groups).serial.contains {
            if case .join = $0.kind { true } else { false }
        }
    }
}

extension Relation {
    fileprivate var isSort: Bool {
        if case .sort(let order, _, _) = kind { !order.isEmpty } else { false }
    }

    /// Whether the rows can have an order that users rely on.
    fileprivate func keepsOrder(ofInputs ordered: Set<Relation>) -> Bool {
        switch kind {
        case .sort(let order, _, _) where !order.isEmpty: true
        case .join, .rank, .over, .match, .windowAggregate, .spark(.sessions), .spark(.staticJoin):
            false
        default: inputs.allSatisfy(ordered.contains)
        }
    }

    /// - Returns: whether the relation runs in lane 0, and what it needs of its inputs.
    fileprivate func placement(
        for need: RowOrder.Need, isOrdered: Bool, sharesInput: Bool
    ) -> (isSerial: Bool, need: RowOrder.Need) {
        /// For an operator with keys, which must keep its order from a need on.
        func keyed(from least: RowOrder.Need, reads own: RowOrder.Need) -> (Bool, RowOrder.Need) {
            let isSerial = need >= .all || need >= least && isOrdered
            return (isSerial, isSerial ? max(min(need, .all), own) : own)
        }
        switch kind {
        case .scan, .values: return (need == .oneLane, .none)
        case .project, .filter, .tableFunction:
            // Updating input is shuffled for a nondeterministic expression.
            return countsRows ? (true, .oneLane) : (need > .none && isOrdered || need >= .all, need)
        case .union, .watermark, .processingTime, .currentWatermark, .assignWindows,
            .spark(.watermark), .spark(.observe), .spark(.keyFilter):
            return (false, need)
        case .sort(let order, _, _):
            return (true, order.isEmpty ? max(min(need, .all), .groups) : .none)
        case .spark(.deduplicate(let spec)):
            return keyed(from: .rows, reads: spec.keys.count < fields.count ? .rows : .none)
        case .aggregate(let keys, let calls):
            let reads = calls.contains { $0.function.dependsOnOrder || $0.name.hasSuffix("_BY") }
            guard !keys.isEmpty else { return (true, reads ? .groups : .none) }
            return keyed(from: .groups, reads: reads ? .rows : .none)
        case .spark(.shares): return (true, max(min(need, .all), .groups))
        case .spark(.python(let call)) where call.keyCount == 0: return (true, .all)
        case .join(let join) where join.timing == .lookup: return (false, need)
        case .join, .spark(.staticJoin):
            // If both sides come from one scan, the size of a round decides how they alternate.
            return need >= .all ? (true, sharesInput ? .oneLane : .all) : (false, .none)
        // The order of the input decides only the ties of a window's own order.
        case .over(let spec) where !spec.order.isEmpty: return keyed(from: .all, reads: .loose)
        default: return keyed(from: .all, reads: .rows)
        }
    }

    /// Whether a row's result depends on the rows before it.
    private var countsRows: Bool {
        func counts(_ expression: BoundExpression) -> Bool {
            if case .python(let function) = expression.kind,
                function.pickled?.staysInProcess == true
            {
                return true
            }
            return expression.operands.contains(where: counts)
        }
        var expressions = rowExpressions
        if case .tableFunction(_, let arguments, _) = kind { expressions = arguments }
        return expressions.contains { !$0.randomCalls.isEmpty || counts($0) }
    }
}
