package import SQLLanguage
package import SparkWire

/// An analyzed DataFrame.
package struct DataFrame: Sendable {
    /// Bound but not planned. It has exactly the columns of `schema`.
    package let relation: Relation
    package let schema: [SparkField]
    /// The relation that later steps read, if it differs from `relation` by hidden columns.
    package internal(set) var extended: Relation?
    /// Set if the analysis of this DataFrame was recorded.
    package internal(set) var origin: PlanOrigin?
    /// What `start()` reports about a stream.
    package internal(set) var warnings: [String] = []

    init(_ relation: Relation, schema: [SparkField]) {
        self.relation = relation
        self.schema = schema
    }

    /// A scan of stored rows.
    package init(rows id: String, schema: [SparkField]) {
        let table = SparkConnector.rows.table(schema, options: [SQLOption("id", id)])
        self.init(Relation(scanning: table), schema: schema)
    }

    package var isStreaming: Bool { relation.isStreaming }

    /// The first rows.
    package func limited(to count: Int64) -> DataFrame {
        DataFrame(relation.slice(limit: count), schema: schema)
    }

    /// The schema as an encoded `DataType` message.
    package var dataType: [UInt8] { SparkField.dataType(of: schema) }
}

/// What planning needs from a session.
package protocol FrameEnvironment: AnyObject, Sendable {
    var settings: QuerySettings { get }
    /// Set if the ANSI mode follows the Spark version of the program's packages.
    var impliedANSI: Bool? { get }
    var variables: Variables { get }
    /// What determines those three, if other processes must be able to repeat each analysis.
    var recordedSettings: [String: String]? { get }
    /// Set if the current request belongs to a `foreachBatch` function.
    var function: FunctionRequest? { get }
    /// Runs the session's Python functions.
    var python: any PythonInterpreter { get }
    /// The directories, modules and archives that they may import from.
    var pythonPaths: [String] { get }
    /// Stores the rows of a local relation, and returns their id.
    /// - Parameter key: equal for equal rows, which then need no decoding.
    func store(
        key: ArraySlice<UInt8>, schema: [SparkField],
        rows: (any ArrowValueSink) throws(SparkError) -> Void
    ) throws(SparkError) -> String
    /// The content of the artifact `cache/HASH`.
    func cachedArtifact(hash: String) throws(SparkError) -> [UInt8]
    /// The DataFrame of a `CachedRemoteRelation`.
    func remoteRelation(id: String) throws(SparkError) -> DataFrame
    func boundFrame(id: String) throws(SparkError) -> BoundFrame
    /// The frame with a plan id, from the client that has chosen the other id.
    func boundFrame(planID: Int64, besides id: String) -> BoundFrame?
    /// The table of a memory sink, whose scans read its latest rows; nil if there is none.
    /// - Parameter name: in lower case.
    func memoryTable(named name: String) -> DataFrame?
    /// Whether plans read these rows from a persisted DataFrame.
    func isPersisted(_ relation: Relation) -> Bool
    /// The plan with its reads of one Delta or Iceberg table fixed at a `TablePin.version`.
    func pinned(_ relation: Relation, at version: String) throws(SparkError) -> Relation
    /// Checks the options of a Kafka source.
    func check(_ table: TableDefinition) throws(SparkError)
    /// Requests the columns of a `jdbc` table from its database.
    func schema(ofJDBC table: TableDefinition) throws(SparkError) -> [SparkField]
    /// The columns of a `postgres-cdc` stream, whose table has the declared ones, if any.
    func schema(ofChanges table: TableDefinition) throws(SparkError) -> [SparkField]
    /// Checks a read of files, and returns its columns and the options of its table.
    func resolve(
        _ request: FileRequest
    ) throws(SparkError) -> (fields: [SparkField], options: [SQLOption])
    /// The same for a Python data source or a store; nil for other formats.
    func resolve(
        _ source: ProtoMessage<Proto.Read.DataSource>, format: String, isStream: Bool
    ) throws(SparkError) -> (fields: [SparkField], options: [SQLOption])?
    /// The encoded relation that stands for a permanent table; nil if there is no such table.
    func permanentTable(_ read: ProtoMessage<Proto.Read>) throws(SparkError) -> [UInt8]?
    /// As in `SparkCatalog`.
    var currentNamespace: [String] { get }
    /// Runs a relation of Delta Lake's client, and returns the encoded relation of its result.
    func deltaResult(_ relation: ProtoMessage<Proto.Relation>) throws(SparkError) -> [UInt8]?
    /// The setting `spark.sql.sources.default`.
    var defaultFormat: String { get }
    /// Prints each distinct warning once.
    func warn(_ text: String)
    /// Parses the one string column of a batch as JSON or CSV records.
    func parse(_ strings: DataFrame, as request: FileRequest) throws(SparkError) -> DataFrame
    /// Runs a batch query whose result decides a plan.
    func collect(_ frame: DataFrame) throws(SparkError) -> [[SQLValue]]
    /// A scan of the result of a graph algorithm, which runs when the rows are first read.
    func rows(of task: GraphTask) throws(SparkError) -> DataFrame
    /// Nil in a session without pyspark.ml.
    var learning: (any LearningLibrary)? { get }
}

