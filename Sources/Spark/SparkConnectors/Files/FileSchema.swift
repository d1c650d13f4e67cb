internal import MillraceBase
internal import MillraceConnectors
internal import MillraceSchemas
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
internal import SQLValues
internal import SparkPlans
internal import SparkWire
internal import Synchronization

/// Infers the columns of files.
struct FileSchema {
    private struct Key: Hashable {
        let options: FileOptions
        let urls: [String]
        let entries: [FileEntry]
    }

    /// Every request analyzes its plan again, so the latest results are kept.
    private static let recent = Mutex<[(key: Key, fields: [SparkField])]>([])

    let files: [ListedFile]
    let options: FileOptions
    let warn: (String) -> Void
    let isCancelled: () -> Bool

    /// The columns of the partition directories.
    func partitionFields() throws -> [SQLField] {
        guard let first = files.first else { return [] }
        let values = try options.partitionValues()
        var fields = first.partition.map { SQLField($0.name, .null) }
        for file in files {
            guard
                file.partition.map({ options.folded($0.name) })
                    == fields.map({ options.folded($0.name) })
            else {
                throw SparkError(
                    .analysis,
                    "[CONFLICTING_PARTITION_COLUMN_NAMES] \(first.url) and \(file.url) are in "
                        + "different kinds of partition directories; read them separately, or set "
                        + "recursiveFileLookup")
            }
            for (index, (_, value)) in file.partition.enumerated() {
                guard var value else { continue }
                let type = value.withUTF8 { values.widen(fields[index].type, for: $0) }
                // Spark infers only this form of timestamp, with at most one fractional digit.
                let isOther =
                    type.isTimestamp && !value.contains(/^\d{4}-\d\d-\d\d( [\d:]{8}(\.\d)?)?$/)
                fields[index].type = type == .boolean || isOther ? .string : type
            }
        }
        let infers = options.flag("inferpartitiontypes", default: true)
        return fields.map { SQLField($0.name, infers && $0.type != .null ? $0.type : .string) }
    }

    /// The columns in the files.
    func dataFields() throws -> [SparkField] {
        guard options.format != .text else { return [SparkField("value", .string)] }
        if let schema = try options.avroSchema() { return try columns(of: schema) }
        guard !files.isEmpty else {
            throw SparkError(
                .analysis,
                "[UNABLE_TO_INFER_SCHEMA] there are no \(options.format) files with data at the "
                    + "path; give a schema, or for files in subdirectories set recursiveFileLookup")
        }
        let key = Key(options: options, urls: files.map(\.url), entries: files.map(\.entry))
        if let known = Self.recent.withLock({ $0.first { $0.key == key } }) { return known.fields }
        let fields: [SparkField] =
            switch options.format {
            case .parquet: try parquetFields()
            case .avro: try avroFields()
            case .json: try jsonFields().map { SparkField($0.name, $0.type) }
            case .csv, .text: try csvFields().map { SparkField($0.name, $0.type) }
            }
        // A file can be rewritten within one tick of the file system's clock.
        let settled = SystemClock.milliseconds() - 50
        if files.allSatisfy({ $0.entry.modified ?? 0 < settled }) {
            Self.recent.withLock { $0 = $0.suffix(15) + [(key, fields)] }
        }
        return fields
    }

    /// - Parameters:
    ///   - advises: Whether to warn if the first line does not seem to have the columns.
    ///   - skipKnown: Returns the number of leading records that `body` does not need.
    ///   - body: Gets each other record and its line, and returns whether to continue.
    private func scan(
        _ file: ListedFile, advises: Bool = false, skipKnown: (TextRecords.Run) -> Int,
        _ body: (Bytes, Int) throws -> Bool
    ) throws {
        do {
            let records = try TextRecords(file, options: options, warn: warn)
            if advises {
                records.withHead {
                    options.advice(forHead: $0, of: file.url, fields: nil).map(warn)
                }
            }
            var continues = true
            while continues {
                guard !isCancelled() else { throw SparkError.interrupted }
                let hasMore = try records.read(upTo: Batch.capacity, takeRun: skipKnown) {
                    if continues { continues = try body($0, records.number) }
                }
                continues = continues && hasMore
            }
        } catch { try skip(file, after: error) }
    }

