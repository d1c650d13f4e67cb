internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// The sizes of the tables of a batch query with joins.
final class MeasuredTables {
    /// False if the input is too small to gain from planning the joins.
    private(set) var isLarge = false
    private var statistics: [TableDefinition: TableStatistics] = [:]
    /// The sources that have listed their files, until their scans take them.
    private var sources: [TableDefinition: any BatchSource] = [:]
    private let registry: RowRegistry

    /// A table that cannot be measured has no statistics, and its scan reports the error.
    init(of relation: Relation, _ context: ScanContext) {
        registry = context.environment.rows
        let hasJoin = PlanGraph([relation]).relations.contains {
            if case .join = $0.kind { true } else { false }
        }
        guard hasJoin, !context.settings.resources.joinPasses.isEmpty else { return }

        let least = context.settings.resources.splitBytes
        var bytes = 0
        for table in Set(relation.scannedTables) {
            if SparkConnector(table) == .files {
                sources[table] = try? context.environment.sources.batch(table, context)
            }
            bytes += min(byteCount(of: table) ?? least + 1, least + 1)
        }

        isLarge = bytes > least
        for (table, source) in sources where isLarge {
            statistics[table.withoutCopyNumber] = try? source.statistics()
        }
    }

    private func byteCount(of table: TableDefinition) -> Int? {
        switch SparkConnector(table) {
        case .rows: storedRows(of: table)?.byteCount
        case .range: (try? NumberReader(range: table))?.byteCount
        default: try? sources[table]?.byteCount()
        }
    }

    private func storedRows(of table: TableDefinition) -> StoredRows? {
        try? registry.rows(of: table[option: "id"] ?? "")
    }

    /// It also knows the rows that the query stores later.
    func statistics(of table: TableDefinition) -> TableStatistics? {
        let rows: Int?
        switch SparkConnector(table) {
        case .rows: rows = storedRows(of: table)?.count
        case .range: rows = (try? NumberReader(range: table))?.rowCount
        default: return statistics[table.withoutCopyNumber]
        }
        return rows.map { TableStatistics(rows: $0, isRepeatable: true) }
    }

    func takeSource(of table: TableDefinition) -> (any BatchSource)? {
        sources.removeValue(forKey: table)
    }
}
