internal import MillraceStreams
internal import SQLValues

// Spark's functions for JSON and CSV text.
extension SparkFunctions {
    static let json: [ScalarFunction] = [
        .shared(.fromJSON, dialects: [.spark], .reading(.json)),
        .function("FROM_CSV", dialects: [.spark], .reading(.csv)) { $0.fromCSV() },
        .function("TO_JSON", dialects: [.spark], .writing(.json)) { site in
            let encoder = SparkJSONEncoder(
                site.operands[0].type, options: site.options, zone: site.frame.zone)
            return { try $0.set(copying: encoder.encode($0.text(0)), site.frame) }
        },
        .function("TO_CSV", dialects: [.spark], .writing(.csv)) { site in
            let encoder = SparkCSVEncoder(
                site.operands[0].type, options: site.options, zone: site.frame.zone)
            return { [frame = site.frame, out = site.frame.scratch] call in
                out.reset()
                try encoder.encode(call.text(0), to: out)
                if out.count > 0 { try call.set(copying: out.bytes, frame) }
            }
        },
        .spark("GET_JSON_OBJECT") { call throws(ScriptError) in
            Kernel.jsonAtPath.call(try call.converted([.string, .string]), .string)
        },
        .spark("JSON_ARRAY_LENGTH") { call throws(ScriptError) in
            Kernel.jsonElementCount.call(try call.converted([.string]), .int)
        },
        .function("JSON_OBJECT_KEYS", dialects: [.spark], .fixed([.string], .array(.string))) {
            $0.jsonKeys()
        },
        .function(
            "JSON_TUPLE", dialects: [.spark],
            TypingRule { call, kernel throws(ScriptError) in
                let types = [SQLType](repeating: .string, count: max(call.operands.count, 2))
                return kernel.call(try call.converted(types), .array(.string))
            }, traits: .acceptsNull
        ) { $0.jsonTuple() },
        .spark("SCHEMA_OF_JSON") { call throws(ScriptError) in
            .text(try call.schemaOfJSON())
        },
    ]
}

extension Kernel {
    /// The operands are the text and the options. The call's type is the schema.
    static let fromJSON = Kernel("FROM_JSON") { $0.fromJSON() }

    fileprivate static let jsonAtPath = Kernel("SPARK GET_JSON_OBJECT") { $0.jsonAtPath() }

    fileprivate static let jsonElementCount = Kernel("SPARK JSON_ARRAY_LENGTH") { _ in
        let scanner = LenientJSON(.query)
        return { call in
            guard let json = scanner.scan(call.text(0)), json.entries[0].kind == .array else {
                return
            }
            call.set(integer: Int64(json.count(of: 0)))
        }
    }
}

extension FunctionFactory {
    fileprivate var options: SparkFormatOptions { SparkFormatOptions(operands[1]) }

    fileprivate func fromJSON() -> RowFunction {
        let arena = Arena()
        let isStruct = ScalarType(type).kind == .row
        let columns = (isStruct ? type.children : [type]).map { Column($0, arena: arena) }
        let targets = columns.enumerated().map { FieldTarget(path: [$0], column: $1) }
        let decoder = SparkJSONDecoder(type, targets: targets, options: options, zone: frame.zone)
        return { [frame] call in
            arena.reset()
            guard try decoder.decode(call.text(0), into: 0) else { return }
            if isStruct {
                frame.scratch.reset().append(columns, at: 0)
                try call.set(copying: frame.scratch.bytes, frame)
            } else if !columns[0].nulls[0] {
                try call.set(copying: columns[0].strings[0], frame)
            }
        }
    }

    fileprivate func fromCSV() -> RowFunction {
        let decoder = SparkCSVDecoder(type.rowFields, options: options, zone: frame.zone)
        let general = building { call, output in try decoder.decode(call.text(0), to: output) }
        guard let codec = decoder.makeRowCodec() else { return general }

        return { [frame] call in
            guard codec.read(call.text(0), into: 0) else { return try general(call) }
            try call.set(copying: codec.reader.output, frame)
        }
    }

