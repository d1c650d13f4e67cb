internal import MillraceBase
internal import MillraceConnectors
internal import MillraceSchemas
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// What all Avro files of one write have in common.
struct AvroLayout: Sendable {
    /// The settings that give a codec its level.
    static let levels: [AvroCodec: (key: String, range: ClosedRange<Int32>)] = [
        .deflate: ("spark.sql.avro.deflate.level", -1...9),
        .zstandard: ("spark.sql.avro.zstandard.level", -131_072...22),
    ]

    let type: SQLType
    let schema: WireSchema
    let blocks: AvroBlockWriter
    let rebase: CalendarRebase?
    /// The end of the files' names.
    let suffix: String

    init(_ columns: [SparkField], options: FileOptions, in session: FileSession) throws {
        type = .row(columns.map { SQLField($0.name, $0.type) })
        let flags = Nullability(false, children: columns.map(\.nullability))
        let text = try Self.schemaText(of: type, flags, options)
        schema = Self.withNullDefaults(try WireSchema(avroOfFile: text))

        let name = options["compression"]?.lowercased() ?? "snappy"
        let isPlain = name == "uncompressed" || name == "none"
        guard let codec = isPlain ? AvroCodec.null : AvroCodec(rawValue: name) else {
            throw SparkError.unsupported(
                "writing avro files with the compression '\(name)'",
                instead: "use snappy, deflate, zstandard or uncompressed")
        }
        rebase = try options.rebaseInWrite()
        blocks = AvroBlockWriter(
            schema: text, codec: codec, level: try Self.level(of: codec, in: session),
            metadata: CalendarRebase.metadata(of: rebase))
        suffix = codec == .null ? ".avro" : ".\(name).avro"
    }

    private static func schemaText(
        of type: SQLType, _ flags: Nullability, _ options: FileOptions
    ) throws(SparkError) -> String {
        // Other readers do not accept a byte order mark.
        if let text = options["avroschema"] { return String(text.drop { $0 == "\u{FEFF}" }) }

        let namespace = (options["recordnamespace"] ?? "").split(separator: ".").map(String.init)
        let record = options["recordname"] ?? "topLevelRecord"
        let names =
            namespace
            + record.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        do throws(ScriptError) {
            for name in names { try SparkAvroSchema.check(name: name) }
            let recordName = names.joined(separator: ".")
            return try SparkAvroSchema.text(of: type, named: recordName) { path in
                path.reduce(flags) { $0[child: $1] }.isNullable
            }
        } catch { throw SparkError(.analysis, error.message) }
    }

    /// Spark writes null, and not the default, into a nullable field that the rows lack.
    private static func withNullDefaults(_ schema: WireSchema) -> WireSchema {
        var result = schema
        for (index, node) in schema.nodes.enumerated() {
            for (place, field) in node.fields.enumerated() where schema.isNullable(field.type) {
                result.nodes[index].fields[place].defaultValue = nil
            }
        }
        return result
    }

    private static func level(of codec: AvroCodec, in session: FileSession) throws -> Int32? {
        guard let (key, range) = levels[codec], let text = session.configuration[key] else {
            return nil
        }
        if let level = Int32(text), range.contains(level) { return level }
        throw SparkError(
            .illegalArgument,
            "\(key) must be from \(range.lowerBound) to \(range.upperBound), not '\(text)'")
    }
}

/// Encodes rows as the blocks of an Avro file.
final class AvroRowWriter {
    /// A block ends at this many bytes or records.
    private static let blockSize = 64_000

    private let blocks: AvroBlockWriter
    private let encoder: SparkWireEncoder
    private let value = ValueWriter()
    private var records: [UInt8] = []
    private var count = 0

    init(_ layout: AvroLayout) {
        blocks = layout.blocks
        encoder = SparkWireEncoder(layout.type, as: layout.schema)
    }

    /// - Parameter row: The values in `ValueWriter`'s encoding.
    func add(_ row: Bytes, to output: FileOutput) throws {
        value.reset().append(bytes: row)
        do { try encoder.append(value.bytes, to: &records) } catch {
            throw SparkError(.runtime, "a row does not fit the Avro schema: \(error)")
        }

        count += 1
        if max(records.count, count) >= Self.blockSize { try finishBlock(to: output) }
    }

    func finishBlock(to output: FileOutput) throws {
        guard records.count <= AvroCodec.blockBytesMax else {
            throw SparkError(
                .runtime,
                "a row exceeds the limit of \(AvroCodec.blockBytesMax >> 20) MiB for an Avro "
                    + "block; divide it into several rows")
        }

        try blocks.block(records, count: count).withUnsafeBytes(output)
        records.removeAll(keepingCapacity: true)
        count = 0
    }
}
