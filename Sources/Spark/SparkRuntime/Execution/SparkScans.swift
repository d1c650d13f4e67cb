internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// Adds the scans of `SparkConnector` tables to a job.
final class SparkScans: TableConnectors {
    /// The scans of a batch query that do not read Kafka.
    private(set) var batchScans: [Relation: RowFeed.Source] = [:]
    /// By virtual topic, for the scans that do not read Kafka.
    private(set) var tables: [String: ScannedTable] = [:]
    private let sources: [TableDefinition: KafkaSource]
    /// Nil in an executor, which gets its input from the driver.
    private let rows: RowRegistry?
    var batchTables: [TableDefinition: any BatchSource] = [:]
    var streamTables: [TableDefinition: StreamTable] = [:]

    init(sources: [TableDefinition: KafkaSource], rows: RowRegistry?) {
        self.sources = sources
        self.rows = rows
    }

    func addScan(_ relation: Relation, to builder: QueryBuilder) throws(ScriptError) -> RowStream {
        guard case .scan(let table, let columns) = relation.kind, let kind = SparkConnector(table)
        else { throw ScriptError("a Spark query cannot read this kind of table") }
        // Only files and lake tables have metadata, which follows their columns.
        let paths = columns.map { column in
            switch column {
            case .path(let path): path
            case .metadata(let index): [table.columns.count + index]
            }
        }
        let node = builder.job.nextID
        let query = builder.query
        let types = relation.types
        func add(topic: String, _ install: @escaping @Sendable (OperatorContext) -> Void) {
            builder.job.add("topic", topic: topic, types: "rows", role: .source) { wiring in
                // The end of the input reaches later operators through this clock.
                if wiring.isTimed(node) { _ = wiring.clock(node) }
                install(OperatorContext(wiring, node: node, query: query))
            }
        }
        if kind == .kafka {
            let fields = paths.compactMap { KafkaScan.Field(rawValue: table.columns[$0[0]].name) }
            guard let source = sources[table], fields.count == paths.count else {
                throw ScriptError("the Kafka source has unknown columns")
            }
            if fields.contains(.timestampType) { source.needsTimestampType = true }
            if builder.isSerial { source.isSerial = true }
            let topic = source.virtualTopic
            add(topic: topic) { _ = KafkaScan($0, topic: topic, fields: fields, types: types) }
        } else {
            let topic = "rows-\(tables.count + 1)"
            tables[topic] = ScannedTable(definition: table, columns: paths)
            if let stream = streamTables[table] {
                stream.scans.append((topic, paths))
            } else if rows != nil {
                var scan = try batchScan(of: table, paths, topic: topic)
                scan.isSerial = builder.isSerial
                batchScans[relation] = scan
            }
            add(topic: topic) { $0.lane.attachments[topic] = ScanOutput($0, types: types) }
        }
        return RowStream(node: node, fields: relation.fields)
    }

    private func batchScan(
        of table: TableDefinition, _ paths: [[Int]], topic: String
    ) throws(ScriptError) -> RowFeed.Source {
        if let source = batchTables[table] {
            var scan = RowFeed.Source(
                topic: topic, isShared: source.isShared, byteCount: source.byteCount,
                makeReader: { try source.reader(columns: paths) })
            if let keyed = source as? any KeyedSource, keyed.takesJoinKeys {
                scan.makeKeyedReader = { try keyed.reader(columns: paths, keys: $0) }
            }
            return scan
        }
        guard SparkConnector(table) == .rows else {
            let numbers = try NumberReader(range: table)
            return RowFeed.Source(
                topic: topic, isShared: true, byteCount: { numbers.byteCount },
                makeReader: { numbers })
        }
        let stored = try storedRows(of: table)
        return RowFeed.Source(
            topic: topic, byteCount: { stored.byteCount },
            makeReader: { StoredRowReader(stored, paths: paths) })
    }

    private func storedRows(of table: TableDefinition) throws(ScriptError) -> StoredRows {
        let stored: StoredRows?
        do { stored = try rows?.rows(of: table[option: "id"] ?? "") } catch {
            throw ScriptError(error.message)
        }
        guard let stored else {
            throw ScriptError(
                "the rows of this DataFrame were released; use the DataFrame of foreachBatch only "
                    + "inside the function")
        }
        guard stored.types.map(\.storage) == table.columns.map(\.type.storage) else {
            throw ScriptError("the stored rows do not match the schema of their DataFrame")
        }
        return stored
    }

    func addLookupJoin(
        _ relation: Relation, _ join: JoinSpec, to builder: QueryBuilder
    ) throws(ScriptError) -> RowStream {
        throw ScriptError("lookup joins are not supported in Spark queries; use an ordinary join")
    }

    func addSink(
        _ table: TableDefinition, of relation: Relation, to builder: QueryBuilder
    ) throws(ScriptError) {
        throw ScriptError("INSERT is not supported in Spark queries; use write or writeStream")
    }
}

extension NumberReader {
    convenience init(range table: TableDefinition) throws(ScriptError) {
        let numbers = ["start", "end", "step"].compactMap {
            table[option: $0].flatMap { Int64($0) }
        }
        guard numbers.count == 3, numbers[2] != 0 else {
            throw ScriptError("range requires a start, an end and a step other than 0")
        }
        self.init(from: numbers[0], to: numbers[1], step: numbers[2])
    }
}
