internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreamCore
internal import SQLConnectors
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// The Parquet files that `millrace spark export-state` has written for Spark's last commit.
struct StateExport {
    /// One state store of an operator.
    struct Store {
        /// Has Spark's names. The columns of the key come first.
        var fields: [SQLField]
        var keyCount: Int
        var rowCount: Int
        var files: [FileEntry]

        var keys: ArraySlice<SQLField> { fields[..<keyCount] }
        var values: ArraySlice<SQLField> { fields[keyCount...] }
    }

    private static let formatVersion: Int64 = 1

    /// The stores of each operator. That of the sink is first, and a join has two.
    private(set) var operators: [[Store]] = []
    private let checkpoint: SparkCheckpoint
    private let directory: String

    /// - Throws: if there is no complete export of this batch.
    init(of checkpoint: SparkCheckpoint, _ origin: SparkOrigin) throws {
        self.checkpoint = checkpoint
        directory = "millrace-state/\(origin.lastCommitted)"

        guard let file = try checkpoint.store.entry("\(directory)/export.json"),
            let bytes = try checkpoint.store.read(file, at: 0, count: Int(file.size))
        else { throw repetition("has no export of its last batch, \(origin.lastCommitted)") }
        guard let json = JSONTree(bytes[...], depthMax: 16), let version = json["version"]?.integer
        else { throw damage("export.json is incomplete") }
        guard version == Self.formatVersion else {
            throw repetition("has an export of format \(version), which this version cannot read")
        }

        let timestamp = try checkpoint.batch(origin.lastCommitted).timestamp
        guard json["id"]?.text == origin.id, json["timestamp"]?.integer == timestamp else {
            throw repetition("has an export of another run of batch \(origin.lastCommitted)")
        }
        operators = try (json["operators"]?.elements ?? []).map { stores in
            try (stores.elements ?? []).map(store)
        }
    }

    /// Calls `body` with the columns of each batch of a store, and their number of rows.
    func read(_ store: Store, _ body: ([Column], _ count: Int) throws -> Void) throws {
        for entry in store.files {
            let reader = try reportingDamage(in: entry.path) { try open(entry) }
            while true {
                let count = try reportingDamage(in: entry.path) { try reader.read() }
                guard count > 0 else { break }
                try body(reader.columns, count)
            }
        }
    }

    func damage(_ cause: String) -> SparkError {
        repetition("has a damaged export (\(directory): \(cause))")
    }

    private func open(_ entry: FileEntry) throws -> ParquetFileReader {
        let file = try ParquetFile(entry, in: checkpoint.store)
        let fields = try ParquetFileReader.fields(of: file)
        let groups = file.rowGroups.indices.filter { file.rowGroups[$0].rows > 0 }
        return try ParquetFileReader(
            file, groups: groups[...], firstRow: 0, fields: fields,
            paths: fields.indices.map { [$0] }, isCaseSensitive: true, warn: { _ in })
    }

    private func store(_ json: JSONTree) throws -> Store {
        func texts(_ name: String) -> [String] { json[name]?.elements?.compactMap(\.text) ?? [] }

        let files = try texts("files").map { path in
            guard let entry = try checkpoint.store.entry("\(directory)/\(path)") else {
                throw damage("\(path) is missing")
            }
            return entry
        }

        var layouts: Set<[SQLType]> = []
        var rowCount = 0
        for entry in files {
            let file = try reportingDamage(in: entry.path) {
                try ParquetFile(entry, in: checkpoint.store)
            }
            layouts.insert(try ParquetFileReader.fields(of: file).map(\.type))
            rowCount += file.rowGroups.sum(of: \.rows)
        }

        let names = texts("keys") + texts("values")
        guard layouts.count == 1, let types = layouts.first, types.count == names.count,
            json["rows"]?.integer == Int64(rowCount)
        else { throw damage("its files differ from those that export.json describes") }
        return Store(
            fields: zip(names, types).map { SQLField($0, $1) }, keyCount: texts("keys").count,
            rowCount: rowCount, files: files)
    }

    private func reportingDamage<Value>(in path: String, _ body: () throws -> Value) throws -> Value
    {
        do { return try body() } catch let error as BadFile {
            throw damage("\(path.dropFirst(directory.count + 1)): \(error.text)")
        }
    }

    private func repetition(_ cause: String) -> SparkError {
        SparkError(
            .runtime,
            "the query has state, but Spark's checkpoint \(checkpoint.name) \(cause); stop the "
                + "query on Spark, run `millrace spark export-state \(checkpoint.name)`, and start "
                + "it again")
    }
}

extension SQLType {
    /// Whether Spark writes this type to Parquet as another one.
    func isExported(as stored: SQLType) -> Bool {
        switch (self, stored) {
        case (.dayTimeInterval, .bigint), (.yearMonthInterval, .int), (.time, .time),
            (.timestamp, .timestamp), (.timestampLTZ, .timestampLTZ):
            true
        case (.row(let own), .row(let other)):
            own.elementsEqual(other) { $0.isExported(as: $1) }
        case (.array, .array), (.map, .map):
            children.elementsEqual(stored.children) { $0.isExported(as: $1) }
        default: self == stored
        }
    }
}

extension SQLField {
    func isExported(as stored: SQLField) -> Bool {
        hasName(of: stored) && type.isExported(as: stored.type)
    }

    func hasName(of other: SQLField) -> Bool { name.lowercased() == other.name.lowercased() }
}

extension Sequence<SQLField> {
    /// The names and types, for messages.
    var listing: String {
        "(" + map { "\($0.name) \($0.type.sparkName)" }.joined(separator: ", ") + ")"
    }
}
