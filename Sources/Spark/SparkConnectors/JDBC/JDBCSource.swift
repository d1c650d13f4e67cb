internal import MillraceBase
internal import MillraceStreams
internal import SQLEngine
package import SQLLanguage
internal import SparkPlans
package import SparkRuntime
package import SparkWire

/// A database's table or query that `spark.read` reads.
package final class JDBCSource {
    private let dialect: any JDBCDialect
    private let table: TableDefinition
    private let context: ConnectorContext
    /// What follows FROM.
    private let source: String
    /// One WHERE clause for each part of the result.
    private let filters: [String]
    private let action: String

    package init(
        _ table: TableDefinition, settings: QuerySettings, in environment: QueryEnvironment,
        isCancelled: @escaping @Sendable () -> Bool
    ) throws(SparkError) {
        let isPredicate = { (key: String) in key.hasPrefix(SparkConnector.predicatePrefix) }
        let given = ConnectorOptions(
            "jdbc", ConnectorOptions("jdbc", of: table).all.filter { !isPredicate($0.key) })
        dialect = try given.jdbcDialect(settings: settings, environment.cluster)
        context = dialect.context(schema: nil, isCancelled: isCancelled)
        self.table = table
        let predicates = table.options.filter { isPredicate($0.key) }.map { " WHERE \($0.value)" }
        filters = predicates.isEmpty ? [""] : predicates
        switch (given["dbtable"]?.trimmed ?? "", given["query"]?.trimmed ?? "") {
        case ("", ""): throw given.missing("dbtable", example: "public.orders")
        case (let text, ""): source = dialect.tableName ?? text + "\n"
        case ("", let query): source = "(\(query)\n) AS spark_query"
        default:
            throw SparkError(
                .illegalArgument, "the jdbc options dbtable and query exclude each other; set one")
        }
        action = "cannot read \(dialect.tableName.map { "the table \($0)" } ?? "the query")"
    }

    /// Requests the columns from the database.
    package func schema() throws(SparkError) -> [SparkField] {
        let columns = try dialect.reporting(action, as: .analysis) {
            try dialect.columns(of: source, context)
        }
        var names = Set<String>()
        for column in columns where !names.insert(column.name.lowercased()).inserted {
            throw SparkError(
                .analysis,
                "[COLUMN_ALREADY_EXISTS] the query has two columns named `\(column.name)`; rename "
                    + "one with AS")
        }
        return columns
    }
}

extension JDBCSource: BatchSource {
    /// Fetches only the columns that the scan needs.
    package func reader(columns paths: [[Int]]) throws -> any SparkRuntime.RowReader {
        let fields = paths.map { table.columns[$0[0]] }
        let next = try dialect.reporting(action) {
            try dialect.rows(fields, of: source, filters: filters, context)
        }
        return ValueRowReader(columns: fields.indices.map { [$0] }) { [dialect, action] in
            try dialect.reporting(action, next)
        }
    }
}
