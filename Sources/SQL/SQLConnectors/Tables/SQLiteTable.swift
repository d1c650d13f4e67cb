internal import MillraceSQLite
package import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// A URL of the form `jdbc:sqlite:PATH?PARAMETERS`.
package struct SQLiteAddress {
    static let scheme = "jdbc:sqlite:"
    /// Settings of the JDBC driver that change no result here.
    private static let tuning: Set = [
        "busy_timeout", "cache", "cache_size", "journal_mode", "synchronous", "temp_store",
        "transaction_mode",
    ]

    package let path: String
    package private(set) var parameters: [String: String] = [:]

    /// - Parameter known: the parameters that the caller reads.
    package init(_ url: String, allowing known: [String] = []) throws(ConnectorError) {
        let parts = url.trimmingPrefix(Self.scheme)
            .split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        let isURI = parts[0].hasPrefix("file:")
        let file = parts[0].trimmingPrefix("file:")
        guard !file.isEmpty, !file.hasPrefix(":"), !file.utf8.contains(0) else {
            throw ConnectorError(
                "the SQLite URL has no file, and a database in memory is not supported; write it "
                    + "as \(Self.scheme)PATH")
        }
        guard !isURI || !(file.contains("%") || file.hasPrefix("//") && !file.hasPrefix("///"))
        else {
            throw ConnectorError(
                "a file: URI with a host or escapes is not supported; write \(Self.scheme)PATH")
        }
        path = String(file)
        for text in (parts.dropFirst().first ?? "").split(separator: "&") {
            let name = text.prefix { $0 != "=" }.lowercased()
            guard known.contains(name) || Self.tuning.contains(name) else {
                throw ConnectorError(
                    "the parameter '\(name)' of the SQLite URL is not supported; remove it")
            }
            parameters[name] = String(text.drop { $0 != "=" }.dropFirst())
        }
    }
}

/// The options of a `jdbc` table in a SQLite file.
struct SQLiteTable {
    private let path: String
    private let tableName: String

    static func isSelected(by table: TableDefinition) -> Bool {
        table[option: "url"]?.hasPrefix(SQLiteAddress.scheme) == true
    }

    init(_ options: TableOptions) throws(ScriptError) {
        let values = try options.readDatabase("sqlite")
        tableName = values[DatabaseOptions.tableName] ?? ""
        do { path = try SQLiteAddress(values[DatabaseOptions.url] ?? "").path } catch {
            throw options.error("url", error.description)
        }
        if let problem = SQLiteSink(path, table: tableName).problem {
            throw options.error("table-name", problem)
        }
    }

    func add(_ sink: SinkBuilder) throws(ScriptError) {
        let table = sink.table
        let key = sink.table.primaryKey
        var connector = SQLiteSink(
            path, table: tableName,
            mode: key.isEmpty ? .append : .upsert(key: key.map { table.columns[$0].name }))
        connector.forms = table.columns.map { Self.storage(of: $0.type).form }
        // The sink gets the same text as that of PostgreSQL.
        let columns = OutboxColumns(table, style: .postgres)
        var schema = columns.schema
        for index in schema.columns.indices {
            schema.columns[index].databaseType = Self.storage(of: table.columns[index].type).type
        }
        let rows = key.isEmpty ? try sink.appends() : try sink.upserts(by: key)
        sink.addWriter(rows, to: sink.outbox(connector, schema)) { _ in
            OutboxRecords(columns, key: key)
        }
    }

    /// - Parameter keys: indices into `columns`.
    func lookup(
        _ columns: [SQLField], keys: [Int], context: @escaping @Sendable () -> ConnectorContext
    ) throws(ScriptError) -> @Sendable () -> any LookupTable {
        if let key = keys.first(where: {
            columns[$0].type.isTemporal || columns[$0].type.isTimeOfDay
        }) {
            throw ScriptError(
                "SQLite has no type for times, so '\(columns[key].name)' cannot be the key of a "
                    + "lookup join; declare it as it is stored, as STRING or BIGINT")
        }
        let fields = columns.map { ($0.name, Self.storage(of: $0.type).form) }
        return {
            SQLiteLookup(path, table: tableName, fields: fields, keys: keys, context: context())
        }
    }

    /// How a value is stored, and the column type that errors suggest.
    private static func storage(of type: SQLType) -> (form: SQLiteForm, type: String) {
        switch type {
        case .boolean: (.boolean, "BOOLEAN")
        case .tinyint, .smallint, .int, .bigint: (.integer, "INTEGER")
        case .float, .double: (.real, "REAL")
        case .decimal(let precision, _): (.decimal, precision > 15 ? "TEXT" : type.description)
        case .bytes: (.hexadecimal, "BLOB")
        case .date: (.text, "DATE")
        case .timestamp, .timestampLTZ: (.text, "TIMESTAMP")
        default: (.text, "TEXT")
        }
    }
}

extension SQLiteLookup: LookupTable {}
