internal import MillraceSchemas
internal import MillraceStreams
package import SQLValues

/// The Avro schema that Spark derives from a type.
package struct SparkAvroSchema {
    /// Counts the records and fixed types. Their names do not affect the bytes.
    private var nameCount = 0

    /// - Parameter isNullable: Gets a path of indices into `SQLType.children`.
    package static func text(
        of type: SQLType, isNullable: ([Int]) -> Bool
    ) throws(ScriptError) -> String {
        var schema = SparkAvroSchema()
        return try schema.text(of: type, at: [], isNullable)
    }

    private mutating func text(
        of type: SQLType, at path: [Int], _ isNullable: ([Int]) -> Bool
    ) throws(ScriptError) -> String {
        var parts: [String] = []
        for (index, child) in type.children.enumerated() {
            parts.append(try text(of: child, at: path + [index], isNullable))
        }
        let own = try text(of: type, parts: parts)
        return type != .null && isNullable(path) ? #"[\#(own),"null"]"# : own
    }

    private mutating func text(of type: SQLType, parts: [String]) throws(ScriptError) -> String {
        func logical(_ base: String, _ name: String) -> String {
            #"{"type":"\#(base)","logicalType":"\#(name)"}"#
        }
        nameCount += 1
        switch type {
        case .null: return #""null""#
        case .boolean: return #""boolean""#
        case .tinyint, .smallint, .int, .yearMonthInterval: return #""int""#
        case .bigint, .dayTimeInterval: return #""long""#
        case .float: return #""float""#
        case .double: return #""double""#
        case .string: return #""string""#
        case .bytes, .calendarInterval: return #""bytes""#
        case .date: return logical("int", "date")
        case .time: return logical("long", "time-micros")
        case .timestamp: return logical("long", "local-timestamp-micros")
        case .timestampLTZ: return logical("long", "timestamp-micros")
        case .decimal(let precision, let scale):
            // The highest value needs these bits, and one for its sign.
            let size = (128 - (Decimals.power(precision) - 1).leadingZeroBitCount) / 8 + 1
            return #"{"type":"fixed","name":"fixed\#(nameCount)","size":\#(size),"#
                + #""logicalType":"decimal","precision":\#(precision),"scale":\#(scale)}"#
        case .array: return #"{"type":"array","items":\#(parts[0])}"#
        case .map: return #"{"type":"map","values":\#(parts[1])}"#
        case .row(let fields):
            if let name = fields.map(\.name).first(where: { !Self.isName($0) }) {
                throw ScriptError(
                    "[INVALID_PARAMETER_VALUE] to_avro: '\(name)' is not a valid name for an Avro "
                        + "field; use ASCII letters, digits and '_'")
            }
            let items = zip(fields, parts).map { #"{"name":"\#($0.name)","type":\#($1)}"# }
            return #"{"type":"record","name":"record\#(nameCount)","#
                + #""fields":[\#(items.joined(separator: ","))]}"#
        }
    }

    private static func isName(_ text: String) -> Bool {
        text.first?.isNumber == false
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }
    }
}

/// Turns dates, timestamps and intervals into the numbers that Spark writes for an Avro `int` or
/// `long`. A timestamp in a `long` without a logical type has milliseconds.
struct AvroTimes {
    /// The type of the converted value.
    private(set) var type: SQLType
    private var dividesByThousand = false
    /// Empty unless the value of a part changes.
    private var parts: [AvroTimes] = []
    private let content = ValueWriter()

    /// - Parameter index: Into the schema's nodes; nil if there is none for the value.
    init(_ type: SQLType, as index: Int?, in schema: WireSchema) {
        self.type = type
        guard !schema.isProtobuf, var node = index.map({ schema.nodes[$0] }) else { return }
        if node.kind == .union {
            let branches = node.children.map { schema.nodes[$0] }.filter { $0.kind != .null }
            guard branches.count == 1 else { return }
            node = branches[0]
        }
        switch (type, node.kind) {
        case (.date, .int), (.yearMonthInterval, .int): self.type = .int
        case (.dayTimeInterval, .long): self.type = .bigint
        case (.timestamp, .long), (.timestampLTZ, .long):
            let isTimestamp = [.timestamp, .localTimestamp].contains(node.scalar.logical)
            let digits = node.scalar.logical == .none ? 3 : isTimestamp ? node.scalar.scale : 0
            guard digits == 3 || digits == 6 else { return }
            (self.type, dividesByThousand) = (.bigint, digits == 3)
        case (.row(let fields), .record):
            parts = fields.map { [stored = node.fields] field in
                let match =
                    stored.first { $0.name == field.name }
                    ?? stored.first { $0.name.lowercased() == field.name.lowercased() }
                return AvroTimes(field.type, as: match?.type, in: schema)
            }
            self.type = .row(zip(fields, parts).map { SQLField($0.name, $1.type) })
        case (.array(let element), .array):
            parts = [AvroTimes(element, as: node.children.last, in: schema)]
            self.type = .array(parts[0].type)
        case (.map(let key, let value), .map):
            parts = [
                AvroTimes(key, as: nil, in: schema),
                AvroTimes(value, as: node.children.last, in: schema),
            ]
            self.type = .map(key: key, value: parts[1].type)
        default: break
        }
        if !parts.contains(where: { $0.dividesByThousand || !$0.parts.isEmpty }) { parts = [] }
    }

    /// - Parameter value: In `ValueWriter`'s encoding.
    func append(_ value: Bytes, to out: ValueWriter) {
        var reader = ValueReader(value)
        if dividesByThousand, let micros = reader.integer() {
            return out.append(integer: Civil.floorDivide(micros, 1000))
        }
        guard !parts.isEmpty, let bytes = reader.bytes() else { return out.append(raw: value) }
        content.reset()
        for (index, part) in EncodedValues(bytes).enumerated() {
            parts[index % parts.count].append(part.bytes, to: content)
        }
        out.append(bytes: content.bytes)
    }
}
