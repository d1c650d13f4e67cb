extension PlanGraph {
    private typealias Conditions = [BoundExpression]

    private static let conditionsMax = 256
    /// The nodes by which a condition may grow when it passes a project.
    private static let growthMax = 200

    /// For each selected table, what a row must satisfy to matter to any of its readers.
    ///
    /// The plan keeps its filters, so a table can skip as few rows as it likes, and a scan with
    /// several readers stays one scan.
    package func skippingRequests(
        _ folding: ConditionFolding, where isSelected: (TableDefinition) -> Bool
    ) -> [(table: TableDefinition, request: StoreRequest)] {
        var readers = Dictionary(roots.map { ($0, [Conditions()]) }) { first, _ in first }
        var scans: [TableDefinition: [Conditions]] = [:]
        var tables: [TableDefinition] = []

        for relation in relations.reversed() {
            let needed = Self.either(readers.removeValue(forKey: relation) ?? [])
            let below = Self.conditions(needed, below: relation)
            for input in relation.inputs { readers[input, default: []].append(below) }

            guard case .scan(let table, let columns) = relation.kind, isSelected(table) else {
                continue
            }
            if scans[table] == nil { tables.append(table) }
            scans[table, default: []].append(needed.map { $0.reading(table, as: columns) })
        }

        return tables.reversed().map { table in
            let columns = table.columns.indices.map { ScanColumn.path([$0]) } + [.metadata(0)]
            let translator = FilterTranslator(table: table, columns: columns, weakens: true)
            var request = StoreRequest()
            request.conditions = Self.either(scans[table] ?? []).map(folding.folded(condition:))
            request.implied = request.conditions.compactMap { translator.filter(for: $0) }
            return (table, request)
        }
    }

    private static func either(_ choices: [Conditions]) -> Conditions {
        guard choices.count > 1 else { return choices.first ?? [] }
        guard !choices.contains(where: \.isEmpty) else { return [] }
        return [BoundExpression(.call(.or), choices.map { .all($0) }, type: .boolean)]
    }

    private static func conditions(_ above: Conditions, below relation: Relation) -> Conditions {
        switch relation.kind {
        case .filter(let condition):
            let all = (condition.conjuncts + above).prefix(conditionsMax)
            return Array(all.prefix { !$0.dependsOnOtherRows })
        case .spark(.keyFilter(let filter)):
            return filter.conditions(on: relation.inputs[0]) + above
        case .project(let values) where !above.isEmpty && !values.contains(where: \.isUnrepeatable):
            return above.compactMap { condition in
                let moved = condition.substituting(values)
                return moved.size <= condition.size + growthMax ? moved : nil
            }
        default: return []
        }
    }
}

extension BoundExpression {
    /// A sample, for example, depends on the rows that reach it.
    fileprivate var dependsOnOtherRows: Bool {
        !randomCalls.isEmpty || callsPython && !isDeterministicInSpark
    }

    /// Replaces the columns of a scan as `StoreRequest.conditions` describes.
    fileprivate func reading(_ table: TableDefinition, as columns: [ScanColumn]) -> Self {
        replacingColumns { index, type in
            guard case .path(let path) = columns[index] else {
                return .column(table.columns.count, type)
            }
            return Self.column(path[0], table.columns[path[0]].type).selecting(path.dropFirst())
        }
    }
}
