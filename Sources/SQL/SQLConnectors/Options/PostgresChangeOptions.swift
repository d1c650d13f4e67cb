internal import MillraceBase
package import MillracePostgres
package import MillraceStreams
internal import SQLValues

/// The options of the source `postgres-cdc`.
package enum PostgresChangeOptions {
    package static let host = ConnectorOption(
        sql: ["hostname"], spark: ["host", "hostname"], required: "localhost",
        "The server's name or address.")
    package static let port = ConnectorOption(
        sql: ["port"], spark: ["port"], .number(1...65535), default: "5432", "The server's port.")
    static let user = ConnectorOption(
        sql: ["username"], spark: ["user", "username"], required: "NAME",
        "A role with `REPLICATION`.")
    static let password = ConnectorOption(
        sql: ["password"], spark: ["password"], .secret, "The role's password.")
    package static let database = ConnectorOption(
        sql: ["database-name"], spark: ["database", "database-name"], required: "NAME",
        "The database.")
    package static let schema = ConnectorOption(
        sql: ["schema-name"], spark: ["schemaName", "schema-name"], default: "public",
        "The table's schema.")
    package static let name = ConnectorOption(
        sql: ["table-name"], spark: ["table", "table-name"], required: "NAME",
        "The table's exact name, not a pattern.")
    package static let slot = ConnectorOption(
        sql: ["slot.name"], spark: ["slotName", "slot.name"], .text,
        "The [replication slot](../connectors/change-capture.md#slots) to create. In SQL, the "
            + "default is `millrace_JOB_DATABASE`, and tables with the same slot name share it.")
    static let publication = ConnectorOption(
        sql: ["publication.name", "debezium.publication.name"],
        spark: ["publicationName", "publication.name"], .text,
        "Is created if it is missing. It must publish all operations, rows and columns. The "
            + "default is `millrace_SCHEMA_TABLE`.")
    static let start = ConnectorOption(
        sql: ["scan.startup.mode"], spark: ["startupMode", "scan.startup.mode"],
        .choice(["initial", "latest-offset"]), default: "initial",
        "`latest-offset` skips the existing rows.")
    package static let failsOnDataLoss = ConnectorOption(
        spark: ["failOnDataLoss"], .flag, default: "true",
        "With `false`, the source takes a new snapshot if it has lost its slot.")
    package static let namesUnchanged = ConnectorOption(
        spark: ["includeUnchangedColumns"], .flag, default: "false",
        "Adds the column `_unchanged_columns`, for updates that "
            + "[omit large values](../connectors/change-capture.md#pyspark).")
    /// They have the names of libpq's parameters.
    private static let tls = [
        libpq(
            "sslmode", .choice(PostgresAddress.sslModes),
            "The default is `verify-full`, and `prefer` on loopback."),
        libpq("sslrootcert", .text, "A PEM file with the server's CA."),
        libpq("sslcert", .text, "The file of the client's certificate."),
        libpq("sslkey", .text, "The file of its private key."),
    ]

    package static let table = OptionTable(
        "PostgreSQL change data capture",
        [host, port, user, password, database, schema, name, slot, publication, start] + tls + [
            failsOnDataLoss, namesUnchanged,
            ConnectorOption(
                sql: ["decoding.plugin.name"], .choice(["pgoutput"]), "The only supported plugin."),
            ConnectorOption(
                sql: ["changelog-mode"], .choice(["all", "upsert"]), "Both give the same results."),
        ],
        ignoredInSQL: [
            "scan.incremental.", "scan.snapshot.", "chunk-key.", "chunk-meta.", "connect.",
            "connection.pool.size", "heartbeat.interval.ms",
        ])

    private static func libpq(
        _ name: String, _ kind: ConnectorOption.Kind, _ summary: String
    ) -> ConnectorOption {
        ConnectorOption(sql: [name, "debezium.database.\(name)"], spark: [name], kind, summary)
    }

    /// The source without its fields, key and slot.
    package static func source(_ values: OptionValues) throws(ConnectorError) -> PostgresSource {
        let parameters =
            [("host", host), ("port", port), ("user", user), ("dbname", database)]
            + tls.map { ($0.sql[0], $0) }
        let query = parameters.compactMap { key, option in
            values[option].map { "\(key)=\(PercentEncoding.component.encoded($0))" }
        }
        var source = try PostgresSource(
            "postgresql://?\(query.joined(separator: "&"))",
            table: [schema, name].map { TableLayout.quoted(values[$0] ?? "") }
                .joined(separator: "."), password: values.secrets[password], fields: [])
        source.publication = values[publication]
        source.skipsFirstSnapshot = values[start] == "latest-offset"
        return source
    }
}

extension CapturedField.Kind {
    /// What a column of this type is read from.
    init(_ type: SQLType) {
        self =
            switch type {
            case .string: .text
            case .boolean: .boolean
            case .bytes: .bytes
            case .date: .date
            case .time: .timeOfDay
            case .timestamp, .timestampLTZ: .timestamp
            case .array(let element): .array(Self(element))
            default: type.isNumeric ? .number : .json
            }
    }
}
