/// A rewrite that changes what a stream stores. A checkpoint or a bundle lists the passes of its
/// plan, so a pass that is added later does not apply to it. The names are a stored format.
package enum OptimizerPass: String, CaseIterable, Codable, Sendable {
    /// Moves a condition that every side of an `OR` repeats out of it, where it can be a join key.
    case commonConditions
    /// Runs a filter before a watermark where Spark does.
    case watermarkFilters
    /// Ends a `LIMIT` without `ORDER BY` after its rows, instead of keeping a top-N.
    case earlyLimits
    /// Stores floating-point sums without rounding, so that removing a value leaves no error.
    case exactSums
    /// Computes `approx_count_distinct` with Spark's sketch.
    case sparkDistinctCounts
    /// Refuses a SQL table whose ignored address leads to another Kafka cluster.
    case namedClusters
    /// Ignores the watermark for a window over a column from before `withWatermark`, as Spark does.
    case unmarkedWindows
    /// Stops a SQL job at a key whose document id another key could have too.
    case distinctDocumentIDs
}

/// A PySpark setting that shapes a stream's state or the rows in its sink. A checkpoint or a bundle
/// stores its value, which applies unless the program sets another.
package enum PinnedSetting: String, CaseIterable, Sendable {
    /// Whether `from_avro` and `from_protobuf` have Spark's result types.
    case sparkTypes = "spark.millrace.sparkTypes"
    /// The default of the option `timeRule` for PostgreSQL and SQLite.
    case jdbcTimeRule = "spark.millrace.jdbc.timeRule"
    /// The default of the option `timeRule` for MySQL.
    case mysqlTimeRule = "spark.millrace.mysql.timeRule"
    /// The form of a date without a pattern in the name of an Elasticsearch index.
    case indexDates = "spark.millrace.elasticsearch.indexDates"
    /// Which of a program's Kafka addresses stand for the cluster of the job or command.
    case replacedServers = "spark.millrace.kafka.replacedServers"

    /// The first one is the default.
    package var validValues: [String] {
        switch self {
        case .sparkTypes: ["true", "false"]
        case .jdbcTimeRule, .mysqlTimeRule: ["driver", "instant"]
        case .indexDates: ["iso", "epoch_millis"]
        case .replacedServers: ["local", "all"]
        }
    }

    package static let defaults = Dictionary(
        uniqueKeysWithValues: allCases.map { ($0.rawValue, $0.validValues[0]) })
}

/// The optimizer passes and the settings that a checkpoint or a bundle fixes. This is a stored
/// format. The initial values are those of a new query.
package struct Pins: Codable, Hashable, Sendable {
    package var passes = OptimizerPass.allCases
    /// By the key of the session's setting.
    package var settings = PinnedSetting.defaults

    package init() {}

    /// The pins of a query that is planned with these settings.
    package init(of query: QuerySettings) {
        passes = query.streamPlanning.passes
        settings = query.pinned
    }

    package subscript(setting: PinnedSetting) -> String? {
        get { settings[setting.rawValue] }
        set { settings[setting.rawValue] = newValue }
    }
}

extension QuerySettings {
    package subscript(setting: PinnedSetting) -> String {
        pinned[setting.rawValue] ?? setting.validValues[0]
    }

    package func applies(_ pass: OptimizerPass) -> Bool { streamPlanning.passes.contains(pass) }
}
