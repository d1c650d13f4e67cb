internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

// Buckets and clustering in writes to a path. _millrace/tables/hints.py handles those of tables.
extension Session {
    func checkLayout(of write: ProtoMessage<Proto.WriteOperation>) throws(SparkError) {
        // Spark refuses them too.
        guard !write.has(.bucketBy), !write.has(.sortColumnNames) else {
            throw SparkError(
                .analysis,
                "'save' does not support bucketBy and sortBy; use saveAsTable, or remove the calls")
        }
        if write.has(.clusteringColumns) { warnAboutClustering() }
    }

    func warnAboutClustering() {
        server.queries.cluster.warn(
            "clusterBy is only a hint and does not change the files; to group rows, use partitionBy"
        )
    }
}
