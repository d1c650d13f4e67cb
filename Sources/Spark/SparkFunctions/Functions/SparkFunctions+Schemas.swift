internal import MillraceSchemas
internal import MillraceStreams
package import SQLValues

// Spark's functions for Avro and Protobuf.
extension SparkFunctions {
    static let schemas = conversions + [schemaID]

    /// Takes a subject, a registry's address, and an Avro schema to register or else nothing.
    private static let schemaID = ScalarFunction.spark(
        "REGISTERED_SCHEMA_ID", of: [.string, .string, .string], gives: .int
    ) { _ in
        { call in
            let texts = (0..<3).map { String(decoding: call.text($0), as: UTF8.self) }
            do {
                let id = try RegisteredSchemas.at(texts[1]).id(of: texts[0], registering: texts[2])
                call.set(integer: Int64(id))
            } catch { throw DataError("\(error)") }
        }
    }

    private static let conversions: [ScalarFunction] = [
        "FROM_AVRO", "TO_AVRO", "FROM_PROTOBUF", "TO_PROTOBUF",
    ]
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
                    : try site.encoding(try SchemaArguments(name, operands, settings))
            } catch { return { _ in throw error } }
        }
    }
}

extension FunctionCall {
    /// The data, and the other arguments as literals.
    fileprivate func schemaOperands() throws(ScriptError) -> [BoundExpression] {
        try expect(name == "TO_AVRO" ? 1...3 : name == "FROM_AVRO" ? 2...3 : 2...4)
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
        let reading = SchemaReading(arguments, type: type)
        let isProtobuf = arguments.schema.isProtobuf
        let warn = warningOnce()
        // `SparkCalls` adds the record from which the program has cut a registry's prefix.
        let hasRecord = !isProtobuf && operands.count == 4

        return { [frame, type, name, column = reading.column] call in
            do {
                let hasUnreadBytes =
                    hasRecord
                    ? try reading.read(call.text(0), cutFrom: call.text(3))
                    : try reading.read(call.text(0))
                if hasUnreadBytes {
                    warn {
                        "a value of from_avro has more bytes than its schema reads, so its writer "
                            + "may have used another schema; for a registry, pass subject="
                    }
                }
            } catch let error as SchemaError {
                guard arguments.isPermissive else {
                    let fix =
                        arguments.registry == nil
                            && (hasRecord || SchemaReading.seemsFramed(call.text(0)))
                        ? "for the records of a schema registry, pass the whole value, with "
                            + "subject= and schemaRegistryAddress="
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

    fileprivate func encoding(_ arguments: SchemaArguments) throws(SchemaError) -> RowFunction {
        let prefix = try arguments.prefix()
        let encoder = SparkWireEncoder(operands[0].type, as: arguments.schema)
        let storage = operands[0].type.storage
        var bytes: [UInt8] = []
        return { [frame, name] call in
            call.append(0, storage, to: frame.scratch.reset())
            bytes.removeAll(keepingCapacity: true)
            bytes += prefix
            do { try encoder.append(frame.scratch.bytes, to: &bytes) } catch {
                throw DataError(
                    "the value does not fit the schema of \(name.lowercased()): \(error)")
            }
            try bytes.withUnsafeBufferPointer { try call.set(copying: $0, frame) }
        }
    }
}
