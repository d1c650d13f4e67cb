internal import SQLLanguage
internal import SparkWire
internal import Synchronization

/// Stands between an analysis and its session. It records the session's answers in the driver, and
/// gives the same ones in an executor, which has none of the session's files, rows and frames.
final class PlanTape: FrameEnvironment {
    /// A recorded answer in an executor.
    enum Played: Sendable {
        case none
        case bytes(ArraySlice<UInt8>)
        case product(PlanReplay.Product)
        case failure(String)
    }

    private enum Field: Int, ProtoField {
        case id = 1
        case type, item, integer, real, decimal, bytes, list
    }

    /// An executor reads only the schema of uploaded rows, which is at their start.
    private static let artifactBytesMax = 1 << 20
    static let mismatch = SparkError(.runtime, "the analysis has taken another course")

    /// Nil in an executor.
    let recordedSettings: [String: String]?
    private let live: any FrameEnvironment
    private let recorded = Mutex<[PlanRecipe.Answer]>([])
    private let unplayed: Mutex<ArraySlice<Played>>

    init(recording live: any FrameEnvironment, settings: [String: String]) {
        self.live = live
        recordedSettings = settings
        unplayed = Mutex([])
    }

    /// - Parameter live: Supplies only Python.
    init(playing answers: [Played], in live: any FrameEnvironment) {
        self.live = live
        recordedSettings = nil
        unplayed = Mutex(answers[...])
    }

    var answers: [PlanRecipe.Answer] { recorded.withLock { $0 } }
    var hasPlayedAll: Bool { unplayed.withLock { $0.isEmpty } }

    private func answer<Value>(
        _ ask: () throws -> Value, record: (Value) -> PlanRecipe.Answer,
        play: (Played) throws -> Value?
    ) throws(SparkError) -> Value {
        guard recordedSettings != nil else {
            let next = unplayed.withLock { $0.popFirst() }
            if case .failure(let message) = next { throw SparkError(.analysis, message) }
            guard let next, let value = try reportingErrors({ try play(next) }) else {
                throw Self.mismatch
            }
            return value
        }
        do {
            let value = try reportingErrors(ask)
            let answer = record(value)
            recorded.withLock { $0.append(answer) }
            return value
        } catch {
            recorded.withLock { $0.append(.failure(error.message)) }
            throw error
        }
    }

    private func answer<Value>(
        _ ask: () throws -> Value, encode: (Value, inout MessageWriter<Field>) -> Void,
        decode: (ProtoMessage<Field>) throws -> Value
    ) throws(SparkError) -> Value {
        try answer(ask) { value in
            .bytes(MessageWriter<Field> { encode(value, &$0) }.bytes)
        } play: {
            guard case .bytes(let bytes) = $0 else { return nil }
            return try decode(try ProtoMessage(bytes))
        }
    }

    // MARK: Earlier analyses

    func cachedFrame(_ find: () -> PlanCache.Entry?) -> Frame? {
        let found = try? answer(find) {
            $0?.recipe.map(PlanRecipe.Answer.recipe) ?? .none
        } play: { played -> PlanCache.Entry?? in
            guard case .product(.frame(let frame)) = played else { return .some(nil) }
            return PlanCache.Entry(encoded: [], settings: settings, frame: frame)
        }
        return found?.frame
    }

    private func bound(_ ask: () throws -> BoundFrame?) throws(SparkError) -> BoundFrame? {
        try answer(ask) {
            $0?.recipe.map(PlanRecipe.Answer.recipe) ?? .none
        } play: { played -> BoundFrame?? in
            guard case .product(.bound(let frame)) = played else { return .some(nil) }
            return frame
        }
    }

    func boundFrame(id: String) throws(SparkError) -> BoundFrame {
        guard let frame = try bound({ try live.boundFrame(id: id) }) else { throw Self.mismatch }
        return frame
    }

