internal import MillraceStreams
internal import SQLValues

// The functions that describe a row's file and partition. SparkPlans replaces their calls with
// columns, so the kernels see only rows that come from no file, or from no known partition.
extension SparkFunctions {
    static let files: [ScalarFunction] = [
        .shared(.inputFileName, dialects: [.spark], .fixed([], .string)),
        .shared(.partitionID, dialects: [.spark], .fixed([], .int)),
    ]
}

extension Kernel {
    package static let inputFileName = Kernel(
        "INPUT_FILE_NAME", traits: [.nondeterministic, .neverFails],
        row: { site in site.building { _, _ in } })

    /// Spark's other partitions depend on its cores, splits and optimizer.
    package static let partitionID = Kernel(
        "SPARK_PARTITION_ID", traits: [.nondeterministic],
        row: { _ in
            { _ in
                throw DataError(
                    "spark_partition_id() is supported only on a Kafka read, and after "
                        + "repartition(n) in a batch query or repartition(n, columns); to find "
                        + "skewed keys, use groupBy(key).count()")
            }
        })

    package static let fileMetadata = Kernel(
        "_METADATA", traits: [.nondeterministic],
        row: { _ in { _ in throw DataError("_metadata requires rows that come from files") } })
}
