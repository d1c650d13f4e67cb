internal import MillracePostgres
internal import MillraceStreams
internal import SQLLanguage

/// The options of a `postgres-cdc` table.
struct PostgresChangesTable {
    private var source: PostgresSource
    private let slot: String?

    private static let vocabulary = Vocabulary([
        ("`slot:`", "'slot.name'"), ("`publication:`", "'publication.name'"),
        ("the user in the URL", "'username'"),
        ("the user and the database in the URL", "'username' and 'database-name'"),
        ("add sslrootcert=CA_FILE to the URL", "set 'sslrootcert' = 'CA_FILE'"),
        ("add sslmode=disable to the URL", "set 'sslmode' = 'disable'"),
    ])

    init(_ options: TableOptions) throws(ScriptError) {
        let table = options.table
        func required(_ key: String) throws(ScriptError) -> String {
            let text = try options.text(key).flatMap { $0.isEmpty ? nil : $0 }
            return options.require(text, "'\(key)' = 'NAME'") ?? ""
        }
        var parameters = [
            "host": try required("hostname"), "user": try required("username"),
            "dbname": try required("database-name"),
            "port": "\(try options.number("port", in: 1...65535) ?? 5432)",
        ]
        for key in ["sslmode", "sslrootcert", "sslcert", "sslkey"] {
            parameters[key] = try options.text(key, "debezium.database.\(key)")
        }
        for key in ["sslmode", "debezium.database.sslmode"] {
            let mode = try options.choice(key, PostgresAddress.sslModes)
            if let mode { parameters["sslmode"] = mode }
        }
        let name = [try options.text("schema-name") ?? "public", try required("table-name")]
        let password = try options.secret("password")
        let publication = try options.text("publication.name", "debezium.publication.name")
        slot = try options.text("slot.name")
        _ = try options.choice("decoding.plugin.name", ["pgoutput"])
        _ = try options.choice("scan.startup.mode", ["initial"])
        _ = try options.choice("changelog-mode", ["all", "upsert"])
        options.ignore([
            "scan.incremental.", "scan.snapshot.", "chunk-key.", "chunk-meta.", "connect.",
            "connection.pool.size", "heartbeat.interval.ms",
        ])
        try options.finish()
        guard !table.primaryKey.isEmpty else {
            throw ScriptError(
                "a 'postgres-cdc' table requires the key of the database's table; add PRIMARY KEY "
                    + "(…) NOT ENFORCED", at: table.name.position)
        }
        let query = parameters.map { "\($0)=\(JDBCTable.escaped($1))" }.joined(separator: "&")
        do {
            source = try PostgresSource(
                "postgresql://?\(query)",
                table: name.map(TableLayout.quoted).joined(separator: "."), password: password,
                fields: table.columns.map { CapturedField($0.name, Self.kind(of: $0.type)) })
        } catch { throw options.error("table-name", error.description) }
        (source.key, source.publication) = (table.primaryKey, publication)
        source.vocabulary = Self.vocabulary
    }

    /// The source that is to be added to a job under this name.
    func source(named name: String, in job: Job) throws(ScriptError) -> PostgresSource {
        var source = source
        source.slot = slot ?? PostgresSource.serverName(job.name, name)
        if let problem = source.problem(in: job) { throw ScriptError(problem) }
        return source
    }

    /// The source for a query that ends with the snapshot.
    var snapshot: PostgresSource {
        var source = source
        source.mode = .snapshot
        return source
    }

    private static func kind(of type: SQLType) -> CapturedField.Kind {
        switch type {
        case .string: .text
        case .boolean: .boolean
        case .bytes: .bytes
        case .date: .date
        case .time: .timeOfDay
        case .timestamp, .timestampLTZ: .timestamp
        case .array(let element): .array(kind(of: element))
        default: type.isNumeric ? .number : .json
        }
    }
}
