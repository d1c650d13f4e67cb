package import MillraceSchemas
internal import MillraceStreams
package import SQLValues

/// The Avro schema that Spark derives from a type.
package struct SparkAvroSchema {
    /// Counts the records and fixed types. Their names do not affect the bytes.
    private var nameCount = 0

    /// - Parameters:
    ///   - name: The full name of the record, in a file.
    ///   - isNullable: Gets a path of indices into `SQLType.children`.
    package static func text(
        of type: SQLType, named name: String? = nil, isNullable: ([Int]) -> Bool
    ) throws(ScriptError) -> String {
        var schema = SparkAvroSchema()
        return try schema.text(of: type, at: [], named: name, isNullable)
    }

    /// - Parameter name: In a file, the record's name followed by those of the enclosing fields.
    private mutating func text(
        of type: SQLType, at path: [Int], named name: String?, _ isNullable: ([Int]) -> Bool
    ) throws(ScriptError) -> String {
        var parts: [String] = []
        for (index, child) in type.children.enumerated() {
            var inner = name
            if case .row(let fields) = type { inner?.append(".\(fields[index].name)") }
            parts.append(try text(of: child, at: path + [index], named: inner, isNullable))
        }

        let own = try text(of: type, named: name, parts: parts)
        return type != .null && isNullable(path) ? #"[\#(own),"null"]"# : own
    }

    private mutating func text(
        of type: SQLType, named name: String?, parts: [String]
    ) throws(ScriptError) -> String {
        func logical(_ base: String, _ name: String) -> String {
            #"{"type":"\#(base)","logicalType":"\#(name)"}"#
        }
        func interval(_ base: String) -> String {
            guard name != nil else { return #""\#(base)""# }
            return #"{"type":"\#(base)","\#(Self.typeKey)":"\#(type.sparkName)"}"#
        }

        nameCount += 1
        switch type {
        case .null: return #""null""#
        case .boolean: return #""boolean""#
        case .tinyint, .smallint, .int: return #""int""#
        case .bigint: return #""long""#
        case .yearMonthInterval: return interval("int")
        case .dayTimeInterval: return interval("long")
        case .float: return #""float""#
        case .double: return #""double""#
        case .string: return #""string""#
        case .bytes, .calendarInterval: return #""bytes""#
        case .date: return logical("int", "date")
        case .time: return logical("long", "time-micros")
        case .timestamp: return logical("long", "local-timestamp-micros")
        case .timestampLTZ: return logical("long", "timestamp-micros")
        case .decimal(let precision, let scale):
            let digits = #""logicalType":"decimal","precision":\#(precision),"scale":\#(scale)"#

            // The highest value needs these bits, and one for its sign.
            let size = (128 - (Decimals.power(precision) - 1).leadingZeroBitCount) / 8 + 1
            let naming = Self.naming(name.map { "\($0).fixed" } ?? "fixed\(nameCount)")
            return #"{"type":"fixed",\#(naming),"size":\#(size),\#(digits)}"#
        case .array: return #"{"type":"array","items":\#(parts[0])}"#
        case .map: return #"{"type":"map","values":\#(parts[1])}"#
        case .row(let fields):
            for field in fields { try Self.check(name: field.name) }
            let items = zip(fields, parts).map { #"{"name":"\#($0.name)","type":\#($1)}"# }
            let naming = Self.naming(name ?? "record\(nameCount)")
            return #"{"type":"record",\#(naming),"fields":[\#(items.joined(separator: ","))]}"#
        }
    }

    /// The attribute with the name of a Spark type that Avro lacks.
    package static var typeKey: String { "spark.sql.catalyst.type" }

    private static func naming(_ fullName: String) -> String {
        guard let dot = fullName.lastIndex(of: ".") else { return #""name":"\#(fullName)""# }
        return #""name":"\#(fullName[dot...].dropFirst())","namespace":"\#(fullName[..<dot])""#
    }

    package static func check(name: String) throws(ScriptError) {
        let isValid = name.allSatisfy { $0.isLetter || $0.isASCII && $0.isNumber || $0 == "_" }
        if isValid, let first = name.first, first.isLetter || first == "_" { return }
        throw ScriptError(
            "[INVALID_PARAMETER_VALUE] '\(name)' is not a valid name in Avro; use letters, digits "
                + "and '_', and start with no digit")
    }
}

/// Encodes Spark's values as Avro or Protobuf.
package final class SparkWireEncoder {
    private let times: WireTimes
    private let column: Column
    private let json: JSONRowEncoder
    private let encoder: WireEncoder
    private let converted = ValueWriter()
    private let text = ValueWriter()

    package init(_ type: SQLType, as schema: WireSchema) {
        times = WireTimes(type, as: schema.root, in: schema)
        column = Column(times.type)
        json = JSONRowEncoder([SQLField("", times.type)])
        encoder = WireEncoder(schema)
    }

    /// - Parameter value: In `ValueWriter`'s encoding.
    package func append(
        _ value: UnsafeBufferPointer<UInt8>, to bytes: inout [UInt8]
    ) throws(SchemaError) {
        times.append(value, to: converted.reset())
        var reader = ValueReader(converted.bytes)
        reader.read(into: column, at: 0, borrows: true)

        json.appendValue(0, of: column, at: 0, to: text.reset())
        try encoder.encode(text.bytes, to: &bytes)
    }
}

/// Turns dates, timestamps and intervals into the numbers that Spark writes for an Avro `int` or
/// `long`. A timestamp in a `long` without a logical type has milliseconds. For Protobuf, they
/// become the seconds and nanoseconds of a message.
struct WireTimes {
    private enum Conversion { case milliseconds, durationMessage, timestampMessage }

    /// The type of the converted value.
    private(set) var type: SQLType
    private var conversion: Conversion?
    /// Empty unless the value of a part changes.
    private var parts: [WireTimes] = []
    private let content = ValueWriter()

    /// - Parameter index: Into the schema's nodes; nil if there is none for the value.
    init(_ type: SQLType, as index: Int?, in schema: WireSchema) {
        self.type = type
        guard var node = index.map({ schema.nodes[$0] }) else { return }
        if node.kind == .union {
            let branches = node.children.map { schema.nodes[$0] }.filter { $0.kind != .null }
            guard branches.count == 1 else { return }
            node = branches[0]
        }
        switch (type, node.kind) {
        case (.dayTimeInterval, .record), (.timestampLTZ, .record):
            guard schema.timeType(of: node)?.isTimestamp == type.isTimestamp else { return }
            self.type = .row([SQLField("seconds", .bigint), SQLField("nanos", .int)])
            conversion = type.isTimestamp ? .timestampMessage : .durationMessage
        case _ where schema.isProtobuf && !type.isNested: return
        case (.date, .int), (.yearMonthInterval, .int): self.type = .int
        case (.dayTimeInterval, .long): self.type = .bigint
        case (.timestamp, .long), (.timestampLTZ, .long):
            let isTimestamp = [.timestamp, .localTimestamp].contains(node.scalar.logical)
            let digits = node.scalar.logical == .none ? 3 : isTimestamp ? node.scalar.scale : 0
            guard digits == 3 || digits == 6 else { return }
            self.type = .bigint
            conversion = digits == 3 ? .milliseconds : nil
        case (.row(let fields), .record):
            let exact = NameIndex(node.fields.map(\.name))
            let folded = NameIndex(node.fields.map { $0.name.lowercased() })
            parts = fields.map { [stored = node.fields] field in
                let match = exact[field.name].first ?? folded[field.name.lowercased()].first
                return WireTimes(field.type, as: match.map { stored[$0].type }, in: schema)
            }
            self.type = .row(zip(fields, parts).map { SQLField($0.name, $1.type) })
        case (.array(let element), .array):
            parts = [WireTimes(element, as: node.children.last, in: schema)]
            self.type = .array(parts[0].type)
        case (.map(let key, let value), .map):
            parts = [
                WireTimes(key, as: nil, in: schema),
                WireTimes(value, as: node.children.last, in: schema),
            ]
            self.type = .map(key: key, value: parts[1].type)
        default: break
        }
        if !parts.contains(where: { $0.conversion != nil || !$0.parts.isEmpty }) { parts = [] }
    }

    /// - Parameter value: In `ValueWriter`'s encoding.
    func append(_ value: Bytes, to out: ValueWriter) {
        var reader = ValueReader(value)
        if let conversion, let micros = reader.integer() {
            guard conversion != .milliseconds else {
                return out.append(integer: Civil.floorDivide(micros, 1000))
            }

            // The nanoseconds of a duration have its sign. Those of a timestamp are not negative.
            let isDuration = conversion == .durationMessage
            let seconds = isDuration ? micros / 1_000_000 : Civil.floorDivide(micros, 1_000_000)
            content.reset()
            content.append(integer: seconds)
            content.append(integer: (micros &- seconds &* 1_000_000) * 1000)
            return out.append(bytes: content.bytes)
        }
        guard !parts.isEmpty, let bytes = reader.bytes() else { return out.append(raw: value) }
        content.reset()
        for (index, part) in EncodedValues(bytes).enumerated() {
            parts[index % parts.count].append(part.bytes, to: content)
        }
        out.append(bytes: content.bytes)
    }
}
