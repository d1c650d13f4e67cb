package import MillraceStreams
internal import SQLEngine
package import SQLValues

/// The sink connector of a Python data source or a store.
package struct DataSourceSink: SinkConnector {
    /// Returns a record's row in `ValueWriter`'s encoding, which is valid until the next call.
    package typealias Decoder = (SinkRecord) throws -> Bytes

    package var summary: String { call.summary }
    package var guarantee: SinkGuarantee
    package var options = SinkOptions()
    /// Whether the destination stores positions. Without a checkpoint, no run would read them.
    package var storesPositions = true
    /// Whether the writer gets a stream, and not the result of a batch query.
    package var isStream = true
    /// The default is for a record whose value is the row.
    package var makeDecoder: @Sendable () -> Decoder = { { $0.value ?? .empty } }
    /// Turns an error of the source into that of the job's language.
    package var present: @Sendable (DataSourceError) -> any Error = { $0 }
    package var call: DataSourceCall
    private var types: [SQLType]
    private let pool: DataSourcePool

    /// - Parameter key: If set, each row has a further value that is true for a deletion.
    package init(
        _ call: DataSourceCall, schema: [SparkField], key: [String] = [], pool: DataSourcePool
    ) {
        self.call = call
        self.pool = pool
        types = schema.map(\.type) + (key.isEmpty ? [] : [.boolean])
        guarantee = call.store?.isTransactional == true ? .transactional : .idempotent
        self.call["SCHEMA"] = SchemaJSON.json(struct: schema)
        self.call.add("KEY", key)
    }

    package func open(_ context: ConnectorContext) throws -> Writer {
        let writer = try openForParts(context)
        try presenting { _ = try writer.process.send("B", ["\(isStream)"]) }
        return writer
    }

    /// A writer that can only write the parts that another one has planned.
    package func openForParts(_ context: ConnectorContext) throws -> Writer {
        let words = try call.words { try context.value(of: Secret($0)) }
        return try presenting {
            let process = try pool.take(for: call) { context.isCancelled }
            process.locations.secrets = { try context.valueIfPresent(of: Secret($0)) }
            try process.send("O", words)
            return Writer(self, process)
        }
    }

    private func presenting<Value>(_ body: () throws -> Value) throws -> Value {
        do { return try body() } catch let error as DataSourceError { throw present(error) }
    }

    package final class Writer: SinkWriter {
        private let sink: DataSourceSink
        fileprivate let process: DataSourceProcess

        fileprivate init(_ sink: DataSourceSink, _ process: DataSourceProcess) {
            self.sink = sink
            self.process = process
        }

        private func name(of partition: OutboxPartition) -> String {
            sink.storesPositions ? "\(partition.topicID)-\(partition.index)" : ""
        }

        package func position(of partition: OutboxPartition) throws -> Int64? {
            guard sink.guarantee == .transactional else { return nil }
            return try sink.presenting { Int64(try process.text("L", [name(of: partition)])) }
        }

        package func write(_ batch: SinkBatch) throws {
            let buffers = ArrowBuffers(sink.types)
            let decode = sink.makeDecoder()
            let words = [name(of: batch.partition), "\(batch.from)", "\(batch.to)"]
            _ = try sink.presenting {
                try process.write(words, through: buffers) { didAppend in
                    try batch.forEach { record in
                        buffers.append(try decode(record))
                        try didAppend()
                    }
                }
            }
        }

        /// The columns that identify a document.
        package func keys() throws -> [Int] {
            try sink.presenting { try process.text("G", []) }.split(separator: " ")
                .compactMap { Int($0) }
        }

        /// Starts a write whose data files come from several processes.
        /// - Returns: where they go, and the argument of `write(part:)`; nil if that is impossible.
        package func plan(
            _ partition: OutboxPartition, from: Int64, to: Int64
        ) throws -> (location: String, part: [UInt8])? {
            var plan = try sink.presenting {
                try process.send("K", [name(of: partition), "\(from)", "\(to)"])
            }
            return plan.takeFramed().map { (String(decoding: $0, as: UTF8.self), Array(plan)) }
        }

        /// - Parameter nextRow: Returns a row in `ValueWriter`'s encoding, or nil at the end.
        /// - Returns: what `commit` needs.
        package func write(part: [UInt8], nextRow: () -> Bytes?) throws -> [UInt8] {
            let buffers = ArrowBuffers(sink.types)
            return try sink.presenting {
                let result = try process.write([], [part[...]], operation: "U", through: buffers) {
                    didAppend in
                    while let row = nextRow() {
                        buffers.append(row)
                        try didAppend()
                    }
                }
                return Array(result)
            }
        }

        /// Ends the planned write.
        package func commit(_ results: [[UInt8]]) throws {
            try sink.presenting { _ = try process.send("M", [], results.map { $0[...] }) }
        }

        package func close() { process.finish() }
    }
}