    func boundFrame(planID: Int64, besides id: String) -> BoundFrame? {
        try? bound { live.boundFrame(planID: planID, besides: id) }
    }

    // MARK: Rows

    private func text(_ ask: () throws -> String) throws(SparkError) -> String {
        try answer(ask, encode: { $1.add(.id, string: $0) }, decode: { $0.string(.id) ?? "" })
    }

    private static func add(_ schema: [SparkField], to message: inout MessageWriter<Field>) {
        message.add(.type, bytes: SparkField(struct: schema).dataType)
    }

    private static func schema(in message: ProtoMessage<Field>) throws -> [SparkField] {
        try SparkField(dataType: try message.child(.type)).fields
    }

    /// Asks for a scan of stored rows.
    private func rows(_ ask: () throws -> DataFrame?) throws(SparkError) -> DataFrame? {
        try answer(ask) { frame, message in
            guard let frame, let table = frame.relation.scannedTables.first else { return }
            message.add(.id, string: table[option: "id"] ?? "")
            Self.add(frame.schema, to: &message)
        } decode: { message in
            try message.string(.id).map {
                DataFrame(rows: $0, schema: try Self.schema(in: message))
            }
        }
    }

    private func requiredRows(_ ask: () throws -> DataFrame) throws(SparkError) -> DataFrame {
        guard let frame = try rows(ask) else { throw Self.mismatch }
        return frame
    }

    func store(
        key: ArraySlice<UInt8>, schema: [SparkField],
        rows: (any ArrowValueSink) throws(SparkError) -> Void
    ) throws(SparkError) -> String {
        try text { try live.store(key: key, schema: schema, rows: rows) }
    }

    func cachedArtifact(hash: String) throws(SparkError) -> [UInt8] {
        try answer({ try live.cachedArtifact(hash: hash) }) {
            $1.add(.bytes, bytes: Array($0.prefix(Self.artifactBytesMax)))
        } decode: {
            Array($0.bytes(.bytes) ?? [])
        }
    }

    func remoteRelation(id: String) throws(SparkError) -> DataFrame {
        try requiredRows { try live.remoteRelation(id: id) }
    }

    func memoryTable(named name: String) -> DataFrame? {
        try? rows { live.memoryTable(named: name) }
    }

    func parse(_ strings: DataFrame, as request: FileRequest) throws(SparkError) -> DataFrame {
        try requiredRows { try live.parse(strings, as: request) }
    }

    func rows(of task: GraphTask) throws(SparkError) -> DataFrame {
        try requiredRows { try live.rows(of: task) }
    }

    /// Only merges call this, and they run in the driver.
    func pinned(_ relation: Relation, at version: String) throws(SparkError) -> Relation {
        try live.pinned(relation, at: version)
    }

    func isPersisted(_ relation: Relation) -> Bool {
        (try? text { "\(live.isPersisted(relation))" }) == "true"
    }

    func collect(_ frame: DataFrame) throws(SparkError) -> [[SQLValue]] {
        try answer({ try live.collect(frame) }) { rows, message in
            Self.add(rows.map(SQLValue.list), to: &message)
        } decode: { message in
            try message.messages(.item).map(Self.values)
        }
    }

    private static func add(_ values: [SQLValue], to message: inout MessageWriter<Field>) {
        for value in values {
            message.add(.item, as: Field.self) {
                switch value {
                case .null: break
                case .integer(let number): $0.add(.integer, int: number)
                case .real(let number): $0.add(.real, double: number)
                case .decimal(let number): $0.add(.decimal, string: "\(number)")
                case .bytes(let bytes): $0.add(.bytes, bytes: bytes)
                case .list(let items):
                    $0.add(.list, bool: true)
                    add(items, to: &$0)
                }
            }
        }
    }

