internal import MillraceBase
internal import MillracePostgres
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// The format `jdbc` with a PostgreSQL server.
struct PostgresDialect: JDBCDialect {
    let tableNameRule = "TABLE or SCHEMA.TABLE, with at most 63 bytes in each"
    private let given: ConnectorOptions
    private let zone: ZoneRules
    /// For libpq, without the password.
    private let url: String
    private let password: String?
    private let timeoutSeconds: Int
    /// Knows the values that no message may show.
    private let redactor: ConnectorContext
    private let cluster: SparkCluster

    init(
        _ given: ConnectorOptions, _ values: OptionValues, zone: ZoneRules, _ cluster: SparkCluster
    ) throws(SparkError) {
        let address = values[DatabaseOptions.url] ?? ""
        var hidden: [String] = []
        func resolve(_ text: String) throws(SparkError) -> String {
            try SparkSecrets.resolve(text, didRead: { hidden.append($0) })
        }
        // A secret can be a whole URL. In a parameter it is one value, whatever it contains.
        let start = address.firstIndex(of: "?") ?? address.endIndex
        let query = try SparkSecrets.resolve(
            String(address[start...]), didRead: { hidden.append($0) },
            encode: PercentEncoding.component.encoded)
        let parts = (try resolve(String(address[..<start])) + query).split(
            separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        // Messages show the database's name, which would include the password.
        guard !parts[0].lowercased().contains("password=") else {
            throw SparkError(
                .illegalArgument,
                "the parameters of the jdbc url must follow a question mark, as in "
                    + "jdbc:postgresql://HOST:5432/DATABASE?user=NAME&password=PASSWORD")
        }
        var parameters = (parts.dropFirst().first ?? "").split(separator: "&").map(String.init)
        // As in the JDBC driver, the URL's parameters override the options.
        let inURL = parameters.last { $0.hasPrefix("password=") }
        if let inURL {
            password = PercentEncoding.decodedText(
                inURL.dropFirst(9).replacing("+", with: " ").utf8)
        } else {
            password = try given["password"].map(resolve)
        }
        parameters.removeAll { $0.hasPrefix("password=") }
        for name in DatabaseOptions.connection.flatMap(\.spark) + ["user"] {
            guard var value = try given[name].map(resolve) else { continue }
            // It becomes one of the server's arguments, which spaces separate.
            if name == "currentSchema" { value.replace(" ", with: "\\ ") }
            parameters.insert("\(name)=\(PercentEncoding.component.encoded(value))", at: 0)
        }
        guard password?.utf8.contains(0) != true else {
            throw SparkError(.illegalArgument, "the jdbc option password has a NUL character")
        }

        url = try Self.url(parts[0], parameters)

        timeoutSeconds = values.number(DatabaseOptions.queryTimeout) ?? 0
        self.given = given
        self.zone = zone
        self.cluster = cluster
        redactor = ConnectorContext(job: "", name: "", secrets: { $0.name })
        for value in hidden + [password ?? ""] {
            _ = try? redactor.valueIfPresent(of: Secret(value))
        }
    }

    private static func url(_ base: Substring, _ parameters: [String]) throws(SparkError) -> String
    {
        do { return try libpqURL(ofJDBC: "\(base)?\(parameters.joined(separator: "&"))") } catch {
            let cause = error.message
            throw SparkError(
                .illegalArgument,
                "invalid jdbc options: "
                    + cause.replacing("'password' = '${secret:NAME}'", with: "the option password"))
        }
    }

    /// Unquoted parts are in lower case, as PostgreSQL reads them.
    var tableName: String? {
        let name = /(?:"(?:[^"]|"")+"|[^\s"().;]+)(?:\.(?:"(?:[^"]|"")+"|[^\s"().;]+))?/
        guard let text = given["dbtable"]?.trimmed, text.wholeMatch(of: name) != nil else {
            return nil
        }
        return (try? PostgresTableName(text))?.folded
    }

    // MARK: Connecting

    /// Certificates and Unix sockets have paths.
    var isReachableFromAnyHost: Bool {
        !url.contains(/(?i)\/\/(\/|%2F)|=(\/|%2F)|ssl(rootcert|cert|key)=/)
    }

    private var server: String {
        redactor.redacted((try? PostgresAddress(url))?.description ?? "PostgreSQL")
    }

    private var secret: Secret? { password.map { _ in Secret("password") } }

    /// Its `isCancelled`, which a connection calls ten times in each second of a wait, also reports
    /// a slow response.
    func context(schema: RowSchema?, isCancelled: @escaping @Sendable () -> Bool)
        -> ConnectorContext
    {
        let wait = Mutex((start: ContinuousClock.now, last: ContinuousClock.now))
        let check: @Sendable () -> Bool = {
            let now = ContinuousClock.now
            let isSlow = wait.withLock { wait in
                if !(Duration.milliseconds(50)...Duration.seconds(2)).contains(now - wait.last) {
                    wait.start = now
                }
                wait.last = now
                return now - wait.start > SparkCluster.quietTime
            }
            if isSlow {
                cluster.notice(
                    "waiting for a response from \(server); check the network, and "
                        + "pg_stat_activity for a statement that is slow or waits for a lock")
            }
            return isCancelled()
        }
        return ConnectorContext(
            spark: tableName ?? "", schema: schema, isCancelled: check, secrets: { _ in password },
            warn: { cluster.warn(redactor.redacted($0)) })
    }

    /// The settings of each transaction. They are local, so that none leaks through a pooler.
    private var settings: String {
        // PostgreSQL would invert the sign of an offset in a zone's name.
        let minutes = zone.wallMicros(ofInstant: 0) / 60_000_000
        let isRegion =
            zone.name.wholeMatch(of: /[A-Za-z]+\/[A-Za-z0-9_\/+\-]+|[A-Z0-9]{3,7}/) != nil
        let timeZone = isRegion ? "'\(zone.name)'" : "INTERVAL '\(minutes) minutes'"
        return """
            SET LOCAL TIME ZONE \(timeZone);
            SET LOCAL DateStyle = ISO; SET LOCAL bytea_output = hex;
            SET LOCAL extra_float_digits = 3
            \(timeoutSeconds > 0 ? "; SET LOCAL statement_timeout = '\(timeoutSeconds)s'" : "")
            """
    }

    func cause(of error: any Error) -> String {
        redactor.redacted("\(error)")
            .replacing("pass a secret as `password:`", with: "set the option password")
            .replacing("the user in the URL and secret 'password'", with: "the user and password")
            .replacing("secret 'password'", with: "the password")
            .replacing("the sink was stopped", with: "the operation was canceled")
    }

    // MARK: Reading

    func hasTable(_ context: ConnectorContext) throws -> Bool {
        try PostgresSession(url: url, password: secret, context: context).hasTable(tableName ?? "")
    }

    func columns(of source: String, _ context: ConnectorContext) throws -> [SparkField] {
        try open(source, context).columns.map { SparkField($0.name, $0.type) }
    }

    func supported(
        _ tests: Set<ColumnTest>, of source: String, _ context: ConnectorContext
    ) throws -> Set<ColumnTest> {
        let (session, columns) = try open(source, context)
        return try tests.filter { test in
            let column = columns.first { $0.name == test.field.name }
            return try column?.supports(test, zone: zone, in: session) ?? false
        }
    }

    func rows(
        _ fields: [SQLField], of query: JDBCQuery, _ context: ConnectorContext
    ) throws -> () throws -> [SQLValue]? {
        let (session, current) = try open(query.source, context)
        let byName = Dictionary(current.map { ($0.name, $0) }) { $1 }
        let columns = try fields.map { field in
            guard let column = byName[field.name],
                column.type == field.type || query.hasCustomType(field)
            else { throw ConnectorError.changedColumn(field.name) }
            return column.type == field.type ? column : column.converted(to: field.type)
        }

        var parameters: [String] = []
        let list = columns.map(\.expression).joined(separator: ", ")
        let statements = query.statements(selecting: list) { value, test in
            // The server reports a column that was dropped.
            parameters.append(byName[test.field.name]?.parameter(value, of: test, zone: zone) ?? "")
            return "$\(parameters.count)"
        }

        let union = statements.map { "(\($0)\n)" }.joined(separator: " UNION ALL ")
        let next = try session.rows(of: union, parameters: parameters)
        let parsers = columns.map { $0.makeParser(zone: zone) }
        return { try next().map { try zip(parsers, $0).map { try $0($1) } } }
    }

    private func open(
        _ source: String, _ context: ConnectorContext
    ) throws -> (session: PostgresSession, columns: [PostgresColumn]) {
        let prefersWallTimes = try given.flag("preferTimestampNTZ")
        let session = try PostgresSession(url: url, password: secret, context: context)
        try session.execute(script: "BEGIN ISOLATION LEVEL READ COMMITTED; \(settings)")
        if let script = given["sessionInitStatement"] { try session.execute(script: script) }
        let columns = try session.columns(of: "SELECT * FROM \(source) LIMIT 0").map {
            PostgresColumn($0, prefersWallTimes: prefersWallTimes)
        }
        return (session, columns)
    }

    // MARK: Writing

    func columnType(for type: SQLType) -> String? { type.postgresName }

    /// The rows are those of a SQL table. The server parses each value as the field's own type.
    func encoding(of fields: [SQLField]) throws(SparkError) -> JDBCEncoding {
        for field in fields where field.name.utf8.count > 63 {
            throw SparkError(
                .analysis,
                "PostgreSQL requires column names of at most 63 bytes; rename the column "
                    + "`\(field.name)` with alias")
        }
        return JDBCEncoding(schema: SinkRowEncoder(fields, for: .postgres).schema) {
            let encoder = SinkRowEncoder(fields, for: .postgres)
            return { encoder.record(of: $0.row) }
        }
    }

    func connector(for fields: [SQLField], _ write: TableWrite) -> any SinkConnector {
        var sink = PostgresSink(
            url, table: tableName ?? "", password: secret, timeout: PostgresSession.timeout)
        sink.managed = (write, settings)
        sink.rule = PostgresTypes.arrayRule(for: fields)
        return sink
    }
}
