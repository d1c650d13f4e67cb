internal import MillraceSchemas
internal import MillraceStreams
package import SQLValues

// Spark's functions for Avro and Protobuf.
extension SparkFunctions {
    static let schemas: [ScalarFunction] = ["FROM_AVRO", "TO_AVRO", "FROM_PROTOBUF", "TO_PROTOBUF"]
        .map { name in
            let isRead = name.hasPrefix("FROM_")
            let rule = TypingRule { call, kernel throws(ScriptError) in
                let operands = try call.schemaOperands()
                do {
                    let arguments = try SchemaArguments(name, operands, call.settings)
                    return kernel.call(operands, isRead ? try arguments.resultType() : .bytes)
                } catch {
                    throw ScriptError("[INVALID_PARAMETER_VALUE] \(call.sparkName): \(error)")
                }
            }
            return .function(name, dialects: [.spark], rule) { site in
                do {
                    let operands = site.operands
                    let settings = site.frame.settings
                    return isRead
                        ? site.decoding(try SchemaArguments(name, operands, giving: site.type))
                        : site.encoding(try SchemaArguments(name, operands, settings))
                } catch { return { _ in throw error } }
            }
        }
}

extension FunctionCall {
    /// The data, and the other arguments as literals.
    fileprivate func schemaOperands() throws(ScriptError) -> [BoundExpression] {
        try expect(name == "TO_AVRO" ? 1...2 : name == "FROM_AVRO" ? 2...3 : 2...4)
        var result = [name.hasPrefix("FROM_") ? try converted(first: .bytes) : operands[0]]
        for index in 1..<operands.count {
            guard let value = constant(index) else {
                throw ScriptError(
                    "[NON_FOLDABLE_ARGUMENT] argument \(index + 1) of \(sparkName) must be "
                        + "a constant"
                )
            }
            result.append(.literal(value, operands[index].type))
        }
        guard name == "TO_AVRO", result.dropFirst().first?.literalValue?.stringValue == nil else {
            return result
        }
        // SparkPlans adds the schema, because it knows which values can be NULL.
        _ = try SparkAvroSchema.text(of: operands[0].type) { _ in true }
        return [operands[0]]
    }

    private func converted(first type: SQLType) throws(ScriptError) -> BoundExpression {
        guard operands[0].type == type || operands[0].type == .null else {
            throw ScriptError(
                "[DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE] \(sparkName) requires binary data, not "
                    + "\(operands[0].type.sparkName); pass the column without a cast")
        }
        return try operand(0, as: type)
    }
}

/// The schema and the options of one call.
private struct SchemaArguments {
    private static let avroOptions = ["mode", "avroSchema", "recursiveFieldMaxDepth", "sparkTypes"]
    private static let protobufOptions = [
        "mode", "recursive.fields.max.depth", "emit.default.values", "enums.as.ints",
        "upcast.unsigned.ints", "unwrap.primitive.wrapper.types", "sparkTypes",
    ]

    let schema: WireSchema
    /// The schema that determines the result's type.
    private let reader: WireSchema
    private let options: [String: String]
    private let hasSparkTypes: Bool
    /// Whether a message of the descriptor set has a `required` field.
    private(set) var hasRequiredFields = false

    var isPermissive: Bool { options["mode"]?.uppercased() == "PERMISSIVE" }

    init(
        _ name: String, _ operands: [BoundExpression], _ settings: QuerySettings
    ) throws(SchemaError) {
        try self.init(name, operands, sparkTypes: settings[.sparkTypes] == "true")
    }

    /// The arguments of a call that has its type already. The settings may have changed since.
    init(_ name: String, _ operands: [BoundExpression], giving type: SQLType) throws(SchemaError) {
        let inSpark = try SchemaArguments(name, operands, sparkTypes: true)
        self = try inSpark.resultType() == type ? inSpark : Self(name, operands, sparkTypes: false)
    }

    /// - Parameter sparkTypes: The default of that option.
    private init(
        _ name: String, _ operands: [BoundExpression], sparkTypes: Bool
    ) throws(SchemaError) {
        let (isAvro, hasSchema) = (name.hasSuffix("AVRO"), operands.count > 1)
        let text =
            (hasSchema
                ? operands[1].literalValue?.stringValue
                : try? SparkAvroSchema.text(of: operands[0].type) { _ in true }) ?? ""
        let options = hasSchema ? SparkFormatOptions(operands[operands.count - 1]).values : [:]
        let known = isAvro ? Self.avroOptions : Self.protobufOptions
        for key in options.keys.sorted() where !known.contains(where: { $0.lowercased() == key }) {
            throw SchemaError(
                "the option '\(key)' is not supported; the options are "
                    + known.joined(separator: ", ")
            )
        }
        guard ["PERMISSIVE", "FAILFAST", nil].contains(options["mode"]?.uppercased()) else {
            throw SchemaError("the option mode must be PERMISSIVE or FAILFAST")
        }
        guard let followsSpark = Bool(options["sparktypes"]?.lowercased() ?? "\(sparkTypes)") else {
            throw SchemaError("the option sparkTypes must be true or false")
        }

        hasSparkTypes = followsSpark
        self.options = options
        guard !isAvro else {
            reader = try WireSchema(avro: options["avroschema"] ?? text)
            schema = try WireSchema(avro: text).extended(by: [reader])
            return
        }
        guard operands.count > 2, operands[2].type == .bytes,
            case .bytes(let set) = operands[2].literalValue
        else {
            throw SchemaError(
                "Java classes are not available; pass descFilePath or binaryDescriptorSet")
        }
        func isSet(_ option: String) -> Bool { options[option]?.lowercased() == "true" }
        var style = ProtoStyle()
        style.keepsFixedUnsigned = !followsSpark
        style.emitsDefaults = isSet("emit.default.values") || name == "TO_PROTOBUF"
        (style.namesEnums, style.keepsUnsigned) = (
            !isSet("enums.as.ints"), isSet("upcast.unsigned.ints")
        )
        (style.unwrapsWrappers, style.convertsCommonTypes) = (
            isSet("unwrap.primitive.wrapper.types"), false
        )
        let files = try ProtoFile.files(inSet: set)
        schema = try WireSchema(message: text, in: files, style: style)
        reader = schema
        var messages = files.flatMap(\.messages)
        while let message = messages.popLast() {
            if message.fields.contains(where: \.isRequired) { hasRequiredFields = true }
            messages += message.messages
        }
    }