    /// Throws the error unless an option ignores it.
    private func skip(_ file: ListedFile, after error: any Error) throws {
        if options.flag("ignoremissingfiles"), file.isMissing { return }
        try file.skipIfDamaged(error, options: options, warn: warn)
    }

    private func jsonFields() throws -> [SQLField] {
        guard let format = try options.records(isRead: true) else { return [] }
        let inference = SparkJSONInference(format, isCaseSensitive: options.isCaseSensitive)
        for file in files {
            try scan(file, skipKnown: inference.countKnown) { record, line in
                guard !inference.add(record), format.failsFast else { return true }
                throw file.malformed(at: "record \(line)")
            }
        }
        let fields = inference.fields
        guard fields.map(\.name) == [format.corruptRecordName] else { return fields }
        let advice =
            options.flag("multiline")
            ? "fix its syntax, or set an option such as allowComments"
            : "if a document spans lines, set the option multiLine"
        throw SparkError(
            .analysis,
            "[UNSUPPORTED_FEATURE.QUERY_ONLY_CORRUPT_RECORD_COLUMN] no record of "
                + "\(files[0].url) is a JSON object; \(advice)")
    }

    private func csvFields() throws -> [SQLField] {
        guard let format = try options.records(isRead: true) else { return [] }
        var columns = CSVColumns(format, options: options)
        // Spark starts with the largest file.
        for file in files.sorted(by: { $0.entry.size > $1.entry.size }) where columns.header.isEmpty
        {
            try scan(file, advises: true, skipKnown: columns.countKnown) { record, _ in
                columns.start(with: record)
                return false
            }
        }
        for file in files where options.flag("inferschema") {
            var isHeader = options.flag("header")
            func skipKnown(_ run: TextRecords.Run) -> Int { isHeader ? 0 : columns.countKnown(run) }
            try scan(file, skipKnown: skipKnown) { record, _ in
                if !isHeader { columns.add(record) }
                isHeader = false
                return true
            }
        }
        return columns.fields
    }

    private func columns(of schema: WireSchema) throws -> [SparkField] {
        try AvroColumns(schema: schema, options: options).fields().map {
            SparkField($0.name, $0.type)
        }
    }

    /// As in Spark, the first readable file decides.
    private func avroFields() throws -> [SparkField] {
        if options.flag("mergeschema") {
            warn("the option mergeSchema is ignored for Avro files; give a schema or avroSchema")
        }
        for file in files {
            do { return try columns(of: AvroRecords(file).schema) } catch {
                try skip(file, after: error)
            }
        }
        throw SparkError(
            .analysis,
            "[UNABLE_TO_INFER_SCHEMA] no Avro file at the path is readable; give a schema")
    }

    private func parquetFields() throws -> [SparkField] {
        var fields = [SQLField]()
        var declared = [SparkField]()
        for file in files where fields.isEmpty || options.flag("mergeschema") {
            do {
                let parquet = try ParquetFile(file.entry, in: file.store)
                // The files of Spark and Millrace keep the types of their DataFrame.
                let hasSparkTypes = parquet.sparkSchema != nil || parquet.isFromMillrace
                let stored = try ParquetFileReader.fields(
                    of: parquet, binaryAsString: options.flag("binaryasstring") && !hasSparkTypes)
                let own = FooterSchema.applying(parquet.sparkSchema, to: stored)
                declared += own.filter(\.nullability.hasMetadata)
                var found = own.map { SQLField($0.name, $0.type) }
                if !options.flag("infertimestampntz", default: true), !hasSparkTypes {
                    found = found.map { SQLField($0.name, Self.withInstants($0.type)) }
                }
                fields = try merged(fields, found, file)
            } catch { try skip(file, after: error) }
        }
        guard fields.isEmpty else {
            return fields.map { SparkField($0.name, $0.type) }.withMetadata(of: declared)
        }
        throw SparkError(
            .analysis,
            "[UNABLE_TO_INFER_SCHEMA] no Parquet file at the path has readable columns; give a "
                + "schema")
    }

