internal import MillraceBase
internal import MillraceConnectors
internal import MillraceIceberg
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
package import SQLLanguage
internal import SparkPlans
internal import SparkRuntime
package import SparkWire

/// Writes the format `iceberg` through its sink connector.
package struct IcebergFormat: SinkFormat {
    let description: String
    let appendedTable: FileAddress?
    let destination: SinkDestination?
    var writesEmptyBatches: Bool { replacesRows }
    var interval: Duration? { SinkInterval.iceberg }
    /// A key needs the index of the table's rows, which only the driver has.
    let isShared: Bool
    private let replacesRows: Bool
    private let schema: [SparkField]
    private let table: IcebergSink
    private let context: ConnectorContext
    private let access: StoreAccess
    private let fields: [SQLField]

    /// - Parameters:
    ///   - target: `CATALOG.DATABASE.TABLE`, or the table's location.
    ///   - options: With keys in lower case.
    package init(
        target: String?, options: [String: String], schema: [SparkField], partitionBy: [String],
        settings: QuerySettings, in session: FileSession
    ) throws(SparkError) {
        guard let target = target ?? options["path"] else {
            throw SparkError(
                .analysis,
                "the format 'iceberg' requires a table; call toTable(\"CATALOG.DATABASE.TABLE\"), "
                    + "or start() with the table's directory"
            )
        }
        let key = (options[IcebergOptions.key.spark[0]] ?? "").split(separator: ",").map {
            String($0.trimmingPrefix(" "))
        }
        replacesRows = settings.outputMode == .complete
        guard key.isEmpty ? settings.outputMode != .update : !replacesRows else {
            throw SparkError(
                .analysis,
                "the iceberg option identifier-fields, which lists the key columns, is required "
                    + "in the output mode update and not allowed in complete"
            )
        }
        if let field = schema.first(where: { $0.type == .calendarInterval }) {
            throw SparkError.unsupported(
                "the calendar interval '\(field.name)' in an Iceberg table",
                instead: "cast it to a string")
        }
        fields = schema.map { SQLField($0.name, $0.type) }
        let place = try IcebergTarget(target, in: session)
        let rows = SinkRowEncoder(fields, for: .parquet).schema
        try place.directory?.checkOutput(isStream: true)
        appendedTable = session.isJob && !replacesRows ? place.directory : nil
        destination = SinkDestination(
            place.directory?.description ?? "\(place.database).\(place.table)",
            isReplaced: replacesRows, options: options)
        var catalog = place.catalog
        catalog.isResolved = place.directory?.bucket != nil
        table = IcebergSink(
            catalog, database: place.database, table: place.table,
            mode: key.isEmpty ? .append : .upsert(key: key),
            partitionBy: partitionBy.map(IcebergPartition.init(parsing:)), commitInterval: .zero,
            properties: options.filter { IcebergSink.isProperty($0.key) })
        if let problem = table.problem(with: rows) { throw SparkError(.analysis, problem) }
        context = ConnectorContext(
            job: "spark", name: "iceberg", schema: rows,
            secrets: { [settings = place.settings] in
                try settings[$0.name].map { try SparkSecrets.resolve($0) }
            }, warn: session.warn)
        let applied = place.supportedSettings(warn: session.warn)
        access = StoreAccess(options: options, catalog: applied, in: session)
        self.schema = schema
        isShared =
            key.isEmpty && !replacesRows
            && place.directory.map(access.sharedPaths.contains) != false
        description = "IcebergSink[\(place.database).\(place.table)]"
    }

    /// The sink of `writeStream`.
    package var sink: ConnectorSink { ConnectorSink(self) }

    func connector(for run: SinkContext) -> any SinkConnector { Connector(format: self, run: run) }

    func context(for run: SinkContext) -> ConnectorContext { context }

    func makeEncoder() -> RecordOfRow {
        let encoder = SinkRowEncoder(fields, for: .parquet)
        return { (nil, encoder.record(of: $0.row)) }
    }

    func plan(
        with writer: any SinkWriter, _ partition: OutboxPartition, from: Int64, to: Int64
    ) throws -> (any CommittedWrite)? {
        guard let writer = writer as? QueryWriter else { return nil }
        let batch = SinkBatch(partition: partition, from: from, to: to) { _ in }
        let (part, directory) = try writer.base.plan(batch)
        guard access.sharedPaths.contains(path: directory) else { return nil }

        let given = IcebergWrite.Description(
            part: part, schema: SparkField(struct: schema).dataType,
            access: try access.description())
        return IcebergWrite(
            given: given, access: access, warn: { [context] in context.warn($0) },
            isStopping: writer.isStopping
        ) { results in
            guard try writer.base.commit(batch, parts: results) else {
                throw SharedPaths.notShared(try FileAddress(directory))
            }
        }
    }

    /// Opens the table's files with the session's credentials.
    private struct Connector: SinkConnector {
        let format: IcebergFormat
        let run: SinkContext
        var guarantee: SinkGuarantee { .transactional }

        func open(_ context: ConnectorContext) throws -> some SinkWriter {
            var table = format.table
            table.queryID = run.checkpointID
            let access = format.access
            let writer = try IcebergWriter(table, context: context) { [run] in
                try access.store(
                    at: FileAddress($0), warn: context.warn, isStopping: run.isCancelled)
            }
            return QueryWriter(writer, of: format, run)
        }
    }

    /// Adds the output mode `complete`, and a warning after a rollback. The latter also covers
    /// a checkpoint that has no `WrittenBatches` yet.
    private final class QueryWriter: SinkWriter {
        let base: IcebergWriter
        let isStopping: @Sendable () -> Bool
        private let format: IcebergFormat
        private let nextBatchID: Int64

        init(_ base: IcebergWriter, of format: IcebergFormat, _ run: SinkContext) {
            self.base = base
            self.format = format
            nextBatchID = run.numbering.next
            isStopping = run.isCancelled
        }

        func position(of partition: OutboxPartition) throws -> Int64? {
            let next = try base.position(of: partition) ?? 0
            if base.isRolledBack(partition), next < nextBatchID, !format.replacesRows {
                format.context.warn(
                    "\(format.description): the table was rolled back, and lacks the batches from "
                        + "\(next) to \(nextBatchID - 1); the query does not write them again")
            }
            return next
        }

        func write(_ batch: SinkBatch) throws {
            try base.write(batch, replacesRows: format.replacesRows)
        }
    }
}