    private static func values(in message: ProtoMessage<Field>) throws -> [SQLValue] {
        try message.messages(.item, as: Field.self).map { item in
            if item.has(.list) { return .list(try values(in: item)) }
            if let number = item.int(.integer) { return .integer(number) }
            if let number = item.double(.real) { return .real(number) }
            if let number = item.string(.decimal).flatMap({ Int128($0) }) {
                return .decimal(number)
            }
            return item.bytes(.bytes).map { .bytes(Array($0)) } ?? .null
        }
    }

    // MARK: Models

    func model(id: String, in library: any LearningLibrary) throws(SparkError) -> any PlanModel {
        try answer({ try library.model(id: id) }, record: { .bytes($0.encoded) }) {
            guard case .bytes(let bytes) = $0 else { return nil }
            return try library.model(decoding: bytes)
        }
    }

    func rows(
        of attribute: ProtoMessage<Proto.Fetch>, in library: any LearningLibrary
    ) throws(SparkError) -> DataFrame {
        try requiredRows { try library.rows(of: attribute) }
    }

    // MARK: Tables

    func check(_ table: TableDefinition) throws(SparkError) { try live.check(table) }

    func schema(ofJDBC table: TableDefinition) throws(SparkError) -> [SparkField] {
        try answer({ try live.schema(ofJDBC: table) }, encode: Self.add, decode: Self.schema)
    }

    func schema(ofChanges table: TableDefinition) throws(SparkError) -> [SparkField] {
        try answer({ try live.schema(ofChanges: table) }, encode: Self.add, decode: Self.schema)
    }

    private typealias Table = (fields: [SparkField], options: [SQLOption])

    private func table(_ ask: () throws -> Table?) throws(SparkError) -> Table? {
        try answer(ask) { table, message in
            guard let table else { return }
            Self.add(table.fields, to: &message)
            for option in table.options {
                message.add(.item, key: option.key, value: option.value.utf8)
            }
        } decode: { message in
            guard message.has(.type) else { return nil }
            let options = try message.pairs(.item).map { SQLOption($0.key, $0.value) }
            return (try Self.schema(in: message), options)
        }
    }

    func resolve(
        _ request: FileRequest
    ) throws(SparkError) -> (fields: [SparkField], options: [SQLOption]) {
        guard let table = try table({ try live.resolve(request) }) else { throw Self.mismatch }
        return table
    }

    func resolve(
        _ source: ProtoMessage<Proto.Read.DataSource>, format: String, isStream: Bool
    ) throws(SparkError) -> (fields: [SparkField], options: [SQLOption])? {
        try table { try live.resolve(source, format: format, isStream: isStream) }
    }

    private func relation(_ ask: () throws -> [UInt8]?) throws(SparkError) -> [UInt8]? {
        try answer(ask) { relation, message in
            if let relation { message.add(.bytes, bytes: relation) }
        } decode: {
            $0.bytes(.bytes).map(Array.init)
        }
    }

    func permanentTable(_ read: ProtoMessage<Proto.Read>) throws(SparkError) -> [UInt8]? {
        try relation { try live.permanentTable(read) }
    }

    func deltaResult(_ call: ProtoMessage<Proto.Relation>) throws(SparkError) -> [UInt8]? {
        try relation { try live.deltaResult(call) }
    }

    var currentNamespace: [String] {
        let names = try? answer({ live.currentNamespace }) {
            $1.add(.id, strings: $0)
        } decode: {
            $0.strings(.id)
        }
        return names ?? []
    }

    var defaultFormat: String { (try? text { live.defaultFormat }) ?? "" }

    /// Only the driver prints it.
    func warn(_ text: String) { if recordedSettings != nil { live.warn(text) } }

    // MARK: What is not recorded

    var settings: QuerySettings { live.settings }
    var impliedANSI: Bool? { live.impliedANSI }
    var variables: Variables { live.variables }
    var function: FunctionRequest? { live.function }
    var python: any PythonInterpreter { live.python }
    var pythonPaths: [String] { live.pythonPaths }
    var learning: (any LearningLibrary)? { live.learning }
}
