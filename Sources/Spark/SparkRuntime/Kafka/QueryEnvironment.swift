internal import MillraceBase
package import MillraceClient
package import QueryHost
package import SQLPython

/// What the queries of one session read and write.
package final class QueryEnvironment: Sendable {
    /// Builds the settings for a program's `kafka.bootstrap.servers` and its security options.
    package typealias ProgramSettings =
        @Sendable (_ servers: String, _ security: [String: String]) throws -> ClientSettings

    /// The cluster of the command's flags and variables, or else the default.
    package let cluster: SparkCluster
    package let rows: RowRegistry
    /// The processes of Python data sources and stores.
    package let dataSources: DataSourcePool
    /// The program's interpreter on this host.
    package let python: String
    let sources: any TableSources
    let clusters: ClusterChoice
    package let resources = LaneResources()

    /// - Parameter programSettings: Nil if the command names a cluster, which all queries then use.
    package init(
        cluster: SparkCluster, rows: RowRegistry, sources: any TableSources,
        programSettings: ProgramSettings? = nil, python: String = "python3"
    ) {
        dataSources = DataSourcePool(spark: python)
        self.python = python
        self.cluster = cluster
        self.rows = rows
        self.sources = sources
        clusters = ClusterChoice(command: cluster, programSettings: programSettings)
    }

    /// Closes the connections to all clusters in the background. Stop the queries first.
    package func close() {
        clusters.close()
        dataSources.close()
    }

    /// Warns about the options of a Kafka source or sink that have no effect. Their values are not
    /// shown, because they can be passwords.
    /// - Parameter known: The options that the source or sink handles.
    func review(_ options: [String: String], known: Set<String>) {
        for key in options.keys.sorted() where !KafkaEndpoint.reads(key) && !known.contains(key) {
            let reason =
                key.hasPrefix("kafka.")
                ? "Millrace's client does not use it" : "it is unknown"
            cluster.warn("the Kafka option '\(key.escapedForDisplay())' is ignored: \(reason)")
        }
    }
}