/// A table that is named by its location, or through the settings `spark.sql.catalog.NAME.*`.
private struct IcebergTarget {
    var catalog: IcebergCatalog
    let database: String
    let table: String
    /// Nil if a REST catalog chooses it.
    var directory: FileAddress?
    /// The catalog's settings, without their prefix.
    var settings: [String: String] = [:]

    init(_ target: String, in session: FileSession) throws(SparkError) {
        if target.contains("/") {
            let address = try StoreAccess(options: [:], in: session)
                .address(of: target)
            directory = address
            catalog = .location(address.bucket == nil ? address.path : address.description)
            database = "default"
            table = address.names.last ?? ""
            return
        }
        var names = target.matches(of: /`([^`]+)`|[^.]+/).map { String($0.1 ?? $0.0) }
        let isQualified = session.configuration.keys.contains {
            $0.hasPrefix("spark.sql.catalog.\(names.first ?? "").")
        }
        let name =
            names.count > (isQualified ? 1 : 2)
            ? names.removeFirst()
            : session.configuration["spark.sql.defaultCatalog"] ?? "spark_catalog"
        let prefix = "spark.sql.catalog.\(name)."
        for (key, value) in session.configuration where key.hasPrefix(prefix) {
            settings[String(key.dropFirst(prefix.count))] = value
        }
        table = names.popLast() ?? ""
        typealias Options = IcebergOptions
        let given = settings
        func key(of option: ConnectorOption) -> String? {
            option.spark.map { String($0.trimmingPrefix(Options.settingPrefix)) }
                .first { given[$0] != nil }
        }
        func value(_ option: ConnectorOption) -> String? {
            key(of: option).flatMap { given[$0] } ?? option.fallback
        }
        database = names.isEmpty ? value(Options.database) ?? "" : names.joined(separator: ".")
        let type = (value(Options.catalogType) ?? "").lowercased()
        if type.contains("hadoop"), let warehouse = value(Options.warehouse) {
            let address = try StoreAccess(options: [:], catalog: given, in: session)
                .address(of: warehouse)
            catalog = .hadoop(address.description)
            let namespace = database.split(separator: ".").map { String($0) }
            directory = address.replacing(names: address.names + namespace + [table])
        } else if type.contains("rest"), let uri = value(Options.uri) {
            catalog = .rest(
                uri, warehouse: value(Options.warehouse),
                token: key(of: Options.token).map { Secret($0) },
                credential: key(of: Options.credential).map { Secret($0) })
            catalog.scope = value(Options.scope) ?? catalog.scope
            catalog.oauthServer = value(Options.oauthServer)
            catalog.caFile = value(Options.caFile)
            for key in settings.keys where key.hasPrefix("header.") {
                catalog.secretHeaders[String(key.dropFirst("header.".count))] = Secret(key)
            }
        } else {
            throw SparkError(
                .analysis,
                "'\(name)' is not a supported Iceberg catalog; set \(prefix)type to hadoop with "
                    + "\(prefix)warehouse, or to rest with \(prefix)uri"
            )
        }
    }

    /// Leaves out the settings that batch writes refuse. Streams of 0.4.0 run with them.
    func supportedSettings(warn: (String) -> Void) -> [String: String] {
        settings.filter { key, value in
            guard StoreSettings(catalog: [key: value]).hasUnsupportedSetting else { return true }
            warn(
                "the stream to \(database).\(table) ignores the catalog's setting \(key); it uses "
                    + "the access key, and the bucket's default encryption and policy")
            return false
        }
    }
}
