internal import MillracePostgres
internal import MillraceStreams
internal import SQLLanguage

/// The options of a `jdbc` table.
struct JDBCTable {
    /// A libpq URL with the user and without a password.
    let url: String
    let tableName: String
    let password: Secret?

    init(_ table: TableDefinition) throws(ScriptError) {
        let options = TableOptions(table)
        _ = options.option(["connector"])
        try self.init(options)
    }

    init(_ options: TableOptions) throws(ScriptError) {
        let scheme = "jdbc:postgresql://"
        let given = options.require(
            try options.text("url"), "'url' = '\(scheme)HOST:PORT/DATABASE'")
        tableName = options.require(try options.text("table-name"), "'table-name' = 'NAME'") ?? ""
        let user = try options.text("username")
        password = try options.secret("password")
        _ = try options.choice("driver", ["org.postgresql.Driver"])
        options.ignore([
            "connection.max-retry-timeout", "lookup.", "scan.auto-commit", "scan.fetch-size",
            "scan.partition.", "sink.buffer-flush.", "sink.max-retries",
        ])
        try options.finish()
        // The errors do not show the URL, which may contain a password.
        guard let given, let prefix = [scheme, "postgresql://"].first(where: given.hasPrefix) else {
            throw options.error(
                "url", "'jdbc' supports only PostgreSQL; write 'url' as \(scheme)HOST:PORT/DATABASE"
            )
        }
        let rest = given.dropFirst(prefix.count)
        let separator = rest.contains("?") ? "&" : "?"
        url = "postgresql://\(rest)" + (user.map { "\(separator)user=\(Self.escaped($0))" } ?? "")
        guard (try? PostgresAddress(url)) != nil else {
            throw options.error(
                "url",
                "'url' must be \(scheme)HOST:PORT/DATABASE, optionally with libpq parameters such "
                    + "as ?sslmode=require; give a password as 'password' = '${secret:NAME}'")
        }
        if let problem = PostgresSink(url, table: tableName).problem {
            throw options.error("table-name", problem)
        }
    }

    private static func escaped(_ text: String) -> String {
        text.utf8.map { "%" + String(256 + Int($0), radix: 16).dropFirst() }.joined()
    }
}