    fileprivate func jsonKeys() -> RowFunction {
        let scanner = LenientJSON(.query)
        return { [frame] call in
            guard let json = scanner.scan(call.text(0)), json.entries[0].kind == .object else {
                return
            }
            let out = frame.scratch.reset()
            for value in json.parts(of: 0) {
                out.append(bytes: scanner.validText(json.name(of: value, in: 0), in: json))
            }
            try call.set(copying: out.bytes, frame)
        }
    }
}

extension TypingRule {
    /// A text, a NULL of the schema's type, and optional options.
    fileprivate static func reading(_ format: SparkFormatOptions.Format) -> TypingRule {
        TypingRule { call, kernel throws(ScriptError) in
            try call.expect(2...3)
            let name = call.name.lowercased()
            let type = call.operands[1].type
            guard call.operands[0].type == .string || call.operands[0].type == .null else {
                throw ScriptError(
                    "[DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE] \(name) requires a string, not "
                        + "\(call.operands[0].type.sparkName); use cast(\"string\")")
            }
            try call.check(schema: type, format, isRead: true)
            let options = try SparkFormatOptions(call, at: 2, format)
            let fields = type.rowFields
            if let index = options.corruptRecordIndex(in: fields), fields[index].type != .string {
                throw ScriptError(
                    "[INVALID_CORRUPT_RECORD_TYPE] the field '\(fields[index].name)' receives "
                        + "malformed records; declare it as a string")
            }
            return kernel.call([try call.operand(0, as: .string), options.literal], type)
        }
    }

    fileprivate static func writing(_ format: SparkFormatOptions.Format) -> TypingRule {
        TypingRule { call, kernel throws(ScriptError) in
            try call.expect(1...2)
            try call.check(schema: call.operands[0].type, format, isRead: false)
            let options = try SparkFormatOptions(call, at: 1, format)
            return kernel.call([call.operands[0], options.literal], .string)
        }
    }
}

extension FunctionCall {
    fileprivate func check(
        schema: SQLType, _ format: SparkFormatOptions.Format, isRead: Bool
    ) throws(ScriptError) {
        let name = name.lowercased()
        guard format == .json ? schema.isNested : ScalarType(schema).kind == .row else {
            let requirement =
                format == .json
                ? "INVALID_JSON_SCHEMA] \(name) requires a struct, an array or a map"
                : "UNSUPPORTED_INPUT_TYPE] \(name) requires a struct"
            throw ScriptError("[DATATYPE_MISMATCH.\(requirement), not \(schema.sparkName)")
        }
        var pending = [schema]
        while let type = pending.popLast() {
            pending += type.children
            if case .map(let key, _) = type, format == .json, key != .string,
                isRead || key.storage == .bytes
            {
                throw ScriptError(
                    "[DATATYPE_MISMATCH.INVALID_JSON_MAP_KEY_TYPE] \(name) does not support "
                        + "\(type.sparkName); use string keys")
            }
            if isRead, type.isInterval || format == .csv && type.isNested && type != schema {
                throw ScriptError(
                    "[UNSUPPORTED_DATATYPE] \(name) cannot read \(type.sparkName); declare the "
                        + "field as a string and convert it")
            }
        }
    }

    fileprivate func schemaOfJSON() throws(ScriptError) -> String {
        try expect(1...2)
        let options = try SparkFormatOptions(self, at: 1, .json)
        let sample = Array(try constantText(0).utf8)
        if sample.allSatisfy({ $0 <= 0x20 }) { return "STRING" }
        guard let zone = try? SparkZones.rules(named: "UTC") else {
            throw ScriptError("the time zone UTC is missing; install the package tzdata")
        }
        let inference = SparkJSONSchema(
            options, zone: zone, isCaseSensitive: settings.isCaseSensitive)
        defer { withExtendedLifetime(inference) {} }
        let schema = sample.withUnsafeBufferPointer(inference.text)
        guard let schema else {
            throw ScriptError("the argument of schema_of_json is not valid JSON; fix the sample")
        }
        return schema
    }
}

extension SQLType {
    fileprivate var rowFields: [SQLField] { if case .row(let fields) = self { fields } else { [] } }
}
