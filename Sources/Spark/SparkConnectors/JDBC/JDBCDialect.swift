internal import LaneHost
internal import MillraceBase
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// How the format `jdbc` uses one kind of database: its URL, its types and its connector.
protocol JDBCDialect: Sendable {
    /// The option `dbtable` in quotes; nil unless it is a table's name.
    var tableName: String? { get }
    /// What `dbtable` must be for writing.
    var tableNameRule: String { get }

    func context(schema: RowSchema?, isCancelled: @escaping @Sendable () -> Bool)
        -> ConnectorContext
    /// The cause of an error in PySpark's terms, without passwords.
    func cause(of error: any Error) -> String

    func hasTable(_ context: ConnectorContext) throws -> Bool
    func columns(of source: String, _ context: ConnectorContext) throws -> [SparkField]
    /// Those of the tests that the database can evaluate. Each of them has values.
    func supported(
        _ tests: Set<ColumnTest>, of source: String, _ context: ConnectorContext
    ) throws -> Set<ColumnTest>
    /// Starts to read some of the `columns`.
    /// - Returns: A function that returns the next row, or nil at the end.
    func rows(
        _ fields: [SQLField], of query: JDBCQuery, _ context: ConnectorContext
    ) throws -> () throws -> [SQLValue]?

    /// Whether a connection needs no local file.
    var isReachableFromAnyHost: Bool { get }
    /// Nil unless the database is a local file.
    var file: FileAddress? { get }
    /// - Throws: if this process must not write to the database.
    func checkWriter(_ cluster: SparkCluster) throws(SparkError)
    /// The type of a new table's column; nil if the database has none.
    func columnType(for type: SQLType) -> String?
    /// How the connector receives fields that have a `columnType`.
    func encoding(of fields: [SQLField]) throws(SparkError) -> JDBCEncoding
    func connector(for fields: [SQLField], _ write: TableWrite) -> any SinkConnector
}

extension JDBCDialect {
    var isReachableFromAnyHost: Bool { false }
    var file: FileAddress? { nil }

    func checkWriter(_ cluster: SparkCluster) {}
}

/// The typed rows that a database's connector receives.
struct JDBCEncoding: Sendable {
    let schema: RowSchema
    /// Creates a function whose result is valid until its next call.
    let makeEncoder: @Sendable () -> (StoredRows.Cursor) -> Bytes
}

extension ConnectorOptions {
    /// Checks the options of the format `jdbc`, and selects the database by the URL.
    func jdbcDialect(
        settings: QuerySettings, _ cluster: SparkCluster
    ) throws(SparkError) -> any JDBCDialect {
        // A database would end a statement there.
        for (key, value) in all where value.utf8.contains(0) {
            throw SparkError(.illegalArgument, "the jdbc option \(key) has a NUL character")
        }
        let values = try read(DatabaseOptions.table, cluster)
        let refused = [
            ("prepareQuery", "put the WITH clause into the option query"),
            ("keytab", "use the options user and password"),
        ]
        for (name, advice) in refused where self[name] != nil {
            throw .unsupported("the jdbc option \(name)", instead: advice)
        }
        let zone: ZoneRules
        let rule = self["timeRule"]?.lowercased() ?? settings[.jdbcTimeRule]
        let zoneName = rule == "driver" ? HostTimeZone.name : settings.timeZone
        do { zone = try SparkZones.rules(named: zoneName) } catch {
            throw SparkError(.illegalArgument, "invalid jdbc options: \(error)")
        }
        let url = try SparkSecrets.resolve(values[DatabaseOptions.url] ?? "")
        let name = url.prefixMatch(of: /jdbc:([a-z0-9]{1,20}):/)?.1 ?? "postgresql"
        let advice =
            "use PostgreSQL, MySQL, MariaDB or SQLite, with a URL such as "
            + "jdbc:postgresql://HOST:5432/DATABASE or jdbc:sqlite:PATH"
        guard let driver = DatabaseOptions.drivers[String(name)] else {
            throw .unsupported("the database '\(name)' in the format jdbc", instead: advice)
        }
        if let given = values[DatabaseOptions.driver], given != driver {
            throw .unsupported(
                "the JDBC driver '\(given)' with a \(name) URL",
                instead: "remove the option driver, or set it to \(driver)")
        }
        if name == "sqlite" { return try SQLiteDialect(url: url, self, zone: zone, cluster) }
        return try PostgresDialect(self, values, zone: zone, cluster)
    }
}

extension JDBCDialect {
    /// Runs requests, and removes passwords from their errors.
    /// - Parameter action: What has failed, such as `cannot read the table t`.
    func reporting<Value>(
        _ action: String, as kind: SparkError.Kind = .runtime, _ body: () throws -> Value
    ) throws(SparkError) -> Value {
        do { return try body() } catch let error as SparkError { throw error } catch {
            throw SparkError(kind, "\(action): \(cause(of: error))")
        }
    }
}

extension ConnectorError {
    static func changedColumn(_ name: String) -> ConnectorError {
        ConnectorError("its column \(name) has changed; call load() again")
    }

    static func unfitValue(_ text: String, in column: String, _ type: SQLType) -> ConnectorError {
        ConnectorError(
            "the value '\(String(text.prefix(60)).escapedForDisplay())' in column \(column) does "
                + "not fit the type \(type.sparkName); cast the column to text in the option query")
    }
}
