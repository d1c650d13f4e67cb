internal import MillraceBase
internal import MillraceSQLite
internal import MillraceStreams
internal import SQLConnectors
internal import SQLLanguage
internal import SQLValues
internal import SparkRuntime
internal import SparkWire

/// The format `jdbc` with a SQLite file.
struct SQLiteDialect: JDBCDialect {
    /// The type of an expression is that of its values in this many rows.
    private static let sampleRows = 1000

    let tableNameRule = "a table's name, in double quotes if it has spaces or punctuation"
    private let path: String
    /// Without quotes.
    private let table: String?
    private let script: String?
    private let types: SQLiteTypes

    init(
        url: String, _ given: ConnectorOptions, zone: ZoneRules, _ cluster: SparkCluster
    ) throws(SparkError) {
        let address: SQLiteAddress
        do { address = try SQLiteAddress(url, allowing: ["date_class", "date_precision"]) } catch {
            throw SparkError(.illegalArgument, "invalid jdbc options: \(error)")
        }
        // As in the JDBC driver, the options override the URL's parameters.
        let all = ConnectorOptions("jdbc", address.parameters.merging(given.all) { $1 })
        func isSecond(_ name: String, of choices: [String]) throws(SparkError) -> Bool {
            guard let index = choices.firstIndex(of: all[name]?.uppercased() ?? choices[0]) else {
                throw all.invalid(name, choices.joined(separator: " or "))
            }
            return index == 1
        }
        types = SQLiteTypes(
            zone: zone, writesTimesAsText: try isSecond("date_class", of: ["INTEGER", "TEXT"]),
            countsSeconds: try isSecond("date_precision", of: ["MILLISECONDS", "SECONDS"]),
            prefersWallTimes: try given.flag("preferTimestampNTZ"))
        path = address.path
        script = given["sessionInitStatement"]
        let name = /(?i:main\.)?(?:"((?:[^"]|"")+)"|`([^`]+)`|\[([^\]]+)\]|([^\s"`\[().;]+))/
        table = given["dbtable"]?.trimmed.wholeMatch(of: name).map { match in
            match.1.map { String($0.replacing("\"\"", with: "\"")) }
                ?? String(match.2 ?? match.3 ?? match.4 ?? "")
        }
    }

    var tableName: String? { table.map(TableLayout.quoted) }

    func context(schema: RowSchema?, isCancelled: @escaping @Sendable () -> Bool)
        -> ConnectorContext
    {
        ConnectorContext(spark: tableName ?? "", schema: schema, isCancelled: isCancelled)
    }

    func cause(of error: any Error) -> String { "\(error)" }

    // MARK: Reading

    func hasTable(_ context: ConnectorContext) throws -> Bool {
        guard SystemFiles.resolved(path) != nil else { return false }
        return try !SQLiteReader(path, context: context).columns(of: table ?? "").isEmpty
    }

    func columns(of source: String, _ context: ConnectorContext) throws -> [SparkField] {
        let query = try SQLiteReader(path, script: script, context: context)
            .query("SELECT * FROM \(source)")
        let columns = query.columns
        let declared = columns.map { $0.declaredType.flatMap(types.type(declaredAs:)) }
        var seen = [SQLType?](repeating: nil, count: columns.count)
        for _ in 0..<(declared.contains(nil) ? Self.sampleRows : 0) {
            guard let row = try query.next() else { break }
            seen = zip(seen, row).map(SQLiteTypes.widened)
        }
        return columns.indices.map {
            SparkField(columns[$0].name, declared[$0] ?? seen[$0] ?? .string)
        }
    }

    /// Only numbers and declared text are compared. Other types have several stored forms.
    func supported(
        _ tests: Set<ColumnTest>, of source: String, _ context: ConnectorContext
    ) throws -> Set<ColumnTest> {
        let columns = try SQLiteReader(path, script: script, context: context)
            .query("SELECT * FROM \(source)").columns
        return tests.filter { test in
            let type = test.field.type
            let declaration = columns.first { $0.name == test.field.name }?.declaredType
            guard declaration.flatMap(types.type(declaredAs:)) == type else { return false }
            return type.isInteger || type == .double || type == .string
        }
    }

    func rows(
        _ fields: [SQLField], of scan: JDBCQuery, _ context: ConnectorContext
    ) throws -> () throws -> [SQLValue]? {
        let reader = try SQLiteReader(path, script: script, context: context)
        try reader.beginSnapshot()
        // SQLite would read the quoted name of a missing column as a string.
        let current = try reader.query("SELECT * FROM \(scan.source)").columns
        for field in fields + scan.filters.flatMap(\.tests).map(\.field) {
            let column = current.first { $0.name == field.name }
            let type = column?.declaredType.flatMap(types.type(declaredAs:)) ?? field.type
            guard column != nil, type == field.type || scan.hasCustomType(field) else {
                throw ConnectorError.changedColumn(field.name)
            }
        }

        var parameters: [SQLiteValue] = []
        let names = fields.isEmpty ? ["1"] : fields.map { TableLayout.quoted($0.name) }
        let statements = scan.statements(selecting: names.joined(separator: ", ")) { value, _ in
            parameters.append(SQLiteTypes.parameter(value))
            return "?"
        }
        var queries = try statements.map(reader.query)[...]
        for query in queries { try query.restart(with: parameters) }

        let isCustom = fields.map(scan.hasCustomType)
        return { [types] in
            while let query = queries.first {
                if let row = try query.next() {
                    return try fields.indices.map {
                        try types.value(row[$0], of: fields[$0], isCustom: isCustom[$0])
                    }
                }
                queries.removeFirst()
            }
            // Closes the file, which releases the read lock.
            queries = []
            return nil
        }
    }

    // MARK: Writing

    var file: FileAddress? { try? FileAddress(path.hasPrefix("/") ? path : "./" + path) }

    func checkWriter(_ cluster: SparkCluster) throws(SparkError) {
        try file?.checkOutput(isStream: false)
        guard cluster.job != nil, environmentVariable("MILLRACE_JOB_PINNED") == nil else { return }
        throw SparkError(
            .illegalArgument,
            "this job can move to another worker, where it would create a second \(path); to write "
                + "to SQLite, submit it with --on WORKER")
    }

    func columnType(for type: SQLType) -> String? { SQLiteTypes.declaration(of: type) }

    func encoding(of fields: [SQLField]) -> JDBCEncoding { types.encoding(of: fields) }

    func connector(for fields: [SQLField], _ write: TableWrite) -> any SinkConnector {
        var sink = SQLiteSink(path, table: table ?? "")
        sink.managed = write
        sink.forms = fields.map { field in
            if case .decimal = field.type { .decimal } else { field.type == .bytes ? .blob : .text }
        }
        return sink
    }
}
