/// The options of the sink `iceberg`. PySpark has those of a catalog as settings of the session.
package enum IcebergOptions {
    /// Precedes the PySpark name of a catalog's option.
    package static let settingPrefix = "spark.sql.catalog.NAME."

    package static let catalogType = ConnectorOption(
        sql: ["catalog-type"], spark: [settingPrefix + "type", settingPrefix + "catalog-impl"],
        .choice(["hadoop", "rest"]),
        "The kind of [catalog](../connectors/iceberg.md#catalogs). The default in SQL is `rest` "
            + "with a `uri`, and otherwise `hadoop`.")
    package static let warehouse = ofCatalog(
        "warehouse", .text,
        "A directory (absolute in a job), `s3://BUCKET/PREFIX` or `gs://BUCKET/PREFIX`. For "
            + "`rest`, the catalog's name for it.")
    package static let uri = ofCatalog("uri", .text, "The REST catalog's URL.")
    package static let caFile = ofCatalog(
        "ca-file", .text, "A PEM file with additional CAs for it.")
    package static let token = ofCatalog("token", .secret, "A bearer token.")
    package static let credential = ofCatalog(
        "credential", .secret, "`CLIENT_ID:CLIENT_SECRET`, for OAuth.")
    package static let scope = ofCatalog("scope", .text, "OAuth's scope. The default is `catalog`.")
    package static let oauthServer = ofCatalog(
        "oauth2-server-uri", .text, "OAuth's token endpoint. The default is the catalog's own.")
    package static let database = ConnectorOption(
        sql: ["catalog-database"], spark: [settingPrefix + "default-namespace"], default: "default",
        "The database of the Iceberg table.")
    static let name = ConnectorOption(
        sql: ["catalog-table"], .text, "The Iceberg table. The default is the SQL table's name.")
    package static let key = ConnectorOption(
        spark: ["identifier-fields"], .text,
        "The key's columns, between commas. SQL uses the primary key.")
    static let commitInterval = ConnectorOption(
        sql: ["sink.commit-interval"], .text,
        "How long rows wait; 60 s by default. The sink commits earlier when it has 64 MiB, and "
            + "never when idle.")
    static let partitioning = ConnectorOption(
        sql: ["partitioning"], .text,
        "Partition fields after those of `PARTITIONED BY`, such as `region; day(ts)`. Also `year`, "
            + "`month` and `hour`, in UTC, `bucket(16, id)` and `truncate(4, name)`.")
    static let isStateless = ConnectorOption(
        sql: ["sink.stateless"], .flag, default: "false",
        "For a plain copy of an `upsert-kafka` table: the job keeps no rows in state, so an "
            + "upgrade can add columns.")
    static let catalogName = ConnectorOption(sql: ["catalog-name"], .text, "Has no effect.")
    static let formatVersion = ConnectorOption(
        sql: ["format-version"], .choice(["2"]), default: "2", "The version of a new table.")

    private static let properties = ["write.*", "read.*", "commit.*", "history.*", "gc.*"]

    static let table = OptionTable(
        "Iceberg sink",
        [
            catalogType, warehouse, database, name, key, commitInterval, partitioning, isStateless,
            uri, caFile, token, credential, scope, oauthServer,
            ofCatalog(
                "header.*", .text,
                "An HTTP header for the REST catalog. In SQL, a credential such as "
                    + "`header.X-Api-Key` must be `${secret:NAME}`."),
            ConnectorOption(
                sql: ["aws.*"], .text,
                "The region, endpoint and keys, as for [files in S3](../connectors/buckets.md)."),
            ConnectorOption(
                sql: properties, spark: properties, .text,
                "Stored as table properties. The sink uses those under "
                    + "[maintenance](../connectors/iceberg.md#maintenance), and writes data files "
                    + "to `write.data.path` and manifests to `write.metadata.path`."),
            catalogName, formatVersion,
        ],
        ignoredInSQL: [
            "io-impl", "property-version", "write-parallelism", "cache-enabled", "upsert-enabled",
        ])

    private static func ofCatalog(
        _ name: String, _ kind: ConnectorOption.Kind, _ summary: String
    ) -> ConnectorOption {
        ConnectorOption(sql: [name], spark: [settingPrefix + name], kind, summary)
    }
}
