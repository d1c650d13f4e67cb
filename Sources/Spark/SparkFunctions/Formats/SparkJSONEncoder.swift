internal import MillraceStreams
internal import SQLValues

/// Writes structs, arrays and maps by the rules of `to_json`.
final class SparkJSONEncoder {
    private let root: ValueShape
    private let values: SparkValueFormatter
    private let (omitsNulls, isPretty, sortsKeys): (Bool, Bool, Bool)
    private let (out, scalar) = (ValueWriter(), ValueWriter())
    /// The number of open objects.
    private var depth = 0
    /// Writes compact JSON.
    private var codec: TextCodec?

    init(_ type: SQLType, options: SparkFormatOptions, zone: ZoneRules) {
        (root, values) = (ValueShape(SQLField("", type)), SparkValueFormatter(options, zone: zone))
        omitsNulls = options.flag("ignoreNullFields", default: true)
        (isPretty, sortsKeys) = (options.flag("pretty"), options.flag("sortKeys"))
        codec = .writer(of: root, as: .json, options: options, forms: values.forms) {
            [unowned self] value, shape in
            out.reset()
            try append(value, shape)
            return out.bytes
        }
    }

    /// - Returns: the text, which is valid until the next call.
    func encode(_ content: Bytes) throws -> Bytes {
        if let text = codec?.write(content) { return text }

        out.reset()
        depth = 0
        try append(nested: content, root)
        if !out.bytes.isWellFormedUTF8 {
            let text = String(decoding: out.bytes, as: UTF8.self)
            out.reset().append(text: text)
        }
        return out.bytes
    }

    private func append(_ value: EncodedValue, _ shape: ValueShape) throws {
        guard !value.isNull else { return out.append(text: "null") }
        var reader = ValueReader(value.bytes)
        switch shape.type.kind {
        case .row, .array, .map: try append(nested: reader.bytes() ?? .empty, shape)
        case .string: out.append(jsonString: reader.bytes() ?? .empty, asInSpark: true)
        case .bytes:
            out.append(ascii: "\"")
            out.append(base64: reader.bytes() ?? .empty)
            out.append(ascii: "\"")
        case .boolean, .integer, .decimal: try values.append(value, shape.type, to: out)
        case .float where reader.real()?.isFinite == true,
            .double where reader.real()?.isFinite == true:
            try values.append(value, shape.type, to: out)
        default:
            try values.append(value, shape.type, to: scalar.reset())
            out.append(jsonString: scalar.bytes, asInSpark: true)
        }
    }

    private func append(nested content: Bytes, _ shape: ValueShape) throws {
        guard shape.type.kind == .array else { return try append(object: content, shape) }
        out.append(ascii: "[")
        for (index, element) in EncodedValues(content).enumerated() {
            if index > 0 { out.append(ascii: ",") }
            if isPretty { out.append(ascii: " ") }
            try append(element, shape.parts[0])
        }
        if isPretty { out.append(ascii: " ") }
        out.append(ascii: "]")
    }

    private func append(object content: Bytes, _ shape: ValueShape) throws {
        out.append(ascii: "{")
        depth += 1
        let start = out.count
        func append(_ name: Bytes, _ value: EncodedValue, _ part: ValueShape) throws {
            if out.count > start { out.append(ascii: ",") }
            if isPretty { startLine() }
            out.append(jsonString: name, asInSpark: true)
            if isPretty { out.append(text: " : ") } else { out.append(ascii: ":") }
            try self.append(value, part)
        }
        if sortsKeys {
            var members: [(name: [UInt8], value: EncodedValue, shape: ValueShape)] = []
            try forEachMember(content, shape) { members.append((Array($0), $1, $2)) }
            for member in members.sorted(by: { $0.name.lexicographicallyPrecedes($1.name) }) {
                try member.name.withUnsafeBufferPointer {
                    try append($0, member.value, member.shape)
                }
            }
        } else {
            try forEachMember(content, shape, append)
        }
        depth -= 1
        if isPretty, out.count > start { startLine() } else if isPretty { out.append(ascii: " ") }
        out.append(ascii: "}")
    }

    private func startLine() { out.append(text: "\n" + String(repeating: "  ", count: depth)) }

    private func forEachMember(
        _ content: Bytes, _ shape: ValueShape,
        _ body: (_ name: Bytes, EncodedValue, ValueShape) throws -> Void
    ) throws {
        var encoded = EncodedValues(content)
        guard shape.type.kind == .map else {
            for (part, value) in zip(shape.parts, encoded) where !omitsNulls || !value.isNull {
                try part.name.withUnsafeBufferPointer { try body($0, value, part) }
            }
            return
        }
        // Spark writes a date or a time that is a key as its internal number.
        let (keys, number) = (shape.parts[0].type, ScalarType(.bigint))
        let isNumber = ![.string, .boolean, .float, .double, .decimal].contains(keys.kind)
        while let key = encoded.next(), let value = encoded.next() {
            try values.append(key, isNumber ? number : keys, to: scalar.reset())
            try body(scalar.bytes, value, shape.parts[1])
        }
    }
}

/// A field's name and type, with those of its parts.
struct ValueShape {
    let name: [UInt8]
    let type: ScalarType
    let parts: [ValueShape]

    init(_ field: SQLField) {
        (name, type) = (Array(field.name.utf8), ScalarType(field.type))
        if case .row(let fields) = field.type {
            parts = fields.map(ValueShape.init)
        } else {
            parts = field.type.children.map { ValueShape(SQLField("", $0)) }
        }
    }
}