    func resultType() throws(SchemaError) -> SQLType {
        let column = try resultColumn()
        return hasSparkTypes
            ? reader.sparkType(of: column) : WireSchema.defaultType(for: SQLType(column))
    }

    func resultColumn() throws(SchemaError) -> RowSchema.Column {
        let option = schema.isProtobuf ? "recursive.fields.max.depth" : "recursiveFieldMaxDepth"
        let depth = options[option.lowercased()].flatMap { Int($0) } ?? -1
        let recursion: WireSchema.Recursion =
            depth > 0 ? .cut(after: depth) : .refused(fix: "set the option \(option)")
        return try reader.column(recursion: recursion, numbersBranches: true)
    }
}

extension Functions {
    /// Which parts of the result of `from_avro` or `from_protobuf` may be NULL; nil if not known.
    package static func parts(ofDecoded call: BoundExpression) -> [Nullability]? {
        guard let name = call.callName,
            let arguments = try? SchemaArguments(name, call.operands, giving: call.type)
        else { return nil }
        func protobufParts(_ type: SQLType) -> [Nullability] {
            let isRow = if case .row = type { true } else { false }
            return type.children.map { Nullability(isRow, children: protobufParts($0)) }
        }
        func parts(_ column: RowSchema.Column, _ type: SQLType) -> [Nullability] {
            // The column of a map has no child for its keys.
            let types = type.children.suffix(column.children.count)
            return Array(repeating: Nullability(false), count: types.startIndex)
                + zip(column.children, types).map {
                    Nullability($0.isOptional, children: parts($0, $1))
                }
        }

        if arguments.schema.isProtobuf {
            return arguments.hasRequiredFields ? nil : protobufParts(call.type)
        }
        return arguments.isPermissive ? [] : try? parts(arguments.resultColumn(), call.type)
    }
}

extension FunctionFactory {
    fileprivate func decoding(_ arguments: SchemaArguments) -> RowFunction {
        let (column, decoder, isProtobuf) = (
            Column(type), WireDecoder(arguments.schema), arguments.schema.isProtobuf
        )
        let reader = DatumReader(
            decoder, type: type, targets: [FieldTarget(path: [], column: column)], dialect: .spark)
        return { [frame, type, name] call in
            // Spark ignores trailing bytes, and so reads a registry's prefix as wrong values.
            let seemsFramed = call.text(0).count > 5 && call.text(0).starts(with: [0, 0])
            column.arena.reset()
            do {
                try reader.read(
                    try decoder.decode(call.text(0), allowsTrailingBytes: !seemsFramed), into: 0)
            } catch {
                guard arguments.isPermissive else {
                    let fix =
                        seemsFramed
                        ? "remove a schema registry's prefix with "
                            + "substring(value, \(isProtobuf ? 7 : 6))"
                        : "to get null instead, set the option mode to PERMISSIVE"
                    throw DataError("[MALFORMED_\(name.dropFirst(5))_MESSAGE] \(error); \(fix)")
                }
                guard !isProtobuf, case .row(let fields) = type else { return }
                column[0] = .list(fields.map { _ in .null })
            }
            guard !column.nulls[0] else { return }
            switch column.storage {
            case .integer: call.set(integer: column.integers[0])
            case .real: call.set(real: column.reals[0])
            case .decimal: call.set(decimal: column.decimals[0])
            case .bytes: try call.set(copying: column.strings[0], frame)
            }
        }
    }

    fileprivate func encoding(_ arguments: SchemaArguments) -> RowFunction {
        let encoder = SparkWireEncoder(operands[0].type, as: arguments.schema)
        let storage = operands[0].type.storage
        var bytes: [UInt8] = []
        return { [frame, name] call in
            call.append(0, storage, to: frame.scratch.reset())
            bytes.removeAll(keepingCapacity: true)
            do { try encoder.append(frame.scratch.bytes, to: &bytes) } catch {
                throw DataError(
                    "the value does not fit the schema of \(name.lowercased()): \(error)")
            }
            try bytes.withUnsafeBufferPointer { try call.set(copying: $0, frame) }
        }
    }
}