extension FrameEnvironment {
    package var recordedSettings: [String: String]? { nil }
    package var learning: (any LearningLibrary)? { nil }

    package func resolve(
        _ source: ProtoMessage<Proto.Read.DataSource>, format: String, isStream: Bool
    ) -> (fields: [SparkField], options: [SQLOption])? { nil }

    package var currentNamespace: [String] { [] }
    package func pinned(_ relation: Relation, at version: String) -> Relation { relation }
    package func permanentTable(_ read: ProtoMessage<Proto.Read>) -> [UInt8]? { nil }
    package func deltaResult(_ relation: ProtoMessage<Proto.Relation>) -> [UInt8]? { nil }

    package func rows(of task: GraphTask) throws(SparkError) -> DataFrame {
        throw .unsupported("graph algorithms in this session", instead: "use spark submit")
    }
}

extension SparkError {
    package init(_ error: ScriptError) {
        self.init(error.message.hasPrefix("[PARSE_") ? .parse : .analysis, error.message)
    }

    /// The error for a message that no client sends.
    static func malformed(_ what: String) -> SparkError {
        SparkError(.illegalArgument, "the request has an invalid plan: \(what)")
    }
}

/// Runs code that throws `SparkError` or `ScriptError`.
package func reportingErrors<Result>(_ body: () throws -> Result) throws(SparkError) -> Result {
    do { return try body() } catch let error as ScriptError { throw SparkError(error) } catch {
        throw error as? SparkError ?? SparkError(.runtime, "\(error)")
    }
}

extension SparkConnector {
    func table(_ columns: [SparkField], options: [SQLOption], isStream: Bool = false)
        -> TableDefinition
    {
        var table = TableDefinition(
            name: Identifier(rawValue), columns: columns.map { SQLField($0.name, $0.type) })
        table.options = [SQLOption("connector", rawValue)] + options
        table.isStream = isStream
        return table
    }
}

extension Relation {
    convenience init(scanning table: TableDefinition) {
        self.init(.scan(table, table.columns.indices.map { .path([$0]) }), fields: table.columns)
    }

    convenience init(rows: some Sequence<[SQLValue]>, schema: [SparkField]) {
        self.init(
            .values(rows.map { zip($0, schema).map { .literal($0, $1.type) } }),
            fields: schema.map { SQLField($0.name, $0.type) })
    }

    /// `LIMIT` and `OFFSET`. They join a sort directly below, which then keeps fewer rows.
    func slice(limit: Int64?, offset: Int64 = 0) -> Relation {
        let plain = fields.map { SQLField($0.name, $0.type) }
        var source = self
        while source.isPartitioningMark { source = source.inputs[0] }
        guard case .sort(let keys, nil, let skipped) = source.kind, skipped < .max - offset else {
            return Relation(.sort([], limit: limit, offset: offset), inputs: [self], fields: plain)
        }
        return Relation(
            .sort(keys, limit: limit, offset: skipped + offset), inputs: source.inputs,
            fields: plain)
    }
}
