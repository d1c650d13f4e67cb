package import SQLLanguage
package import SparkWire

/// Plans a batch query, and offers its filters and limits to the stores that it scans.
///
/// Each request gets its own copy of the table's definition. A filter that the store decides leaves
/// the plan before columns are pruned. Files decide nothing, so they get their requests from the
/// finished plan.
package final class StorePushdown {
    /// What an executor needs to arrive at the driver's plan without the stores.
    package struct Outcome: Codable, Sendable {
        /// The query's `current_timestamp`, in Unix milliseconds.
        var time: Int64
        /// `StoreResponse.decided` for each request.
        var decided: [[Int]] = []
        /// For each scan of the written query; nil unless its joins are planned by size.
        var statistics: [TableStatistics?]?
    }

    /// Returns `StoreResponse.decided`.
    package typealias Offer = (TableDefinition, StoreRequest) throws -> [Int]

    package typealias Measure = (TableDefinition) -> TableStatistics?

    /// A table with more readers has one scan for all.
    private static let scansMax = 8

    private struct Scan: Hashable {
        let table: TableDefinition
        let request: StoreRequest
    }

    package private(set) var outcome: Outcome
    /// What each table was offered.
    package private(set) var requests: [TableDefinition: StoreRequest] = [:]
    private let offer: Offer
    private let measure: Measure?
    private var graph = PlanGraph([])
    private var results: [Relation: Relation] = [:]
    /// The position of each request in the outcome.
    private var numbers: [Scan: Int] = [:]

    /// - Parameter measure: Nil keeps the written order of the joins.
    package init(time: Int64, measure: Measure? = nil, offer: @escaping Offer) {
        outcome = Outcome(time: time)
        self.measure = measure
        self.offer = offer
    }

    package convenience init(repeating outcome: Outcome) {
        var rest = outcome.decided[...]
        self.init(time: outcome.time) { _, _ in rest.popFirst() ?? [] }
        self.outcome.statistics = outcome.statistics
    }

    package func plan(_ root: Relation, settings: QuerySettings) throws(SparkError) -> QueryPlan {
        let tables = root.scannedTables
        let hasStores = tables.contains(where: \.isStore)
        if let measure { outcome.statistics = tables.map(measure) }
        let measured = zip(tables, outcome.statistics ?? []).compactMap { table, statistics in
            statistics.map { (table.withoutCopyNumber, $0) }
        }
        let statistics = Dictionary(measured) { first, _ in first }
        let isPrepared = hasStores || !statistics.isEmpty || tables.contains(where: \.isFiles)
        let repeatable = Set(statistics.filter(\.value.isRepeatable).keys)
        let output = QueryPlan.Output(
            isPrepared ? prepared(root, settings, repeatable: repeatable) : root, into: nil)
        var failure: (any Error)?
        func push(_ written: PlanGraph) -> PlanGraph {
            var filtered = written
            if !statistics.isEmpty, settings.resources.joinPasses.contains(.order),
                !written.numbersJoinedRows
            {
                let estimates = RowEstimates { statistics[$0.withoutCopyNumber] }
                filtered = JoinTree.reordered(written, by: estimates)
            }
            guard hasStores else { return filtered }
            graph = filtered
            do { return PlanGraph(try filtered.roots.map(rewritten)) } catch {
                failure = error
                return filtered
            }
        }

        let plan: QueryPlan
        do { plan = try Planner.plan([output], settings: settings, pushToScans: push) } catch {
            throw SparkError(.analysis, error.message)
        }
        try reportingErrors { if let failure { throw failure } }
        return plan
    }

    /// Offers each file table of a plan, or of a part of it, what its scans can skip. The plan
    /// stays as it is.
    package func offerToFiles(of planned: Relation, settings: QuerySettings) throws(SparkError) {
        guard planned.scannedTables.contains(where: \.isFiles) else { return }

        let folding = ConditionFolding(settings: settings, time: outcome.time)
        for (table, request) in PlanGraph([planned]).skippingRequests(folding, where: \.isFiles) {
            requests[table] = request
            try reportingErrors { _ = try offer(table, request) }
        }
    }

    /// Folds conditions, and gives each reader of a store its own scan, because a filter stays
    /// above a shared relation. The planner merges the scans that remain equal.
    /// - Parameter repeatable: The tables whose scans stay apart, so that each side of a join can
    ///   have its own filters and be computed at its own time.
    private func prepared(
        _ root: Relation, _ settings: QuerySettings, repeatable: Set<TableDefinition>
    ) -> Relation {
        let folding = ConditionFolding(settings: settings, time: outcome.time)
        // The scans of stores, and the deterministic projects and filters directly above them.
        var copyable = Set<Relation>()
        let copied = PlanGraph([root]).unmarkedRoots[0].rewritten { relation, inputs in
            let result = relation.with(folding.folded(relation.kind), inputs: inputs)
            let isCopyable =
                if case .scan(let table, _) = result.kind {
                    table.isStore || repeatable.contains(table.withoutCopyNumber)
                } else {
                    result.isRowwise && copyable.contains(inputs[0])
                        && result.rowExpressions.allSatisfy(\.isDeterministic)
                }
            guard isCopyable else {
                return result.replacingInputs(inputs.map { copyable.contains($0) ? $0.copied : $0 })
            }
            copyable.insert(result)
            return result
        }
        return repeatable.isEmpty ? copied : Self.numberingScans(in: copied, of: repeatable)
    }

    /// The planner merges the scans of equal tables, so each further one gets a number.
    private static func numberingScans(in root: Relation, of tables: Set<TableDefinition>)
        -> Relation
    {
        let totals = Dictionary(root.scannedTables.map { ($0, 1) }, uniquingKeysWith: +)
        var seen = Set<TableDefinition>()
        var number = 0
        return root.rewritten { relation, inputs in
            guard case .scan(var table, let columns) = relation.kind,
                tables.contains(table.withoutCopyNumber), totals[table] ?? 0 <= scansMax,
                !seen.insert(table).inserted
            else { return relation.replacingInputs(inputs) }

            number += 1
            table.name.position = SourcePosition(line: number, column: 2)
            return relation.with(.scan(table, columns), inputs: [])
        }
    }

    private func rewritten(_ relation: Relation) throws -> Relation {
        if let known = results[relation] { return known }

        let result: Relation
        if let limit = relation.inputLimit {
            result = relation.replacingInputs([try limited(relation.inputs[0], to: limit)])
        } else {
            result =
                try pushed(relation, limit: nil)
                ?? relation.replacingInputs(relation.inputs.map(rewritten))
        }
        results[relation] = result
        return result
    }

    private func limited(_ relation: Relation, to limit: Int64) throws -> Relation {
        guard !graph.isShared(relation) else { return try rewritten(relation) }
        // A pandas function can compute a row's value from its whole batch.
        if case .project(let values) = relation.kind, !values.contains(where: \.callsPython) {
            return relation.replacingInputs([try limited(relation.inputs[0], to: limit)])
        }
        return try pushed(relation, limit: limit) ?? rewritten(relation)
    }

    /// Nil unless the relation is a store's scan with any number of filters above it.
    private func pushed(_ top: Relation, limit: Int64?) throws -> Relation? {
        var scan = top
        var groups: [[BoundExpression]] = []
        while case .filter(let condition) = scan.kind {
            guard scan == top || !graph.isShared(scan) else { return nil }
            groups.insert(condition.conjuncts, at: 0)
            scan = scan.inputs[0]
        }
        guard case .scan(let table, let columns) = scan.kind, table.isStore else { return nil }

        let exact = FilterTranslator(table: table, columns: columns)
        let weak = FilterTranslator(table: table, columns: columns, weakens: true)
        let conditions = Array(groups.joined())
        var request = StoreRequest()
        var offered: [BoundExpression] = []
        // A sample depends on the rows that reach it.
        for condition in conditions.prefix(while: \.randomCalls.isEmpty) {
            if let filter = exact.filter(for: condition) {
                for part in filter.conjuncts {
                    request.filters.append(part)
                    offered.append(condition)
                }
            } else if let filter = weak.filter(for: condition) {
                request.implied += filter.conjuncts
            }
        }
        if Set(offered).isSuperset(of: conditions) { request.limit = limit }
        guard request != StoreRequest() else { return top }

        let (own, decided) = try response(to: Scan(table: table, request: request))
        let open = offered.indices.filter { !decided.contains($0) }.map { offered[$0] }
        let removed = Set(offered).subtracting(open)
        return groups.reduce(scan.with(.scan(own, columns), inputs: [])) { input, group in
            input.filtered(by: group.filter { !removed.contains($0) })
        }
    }

    private func response(to scan: Scan) throws -> (table: TableDefinition, decided: Set<Int>) {
        let number = numbers[scan] ?? numbers.count
        var table = scan.table
        // The position tells the copies apart. Unlike an option, it does not reach the store.
        table.name.position = SourcePosition(line: number + 1, column: 1)

        if numbers.updateValue(number, forKey: scan) == nil {
            requests[table] = scan.request
            outcome.decided.append(try offer(table, scan.request))
        }
        return (table, Set(outcome.decided[number]))
    }
}

extension StoreFilter {
    fileprivate var conjuncts: [StoreFilter] {
        if case .and(let parts) = self { parts.flatMap(\.conjuncts) } else { [self] }
    }
}

extension TableDefinition {
    /// Equal for all copies of a table that one query scans.
    package var withoutCopyNumber: TableDefinition {
        var table = self
        table.name.position = nil
        return table
    }

    fileprivate var isStore: Bool { !isStream && [.jdbc, .python].contains(SparkConnector(self)) }
    fileprivate var isFiles: Bool { !isStream && SparkConnector(self) == .files }
}

extension Relation {
    /// The number of input rows that a LIMIT without an order needs.
    fileprivate var inputLimit: Int64? {
        switch kind {
        case .sort([], let limit?, let offset) where max(limit, offset) < 1 << 40:
            max(limit + offset, 1)
        case .rank(let rank)
        where rank.partition.isEmpty && rank.order.isEmpty && rank.numbering == .rowNumber:
            max(rank.limit, 1)
        default: nil
        }
    }
}
