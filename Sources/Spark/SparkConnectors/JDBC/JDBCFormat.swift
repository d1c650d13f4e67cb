internal import MillraceBase
internal import MillraceStreams
package import SQLLanguage
internal import SQLValues
package import SparkRuntime
package import SparkWire

/// Writes the format `jdbc` through the sink connector of its database.
package struct JDBCFormat: SinkFormat {
    private let given: ConnectorOptions
    private let dialect: any JDBCDialect
    /// Quoted.
    private let name: String
    private let fields: [SQLField]
    private let encoding: JDBCEncoding
    private let createStatement: String
    private let isJob: Bool
    private var mode = TableWrite.Mode.appendEach

    var description: String { "JDBCSink[\(name)]" }
    var writesEmptyBatches: Bool { mode == .replaceEach }
    var holdsConnection: Bool { true }
    var appendedTable: FileAddress? { isJob && mode == .appendEach ? dialect.file : nil }

    var destination: SinkDestination? {
        SinkDestination(
            name + (dialect.file.map { " in \($0)" } ?? ""), isReplaced: mode == .replaceEach,
            options: given.all)
    }

    /// - Parameter options: With keys in lower case.
    package init(
        options: [String: String], schema: [SparkField], settings: QuerySettings,
        in environment: QueryEnvironment
    ) throws(SparkError) {
        given = ConnectorOptions("jdbc", options)
        isJob = environment.cluster.job != nil
        let dialect = try given.jdbcDialect(settings: settings, environment.cluster)
        try dialect.checkWriter(environment.cluster)
        guard given["dbtable"] != nil, given["query"] == nil else {
            throw SparkError(
                .illegalArgument, "writing requires the jdbc option dbtable, and no query")
        }
        guard let name = dialect.tableName else {
            throw given.invalid("dbtable", dialect.tableNameRule)
        }
        var names = Set<String>()
        let types = try schema.map { field throws(SparkError) in
            guard !field.name.isEmpty, !field.name.utf8.contains(0),
                names.insert(field.name.lowercased()).inserted
            else {
                throw SparkError(
                    .analysis,
                    "a table requires distinct column names that are not empty; rename the column "
                        + "`\(field.name)` with alias")
            }
            guard let type = dialect.columnType(for: field.type) else {
                throw .unsupported(
                    "writing the type \(field.type.sparkName) of column `\(field.name)` to jdbc",
                    instead: "select its fields, or convert it with to_json or cast")
            }
            return type
        }
        let declared = try Self.declaredTypes(given, names: names, dialect)
        let columns = zip(schema, types).map { field, type in
            "\(TableLayout.quoted(field.name)) \(declared[field.name.lowercased()] ?? type)"
                + (field.nullability.isNullable ? "" : " NOT NULL")
        }
        createStatement =
            "CREATE TABLE \(name) (\(columns.joined(separator: ", "))) "
            + (given["createTableOptions"] ?? "")
        fields = schema.map { SQLField($0.name, $0.type) }
        self.dialect = dialect
        self.name = name
        encoding = try dialect.encoding(of: fields)
    }

    /// The types of `createTableColumnTypes`, by column name in lower case.
    private static func declaredTypes(
        _ given: ConnectorOptions, names: Set<String>, _ dialect: any JDBCDialect
    ) throws(SparkError) -> [String: String] {
        var rest = (given["createTableColumnTypes"] ?? "").trimmed[...]
        var types = [String: String]()
        let entry = /\s*(?:`([^`]+)`|(\w+))\s+([\w<>]+(?:\s*\([0-9, ]+\))?)\s*(?:,|$)/
        while !rest.isEmpty {
            let match = rest.prefixMatch(of: entry)
            let name = (match?.1 ?? match?.2 ?? "").lowercased()
            let text = (match?.3 ?? "").lowercased()
            let hasLength = text.wholeMatch(of: /(?:var)?char\s*\([0-9]+\)/) != nil
            let parsed = (try? Parser.sparkType(text))?.type
            guard let match, names.contains(name),
                let type = hasLength ? text : parsed.flatMap(dialect.columnType)
            else {
                throw given.invalid(
                    "createTableColumnTypes",
                    "columns of the DataFrame with Spark's types, such as 'name VARCHAR(64)'")
            }
            types[name] = type
            rest = rest[match.range.upperBound...]
        }
        return types
    }

    /// The sink of `writeStream`.
    package func sink(isComplete: Bool) -> ConnectorSink {
        var format = self
        if isComplete { format.mode = .replaceEach }
        return ConnectorSink(format)
    }

    /// Runs `DataFrameWriter.save`, in one transaction.
    /// - Parameter compute: Returns the rows. It runs before the table is locked, because the query
    ///   may read the table.
    package func write(
        mode: SaveMode, isCancelled: @escaping @Sendable () -> Bool,
        compute: () throws(SparkError) -> StoredRows
    ) throws(SparkError) {
        func hasTable() throws(SparkError) -> Bool {
            try dialect.reporting("cannot write the table \(name)") {
                try dialect.hasTable(dialect.context(schema: nil, isCancelled: isCancelled))
            }
        }
        var format = self
        switch mode {
        case .append: format.mode = .append
        case .overwrite:
            let cascades = try given.flag("cascadeTruncate")
            format.mode = try given.flag("truncate") ? .truncate(cascades: cascades) : .recreate
        case .errorIfExists, .ignore:
            format.mode = .create
            guard try hasTable() else { break }
            if mode == .ignore { return }
            throw tableExists
        }
        let rows = try compute()
        do { try ConnectorSink(format).save(rows, isCancelled: isCancelled) } catch {
            // Another writer can create the table while the rows are computed.
            guard mode == .ignore, error.message == tableExists.message else { throw error }
        }
    }

    private var tableExists: SparkError {
        SparkError(
            .analysis,
            "[TABLE_OR_VIEW_ALREADY_EXISTS] the table \(name) already exists; write with "
                + "mode(\"append\") or mode(\"overwrite\")")
    }

    func connector(for run: SinkContext) -> any SinkConnector {
        let write = TableWrite(
            mode, createStatement: createStatement, storesPosition: run.checkpointID != nil)
        return dialect.connector(for: fields, write)
    }

    func context(for run: SinkContext) -> ConnectorContext {
        dialect.context(schema: encoding.schema, isCancelled: run.isCancelled)
    }

    func makeEncoder() -> RecordOfRow {
        let encode = encoding.makeEncoder()
        return { (nil, encode($0)) }
    }

    func failure(_ error: any Error, in context: ConnectorContext) -> SparkError {
        switch error as? TableWrite.Refusal {
        case .tableExists: return tableExists
        case .missingColumn(let field, let table, let columns):
            return SparkError(
                .analysis,
                "[COLUMN_NOT_DEFINED_IN_TABLE] the table \(table) has no column `\(field)`; its "
                    + "columns are \(columns.joined(separator: ", "))")
        case nil:
            let cause = dialect.cause(of: error)
            let hasAction = ["cannot write to table", "cannot open table"]
                .contains { cause.hasPrefix($0) }
            return SparkError(
                .runtime, hasAction ? cause : "cannot write the table \(name): \(cause)")
        }
    }
}
