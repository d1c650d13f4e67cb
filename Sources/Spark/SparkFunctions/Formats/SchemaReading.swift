internal import MillraceSchemas
internal import MillraceStreams
internal import SQLValues

/// Reads the values of one call of `from_avro` or `from_protobuf` into the first row of a column.
///
/// A `SchemaError` means a malformed value. A `DataError` means that its schema cannot be used.
final class SchemaReading {
    let column: Column
    private let arguments: SchemaArguments
    private let own: DatumReader
    private let framed = FramedReader()
    private var readers: [ObjectIdentifier: DatumReader] = [:]
    /// The schemas of cut records that no registry explains.
    private var unknownKeys: Set<SchemaKey> = []

    init(_ arguments: SchemaArguments, type: SQLType) {
        self.arguments = arguments
        column = Column(type)
        own = Self.reader(WireDecoder(arguments.schema), into: column)
        framed.style = arguments.style
        framed.versions = arguments.readerVersion.map { [$0] } ?? []
    }

    private static func reader(_ decoder: WireDecoder, into column: Column) -> DatumReader {
        DatumReader(
            decoder, type: column.type, targets: [FieldTarget(path: [], column: column)],
            dialect: .spark)
    }

    /// - Returns: whether the value has bytes that the schema does not read. Spark ignores them.
    func read(_ value: Bytes) throws -> Bool {
        column.arena.reset()
        if let registry = arguments.registry {
            try read(framed: value, in: registry)
            return false
        }

        guard !arguments.schema.isProtobuf, !Self.seemsFramed(value) else {
            try own.read(try own.decoder.decode(value), into: 0)
            return false
        }
        var rest = value
        try own.read(try own.decoder.decodeNext(&rest), into: 0)
        guard rest.isEmpty || !CutPrefixes.arePossible else {
            throw DataError(
                "a value has more bytes than the schema of from_avro reads, so it has another "
                    + "schema; for a schema registry, pass the whole value, with subject= and "
                    + "schemaRegistryAddress=")
        }
        return !rest.isEmpty
    }

    /// Whether a value starts like a registry's prefix, which would be read as wrong values.
    static func seemsFramed(_ value: Bytes) -> Bool {
        value.count > 5 && value.starts(with: [0, 0])
    }

    /// Reads an Avro value from which the program has cut the registry's prefix.
    /// - Returns: as `read(_:)`.
    func read(_ value: Bytes, cutFrom record: Bytes) throws -> Bool {
        guard let key = SchemaKey(record, header: nil) else { return try read(value) }

        column.arena.reset()
        if !unknownKeys.contains(key), let registry = try explainingRegistry(of: key) {
            try read(framed: record, in: registry)
            return false
        }

        unknownKeys.insert(key)
        var rest = value
        let data = try own.decoder.decodeNext(&rest)
        guard unknownKeys.count == 1, rest.isEmpty else {
            throw DataError(
                "a record of the schema \(key) differs from the schema of from_avro or earlier "
                    + "records; pass the whole value, with subject= and schemaRegistryAddress=")
        }
        try own.read(data, into: 0)
        return false
    }

    /// The registry of the command or job, unless the producer evidently uses another.
    private func explainingRegistry(of key: SchemaKey) throws(DataError) -> RegisteredSchemas? {
        guard let registry = arguments.defaultRegistry else { return nil }
        guard framed.schemas[key] == nil else { return registry }

        let writer = try Self.schema(key, in: registry)
        guard let writer, writer.language == .avro,
            writer.typeName(message: nil) == arguments.readerVersion?.typeName(message: nil)
        else { return nil }

        framed.schemas[key] = writer
        return registry
    }

    private static func schema(
        _ key: SchemaKey, in registry: RegisteredSchemas
    ) throws(DataError) -> RecordSchema? {
        do { return try registry.schema(key, attempts: RegisteredSchemas.attemptsOfLanes) } catch {
            throw DataError("cannot get the schema \(key) of a record: \(error)")
        }
    }

    private func read(framed record: Bytes, in registry: RegisteredSchemas) throws {
        if let key = SchemaKey(record, header: nil), framed.schemas[key] == nil {
            framed.schemas[key] = try Self.schema(key, in: registry)
        }

        let (decoder, payload) = try framed.open(record, header: nil)
        guard let decoder, decoder.schema.isProtobuf == arguments.schema.isProtobuf else {
            throw SchemaError("the record's schema has another format")
        }
        let reader = try readers[ObjectIdentifier(decoder)] ?? addReader(for: decoder)
        try reader.read(try decoder.decode(payload), into: 0)
    }

    private func addReader(for decoder: WireDecoder) throws(SchemaError) -> DatumReader {
        let names = [decoder.schema, arguments.schema].map { $0.nodes[$0.root].name }
        guard !arguments.schema.isProtobuf || names[0] == names[1] else {
            throw SchemaError("the record is a \(names[0]), not a \(names[1])")
        }

        let reader = Self.reader(decoder, into: column)
        readers[ObjectIdentifier(decoder)] = reader
        return reader
    }
}
