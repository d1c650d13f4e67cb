import Millrace
import MillraceIceberg

extension ConnectorTestJob {
    /// Writes all rows of the topic `types` to one table, and the last of each ID to another.
    static func iceberg(_ job: Job) throws {
        let catalog = IcebergCatalog.hadoop(try job.parameters.string("warehouse"))
        job.badRecords = .deadLetter
        let rows = job.topic("types", as: .json(EveryType.self))
        rows.to(.iceberg(catalog, table: "history", partitionBy: ["flag", .day("time")]))
        rows.to(.iceberg(catalog, table: "latest", mode: .upsert(key: ["id"])))
    }
}
