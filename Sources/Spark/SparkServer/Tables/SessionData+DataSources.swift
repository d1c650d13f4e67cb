internal import MillraceBase
internal import SQLLanguage
internal import SQLPython
internal import SparkConnectors
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

// Python data sources, and the stores that are built on them.
extension SessionData {
    /// The formats of Spark itself, which a program cannot replace.
    private static let reservedFormats = [
        "console", "csv", "jdbc", "json", "libsvm", "memory", "noop", "parquet", "rate",
        "rate-micro-batch", "socket", "text",
    ]

    /// Runs `spark.dataSource.register`.
    func register(
        _ command: ProtoMessage<Proto.CommonInlineUserDefinedDataSource>
    ) throws(SparkError) {
        let name = (command.string(.name) ?? "").lowercased()
        guard !Self.reservedFormats.contains(name) else {
            throw SparkError(
                .analysis,
                "[DATA_SOURCE_ALREADY_EXISTS] The data source '\(name)' is built in. Return "
                    + "another name from name().")
        }
        let source = try command.child(.pythonDataSource, as: Proto.PythonDataSource.self)
        let entries = [
            "CLASS": (source.bytes(.command) ?? []).hexText,
            "PYTHON": source.string(.pythonVer) ?? "unknown",
        ]
        dataSources.withLock { $0[name] = entries }
    }

    /// Nil unless a registered class or a store has the format. Both arguments are in lower case.
    func call(of format: String, options: [String: String]) throws(SparkError) -> DataSourceCall? {
        var call = DataSourceCall(options)
        if let entries = dataSources.withLock({ $0[format] }) {
            for (key, value) in entries { call[key] = value }
            call.add("IMPORT", pythonPaths)
            let pushdown = "spark.sql.python.filterPushdown.enabled"
            call["SETTING \(pushdown)"] = config.values[pushdown]
        } else if let store = try DataSourceCall.store(of: format, options: options) {
            call["STORE"] = store.rawValue
            call.add(settings: config.valuesAndPins, timeZone: settings.timeZone)
        } else {
            return nil
        }
        call["FORMAT"] = format
        return call
    }

    func resolve(
        _ source: ProtoMessage<Proto.Read.DataSource>, format: String, isStream: Bool
    ) throws(SparkError) -> (fields: [SparkField], options: [SQLOption])? {
        guard var call = try call(of: format, options: try source.options(.options)) else {
            return nil
        }
        call["connector"] = nil
        call["STREAM"] = isStream ? "" : nil
        call.add("PATH", source.strings(.paths))
        call.add("PREDICATE", source.strings(.predicates))
        var fields: [SparkField] = []
        if let text = source.string(.schema), !text.isEmpty {
            fields = try Self.columns(in: text, of: format)
            call["DECLARED"] = ""
            call["SCHEMA"] = SchemaJSON.json(struct: fields)
        }
        if fields.isEmpty || call.store != nil {
            let text = try ask("D", of: call)
            // An empty collection or index has no columns.
            fields = try Self.columns(in: text, of: format, allowsNone: call.store != nil)
            call["SCHEMA"] = SchemaJSON.json(struct: fields)
        }
        return (fields, call.entries.sorted(by: <).map { SQLOption($0.key, $0.value) })
    }

    /// Opens the source of `call` for one operation, and returns its answer.
    func ask(_ operation: Unicode.Scalar, of call: DataSourceCall) throws(SparkError) -> String {
        let process = try call.open(in: server.queries, isCancelled: RequestScope.cancellation)
        do { return try process.text(operation) } catch { throw SparkError(error) }
    }

    private static func columns(
        in text: String, of format: String, allowsNone: Bool = false
    ) throws(SparkError) -> [SparkField] {
        let fields = try reportingErrors { try Parser.sparkType(text) }.fields
        guard allowsNone || !fields.isEmpty else {
            throw SparkError(
                .analysis,
                "the data source '\(format)' has no columns; give it a schema such as "
                    + "'id INT, name STRING'")
        }
        return fields
    }
}
