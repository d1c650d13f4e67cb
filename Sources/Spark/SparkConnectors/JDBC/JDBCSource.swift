internal import MillraceBase
internal import MillraceStreams
internal import SQLEngine
package import SQLLanguage
internal import SparkPlans
package import SparkRuntime
package import SparkWire

/// A database's table or query that `spark.read` reads.
package final class JDBCSource {
    /// Below the limits of both databases on parameters, expressions and patterns.
    private static let pushedMax = (values: 30_000, tests: 500, textBytes: 20_000)

    private let dialect: any JDBCDialect
    private let table: TableDefinition
    private let context: ConnectorContext
    private let given: ConnectorOptions
    private var query: JDBCQuery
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
        self.given = given

        let source: String
        switch (given["dbtable"]?.trimmed ?? "", given["query"]?.trimmed ?? "") {
        case ("", ""): throw given.missing("dbtable", example: "public.orders")
        case (let text, ""): source = dialect.tableName ?? text + "\n"
        case ("", let query): source = "(\(query)\n) AS spark_query"
        default:
            throw SparkError(
                .illegalArgument, "the jdbc options dbtable and query exclude each other; set one")
        }
        action = "cannot read \(dialect.tableName.map { "the table \($0)" } ?? "the query")"
        query = JDBCQuery(
            source: source, parts: predicates.isEmpty ? [""] : predicates,
            isTable: dialect.tableName != nil, customTypes: try Self.customTypes(given, dialect))
    }

    /// The types of `customSchema`, by column name in lower case.
    private static func customTypes(
        _ given: ConnectorOptions, _ dialect: any JDBCDialect
    ) throws(SparkError) -> [String: SQLType] {
        guard let text = given["customSchema"]?.trimmed, !text.isEmpty else { return [:] }
        let fields = (try? Parser.sparkType(text))?.fields ?? []
        let types = Dictionary(fields.map { ($0.name.lowercased(), $0.type) }) { $1 }
        guard !types.isEmpty, types.count == fields.count,
            types.values.allSatisfy({ dialect.columnType(for: $0) != nil })
        else {
            throw given.invalid(
                "customSchema",
                "distinct columns with types that the database has, such as 'id BIGINT, day DATE'")
        }
        return types
    }

    /// Requests the columns from the database.
    package func schema() throws(SparkError) -> [SparkField] {
        let columns = try dialect.reporting(action, as: .analysis) {
            try dialect.columns(of: query.source, context)
        }
        var names = Set<String>()
        for column in columns where !names.insert(column.name.lowercased()).inserted {
            throw SparkError(
                .analysis,
                "[COLUMN_ALREADY_EXISTS] the query has two columns named `\(column.name)`; rename "
                    + "one with AS")
        }
        return columns.map {
            SparkField($0.name, query.customTypes[$0.name.lowercased()] ?? $0.type)
        }
    }
}

extension JDBCSource: FilteringSource {
    /// As in Spark, the database alone decides the filters that it gets.
    package func push(_ request: StoreRequest, isRead: Bool) throws -> StoreResponse {
        func isOn(_ name: String) throws -> Bool { try given[name] == nil || given.flag(name) }

        let offered = try isOn("pushDownPredicate") ? request.filters : []
        let filters = offered.map(\.withoutNullSafeTests)
        let supported = try supported(filters.flatMap(\.tests))

        var response = StoreResponse()
        var left = Self.pushedMax
        for (index, filter) in filters.enumerated() {
            let tests = filter.tests
            let valueCount = tests.reduce(0) { $0 + $1.values.count }
            guard tests.count <= left.tests, valueCount <= left.values,
                tests.allSatisfy({ $0.values.isEmpty || supported.contains($0) })
            else { continue }
            left.tests -= tests.count
            left.values -= valueCount
            response.decided.append(index)
            response.used.append(filter)
        }
        if response.decided.count == request.filters.count, try isOn("pushDownLimit") {
            response.limit = request.limit
        }

        query.filters = response.used
        query.limit = response.limit
        return response
    }

    private func supported(_ tests: [ColumnTest]) throws -> Set<ColumnTest> {
        func isPlainText(_ value: SQLValue) -> Bool {
            guard case .bytes(let text) = value else { return false }
            return text.count <= Self.pushedMax.textBytes && !text.contains(0)
        }

        let candidates = tests.filter {
            !$0.values.isEmpty && ($0.field.type != .string || $0.values.allSatisfy(isPlainText))
        }
        guard !candidates.isEmpty else { return [] }
        return try dialect.reporting(action) {
            try dialect.supported(Set(candidates), of: query.source, context)
        }
    }

    package var isShared: Bool { dialect.isReachableFromAnyHost && parts.count > 1 }

    /// One process ignores the ranges, because one statement sees one snapshot.
    private var parts: [String] {
        guard query.parts == [""], given["query"] == nil else { return query.parts }
        let plain = table.columns.filter { !query.hasCustomType($0) }
        return given.jdbcRanges(of: plain) ?? query.parts
    }

    /// Equal in two processes whose statements have the same filters.
    private var pushed: [UInt8] { Array(query.filters.map(\.summary).joined().utf8) }

    package func reader(columns paths: [[Int]]) -> any SparkRuntime.RowReader {
        scan(columns: paths)
    }

    /// The scan of an executor. The plan lacks the filters that the database has decided.
    func scan(columns: [[Int]], request: StoreRequest?, shared: [UInt8]) throws -> any Scan {
        if let request { _ = try push(request, isRead: true) }
        guard pushed == shared else {
            throw SparkError(.runtime, "\(action): its columns have changed; call load() again")
        }
        return scan(columns: columns)
    }

    /// Fetches only the columns that the scan needs.
    private func scan(columns paths: [[Int]]) -> JDBCScan {
        let fields = paths.map { table.columns[$0[0]] }
        return JDBCScan(columnCount: fields.count) { [self] in
            query.limit == nil ? (pushed, parts) : nil
        } start: { [dialect, action, query, context] parts in
            var own = query
            own.parts = parts ?? query.parts
            let next = try dialect.reporting(action) { try dialect.rows(fields, of: own, context) }
            return { try dialect.reporting(action, next) }
        }
    }
}
