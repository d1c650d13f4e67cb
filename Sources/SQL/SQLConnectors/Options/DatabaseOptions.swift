/// The options of the connector `jdbc`, for PostgreSQL and SQLite.
package enum DatabaseOptions {
    /// The class of each database's JDBC driver, by the database's name in a URL.
    package static let drivers = [
        "postgresql": "org.postgresql.Driver", "sqlite": "org.sqlite.JDBC",
    ]

    package static let url = ConnectorOption(
        sql: ["url"], spark: ["url"], .text, required: "jdbc:postgresql://HOST:5432/DATABASE",
        "`jdbc:postgresql://HOST:PORT/DATABASE` or `jdbc:sqlite:PATH`, with optional parameters.")
    package static let tableName = ConnectorOption(
        sql: ["table-name"], spark: ["dbtable"], .text,
        "The table. It is required, except that PySpark can also read a subquery or `query`.")
    package static let user = ConnectorOption(
        sql: ["username"], spark: ["user"], .text, "The PostgreSQL user.")
    package static let password = ConnectorOption(
        sql: ["password"], spark: ["password"], .secret, "The user's password.")
    package static let driver = ConnectorOption(
        sql: ["driver"], spark: ["driver"], .text,
        "`org.postgresql.Driver` or `org.sqlite.JDBC`. It must match the URL; no driver is loaded.")
    package static let queryTimeout = ConnectorOption(
        spark: ["queryTimeout"], .number(0...2_000_000), default: "0",
        "The seconds after which PostgreSQL cancels a statement. 0 is no limit.")

    package static let timeRule = ConnectorOption(
        spark: ["timeRule"], .choice(["driver", "instant"]), default: "driver",
        "The zone of stored times that have none: the machine's, as in Spark, or with `instant` "
            + "the session's. `spark.millrace.jdbc.timeRule` changes the default.")

    /// PySpark passes them on as parameters of a PostgreSQL URL.
    package static let connection = [
        ("ssl", "`true` requires TLS, also on loopback."),
        ("sslmode", "As in libpq. The default is `verify-full`, and `prefer` on loopback."),
        ("sslrootcert", "A PEM file with the server's CA."),
        ("sslcert", "A PEM file with the client's certificate."),
        ("sslkey", "A PEM file with the client's key."),
        ("currentSchema", "PostgreSQL's search path."),
        ("ApplicationName", "The name in `pg_stat_activity`."),
        ("connectTimeout", "The seconds to wait for a connection to PostgreSQL."),
        ("targetServerType", "`primary` or `any`."),
        ("options", "Arguments for the PostgreSQL server process."),
    ].map { ConnectorOption(spark: [$0.0], .text, $0.1) }

    private static let reading = [
        ConnectorOption(spark: ["query"], .text, "A query to read instead of `dbtable`."),
        ConnectorOption(
            spark: ["partitionColumn"], .text,
            "A number, date or timestamp column of PostgreSQL. A job's processes read its ranges."),
        ConnectorOption(spark: ["numPartitions"], .text, "The number of those ranges."),
        ConnectorOption(spark: ["lowerBound"], .text, "Places the ranges. It excludes no row."),
        ConnectorOption(spark: ["upperBound"], .text, "Places the ranges. It excludes no row."),
        ConnectorOption(
            spark: ["sessionInitStatement"], .text, "Statements that run before each read."),
        ConnectorOption(
            spark: ["preferTimestampNTZ"], .flag, default: "false",
            "Reads a timestamp without a time zone as `timestamp_ntz`."),
        ConnectorOption(
            spark: ["customSchema"], .text,
            "Spark's types for some of the columns that are read, such as `id BIGINT`."),
        ConnectorOption(
            spark: ["pushDownPredicate"], .flag, default: "true",
            "Lets the database apply the query's filters."),
        ConnectorOption(
            spark: ["pushDownLimit"], .flag, default: "true",
            "Lets the database apply a limit without an order."),
    ]

    private static let writing = [
        ConnectorOption(
            spark: ["acceptLostBatches"], .text,
            "Continues a stream without the batches that its error names, such as `4-7`."),
        ConnectorOption(
            spark: ["acceptRepeatedBatches"], .text,
            "Continues a stream whose sink is ahead of its checkpoint, with the value in its error."
        ),
        ConnectorOption(
            spark: ["truncate"], .flag, default: "false",
            "Makes the mode `overwrite` empty the table instead of dropping it."),
        ConnectorOption(
            spark: ["cascadeTruncate"], .flag, default: "false",
            "Also empties the PostgreSQL tables that refer to it."),
        ConnectorOption(
            spark: ["createTableColumnTypes"], .text,
            "Spark's types for columns of a new table, such as `name VARCHAR(64)`."),
        ConnectorOption(spark: ["createTableOptions"], .text, "Text to append to `CREATE TABLE`."),
        ConnectorOption(
            spark: ["date_class"], .choice(["INTEGER", "TEXT"]), default: "INTEGER",
            "Whether dates and timestamps are written to SQLite as Unix time or as text."),
        ConnectorOption(
            spark: ["date_precision"], .choice(["MILLISECONDS", "SECONDS"]),
            default: "MILLISECONDS", "The unit of Unix time in SQLite."),
    ]

    package static let table = OptionTable(
        "jdbc: PostgreSQL and SQLite",
        [url, tableName, user, password, driver, queryTimeout, timeRule] + reading + writing
            + connection,
        ignoredInSQL: [
            "connection.max-retry-timeout", "lookup.", "scan.auto-commit", "scan.fetch-size",
            "scan.partition.", "sink.buffer-flush.", "sink.max-retries",
        ],
        ignoredInSpark: [
            "fetchsize", "batchsize", "isolationLevel", "pushDownAggregate", "pushDownOffset",
            "pushDownTableSample", "stringtype", "reWriteBatchedInserts",
        ])
}