    private static func withInstants(_ type: SQLType) -> SQLType {
        switch type {
        case .timestamp(let digits): .timestampLTZ(precision: digits)
        case .row(let fields): .row(fields.map { SQLField($0.name, withInstants($0.type)) })
        case .array(let element): .array(withInstants(element))
        case .map(let key, let value): .map(key: withInstants(key), value: withInstants(value))
        default: type
        }
    }

    private func merged(
        _ known: [SQLField], _ found: [SQLField], _ file: ListedFile
    ) throws -> [SQLField] {
        func type(_ left: SQLType, _ right: SQLType, _ name: String) throws -> SQLType {
            switch (left, right) {
            case _ where left == right: return left
            // Releases up to 0.4.0 wrote the smaller integers as INT.
            case (.int, .tinyint), (.int, .smallint), (.tinyint, .int), (.smallint, .int):
                return .int
            case (.row(let first), .row(let second)): return .row(try merged(first, second, file))
            case (.array(let first), .array(let second)):
                return .array(try type(first, second, name))
            case (.map(let key, let first), .map(let other, let second)):
                return .map(key: try type(key, other, name), value: try type(first, second, name))
            default:
                throw SparkError(
                    .analysis,
                    "[CANNOT_MERGE_SCHEMAS] '\(name)' is \(right.sparkName) in \(file.url), but "
                        + "\(left.sparkName) in an earlier file; give a schema")
            }
        }
        var fields = known
        let places = NameIndex(known.map { options.folded($0.name) })
        for field in found {
            if let index = places[options.folded(field.name)].first {
                fields[index].type = try type(known[index].type, field.type, field.name)
            } else {
                fields.append(field)
            }
        }
        return fields
    }
}

extension [SQLField] {
    func index(named name: String, _ options: FileOptions) -> Int? {
        firstIndex { [name = options.folded(name)] in options.folded($0.name) == name }
    }

    /// Checks that files of a format can have these columns.
    func checkStorable(as format: FileFormat, isRead: Bool) throws(SparkError) {
        func isStorable(_ type: SQLType) -> Bool {
            switch type {
            case _ where format == .text: type == .string
            case _ where type.isInterval: format == .avro || !isRead && format != .parquet
            case .calendarInterval: false
            case .null, .row([]): format == .json || format == .avro
            case .map(let key, _) where format == .avro && key != .string: false
            case .map(let key, _) where format == .json && key != .string:
                !isRead && key.storage != .bytes && type.children.allSatisfy(isStorable)
            case .bytes: isRead || format != .csv
            default: !type.isNested || format != .csv && type.children.allSatisfy(isStorable)
            }
        }
        if let field = first(where: { !isStorable($0.type) }) {
            throw SparkError(
                .analysis,
                "[UNSUPPORTED_DATA_TYPE_FOR_DATASOURCE] \(format) files cannot hold the column "
                    + "`\(field.name)` of type \(field.type.sparkName); make it a string")
        }
        guard format == .text, count != 1 else { return }
        throw SparkError(
            .analysis, "text files have exactly one string column, not \(count); use csv or json")
    }

    /// Checks that a read can have these columns.
    func checkRecords(of options: FileOptions) throws(SparkError) {
        try checkStorable(as: options.format, isRead: true)
        guard let name = try options.records(isRead: true)?.corruptRecordName,
            contains(where: { $0.name == name && $0.type != .string })
        else { return }
        throw SparkError(
            .analysis,
            "[INVALID_CORRUPT_RECORD_TYPE] the column '\(name)' receives malformed records; "
                + "declare it as a string")
    }

    func checkDistinctNames(_ options: FileOptions) throws(SparkError) {
        var seen: Set<String> = []
        guard let field = first(where: { !seen.insert(options.folded($0.name)).inserted }) else {
            return
        }
        throw SparkError(
            .analysis,
            "[COLUMN_ALREADY_EXISTS] the column `\(field.name)` occurs twice; rename or drop one")
    }
}
