package import SQLPython
package import SQLValues
internal import SparkRuntime
package import SparkWire

// The formats and the settings of the stores in PySpark.
extension DataSourceCall {
    private static let stores: [String: Store] = [
        "delta": .delta, "iceberg": .iceberg, "mongodb": .mongodb, "mongo": .mongodb,
        "com.mongodb.spark.sql": .mongodb, "com.mongodb.spark.sql.defaultsource": .mongodb,
        "com.mongodb.spark.sql.connector.mongotableprovider": .mongodb, "es": .elasticsearch,
        "elasticsearch": .elasticsearch, "org.elasticsearch.spark.sql": .elasticsearch,
        "opensearch": .elasticsearch, "org.opensearch.spark.sql": .elasticsearch,
    ]

    /// The stores that have no connector, by a word of their formats.
    private static let refusals = [
        ("cassandra", "Cassandra", "write with the package cassandra-driver in foreachBatch"),
        ("hudi", "Hudi", "use the format delta or iceberg, which also have MERGE INTO"),
        ("bigquery", "BigQuery", "write with the package google-cloud-bigquery in foreachBatch"),
    ]

    private static let settingPrefixes = [
        "spark.mongodb.", "spark.es.", "es.", "spark.opensearch.", "opensearch.",
        "spark.databricks.delta.", "spark.sql.", "spark.wap.", "spark.hadoop.fs.", "fs.",
        "spark.hadoop.dfs.", "dfs.", "spark.hadoop.hadoop.security.", "hadoop.security.",
        "spark.millrace.mysql.", "spark.millrace.elasticsearch.", SharedPaths.key,
    ]

    /// The store of a format in lower case; nil for other formats.
    package static func store(
        of format: String, options: [String: String]
    ) throws(SparkError) -> Store? {
        for (word, name, advice) in refusals where format.contains(word) {
            throw .unsupported(
                "\(name) (the format '\(format)')",
                instead: "\(advice), or register a class with spark.dataSource.register")
        }
        guard format == "jdbc" else { return stores[format] }
        return Store.isMySQL(try SparkSecrets.resolve(options["url"] ?? "")) ? .mysql : nil
    }

    /// Adds those settings of a session that stores and catalogs read.
    package mutating func add(settings: [String: String], timeZone: String) {
        for (key, value) in settings where Self.settingPrefixes.contains(where: key.hasPrefix) {
            self["SETTING \(key)"] = value
        }
        self["SETTING spark.sql.session.timeZone"] = timeZone
    }

    var sharedPaths: SharedPaths { SharedPaths(self["SETTING \(SharedPaths.key)"]) }

    /// False if only the driver can use the table. Otherwise the store decides that in its plans.
    var mayBeShared: Bool {
        guard store == .delta else { return store == .iceberg || store == .mysql || hasDocuments }
        return (self["PATH 0"] ?? self["path"]).map(sharedPaths.contains(path:)) ?? true
    }

    /// Whether a write takes effect without a commit.
    package var hasDocuments: Bool { store == .mongodb || store == .elasticsearch }

    /// The call with the pinned settings of a query, unless it has its own values.
    package func pinned(by settings: QuerySettings) -> DataSourceCall {
        let setting: PinnedSetting? =
            store == .mysql ? .mysqlTimeRule : store == .elasticsearch ? .indexDates : nil
        guard let setting, self["SETTING \(setting.rawValue)"] == nil else { return self }

        var call = self
        call["SETTING \(setting.rawValue)"] = settings[setting]
        return call
    }

    /// The words of a request, with the secrets of the program.
    package func words() throws(SparkError) -> [String] {
        do { return try words { try SparkSecrets.resolve("${secret:\($0)}") } } catch {
            throw SparkError(running: error)
        }
    }
}
