internal import MillraceBase
internal import MillraceConnectors
internal import MillraceIceberg
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLConnectors
internal import SQLValues
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// Writes the rows that each process has of a stream's batch as data files of an Iceberg table.
/// Only the driver uses the catalog, and commits them.
struct IcebergWrite: CommittedWrite {
    struct Description: Codable {
        var part: IcebergPart
        /// A `DataType` of Spark Connect.
        var schema: [UInt8]
        /// From `StoreAccess.description`.
        var access: [UInt8]
    }

    let given: Description
    let access: StoreAccess
    let warn: @Sendable (String) -> Void
    let isStopping: @Sendable () -> Bool
    /// Nil in an executor.
    var finish: (([[UInt8]]) throws -> Void)?

    func description() throws -> [UInt8] { try WriteDescription(iceberg: given).json }

    func store(_ rows: StoredRows, process: Int, isCancelled: () -> Bool) throws -> [UInt8] {
        let schema = try SparkField(dataType: try ProtoMessage(given.schema[...])).fields
        let fields = schema.map { SQLField($0.name, $0.type) }
        let batch = SinkBatch(partition: OutboxPartition(topicID: "", index: 0), from: 0, to: 1) {
            body in
            let encoder = SinkRowEncoder(fields, for: .parquet)
            let cursor = StoredRows.Cursor(rows)
            for offset in 0..<Int64(rows.count) where cursor.advance() {
                let value = encoder.record(of: cursor.row)
                try body(SinkRecord(offset: offset, key: nil, value: value, time: Timestamp(0)))
            }
        }
        do {
            let columns = SinkRowEncoder(fields, for: .parquet).schema
            return try given.part.write(batch, as: columns) { [self] in
                try access.store(at: FileAddress($0), warn: warn, isStopping: isStopping)
            }
        } catch let rejected as RejectedRecords {
            throw SparkError(.runtime, rejected.causes.min(by: <)?.value ?? "\(rejected)")
        }
    }

    func commit(_ results: [[UInt8]]) throws { try finish?(results) }
}

extension IcebergWrite {
    init(_ given: Description, _ context: ScanContext) throws {
        self.init(
            given: given,
            access: try StoreAccess(described: given.access, python: context.environment.python),
            warn: { [cluster = context.environment.cluster] in cluster.warn($0) },
            isStopping: context.isCancelled)
    }
}
