internal import MillraceStreams
internal import SQLValues

/// Infers a schema from a JSON value by the rules of `schema_of_json`.
struct SparkJSONSchema {
    /// A noncharacter that stands for an unpaired surrogate in a name, and is sorted like one.
    private static let surrogate: Unicode.Scalar = "\u{10FFFF}"

    let scanner: LenientJSON
    private let values: SparkValueParser
    private let isCaseSensitive: Bool
    private let primitivesAsString: Bool
    private let prefersDecimal: Bool
    private let infersTimestamps: Bool
    private let dropsNullFields: Bool

    init(_ options: SparkFormatOptions, zone: ZoneRules, isCaseSensitive: Bool) {
        scanner = LenientJSON(options.jsonSyntax)
        values = SparkValueParser(options, zone: zone)
        self.isCaseSensitive = isCaseSensitive
        primitivesAsString = options.flag("primitivesAsString")
        prefersDecimal = options.flag("prefersDecimal")
        infersTimestamps = options.flag("inferTimestamp")
        dropsNullFields = options.flag("dropFieldIfAllNull")
    }

    /// Whether a value that can be read as a type can still widen it.
    var dependsOnSpelling: Bool { prefersDecimal || infersTimestamps }

    /// The schema in Spark's DDL; nil if the sample is malformed.
    func text(of sample: Bytes) -> String? {
        guard let json = scanner.scan(sample) else { return nil }

        let type = type(of: 0, in: json)
        switch type {
        case .row: return Self.text(finished(type) ?? .row([]))
        case .array(.row): return Self.text(finished(type) ?? .array(.row([])))
        default: return Self.text(finished(type) ?? .string)
        }
    }

    func type(of value: Int, in json: ScannedJSON) -> SQLType {
        switch json.entries[value].kind {
        case .null: return .null
        case .string: return json.extent(value) == 0 ? .null : type(ofString: json.bytes(value))
        case .array:
            let types = json.parts(of: value).map { type(of: $0, in: json) }
            return .array(
                types.reduce(.null) { Self.merged($0, $1, isCaseSensitive: isCaseSensitive) })
        case .object:
            let fields = json.parts(of: value).map {
                let name = scanner.validText(
                    json.name(of: $0, in: value), in: json, substitute: Self.surrogate)
                return SQLField(String(decoding: name, as: UTF8.self), type(of: $0, in: json))
            }
            return .row(Self.sorted(fields))
        case _ where primitivesAsString: return .string
        case .yes, .no: return .boolean
        default:
            let text = json.literal(value)
            guard json.isInteger(value) else {
                return (prefersDecimal ? Self.decimalType(of: Array(text)) : nil) ?? .double
            }
            if ValueText.parseInteger(text) != nil { return .bigint }
            let digits = text.count { $0 != UInt8(ascii: "-") }
            return digits <= 38 ? .decimal(precision: digits, scale: 0) : .double
        }
    }

    private func type(ofString text: Bytes) -> SQLType {
        if prefersDecimal, let type = values.plain(decimal: text).flatMap(Self.decimalType) {
            return type
        }

        let instant = SQLType.timestampLTZ(precision: 6)
        return infersTimestamps && values.time(in: text, as: ScalarType(instant)) != nil
            ? instant : .string
    }

    /// The narrowest decimal for a number; nil for other text, and beyond 38 digits.
    private static func decimalType(of text: [UInt8]) -> SQLType? {
        let number = text.prefix { $0 | 0x20 != UInt8(ascii: "e") }
        let power = String(decoding: text.dropFirst(number.count + 1), as: UTF8.self)
        let unsigned = number.dropFirst(number.first.map("+-".utf8.contains) == true ? 1 : 0)
        let point = unsigned.firstIndex(of: UInt8(ascii: ".")) ?? unsigned.endIndex
        let fraction = unsigned[point...].dropFirst()
        let digits = unsigned[..<point] + fraction
        guard !digits.isEmpty, digits.allSatisfy({ $0 &- 0x30 <= 9 }),
            let exponent = number.count == text.count ? 0 : Int16(power)
        else { return nil }

        let scale = fraction.count - Int(exponent)
        let precision = max(digits.drop { $0 == 0x30 }.count - min(scale, 0), scale, 1)
        return precision <= 38 ? .decimal(precision: precision, scale: max(scale, 0)) : nil
    }

    private static func sorted(_ fields: [SQLField]) -> [SQLField] {
        fields.sorted { $0.name.utf16.lexicographicallyPrecedes($1.name.utf16) }
    }

    static func merged(_ left: SQLType, _ right: SQLType, isCaseSensitive: Bool) -> SQLType {
        func merged(_ left: SQLType, _ right: SQLType) -> SQLType {
            Self.merged(left, right, isCaseSensitive: isCaseSensitive)
        }
        switch (left, right) {
        case (.null, let type), (let type, .null): return type
        case _ where left == right: return left
        case (.array(let first), .array(let second)): return .array(merged(first, second))
        case (.row(let first), .row(let second)):
            if !isCaseSensitive,
                first.map({ $0.name.lowercased() }) == second.map({ $0.name.lowercased() })
            {
                return .row(zip(first, second).map { SQLField($0.name, merged($0.type, $1.type)) })
            }
            let types = Dictionary(
                (first + second).map { ($0.name, $0.type) }, uniquingKeysWith: merged)
            return .row(sorted(types.map { SQLField($0.key, $0.value) }))
        case _ where left.isNumeric && right.isNumeric:
            guard left != .double, right != .double else { return .double }
            let digits = [left, right].map { $0 == .bigint ? 20 : $0.digits?.whole ?? 0 }
            let scale = max(ScalarType(left).scale, ScalarType(right).scale)
            let precision = max(digits[0], digits[1]) + scale
            return precision <= 38 ? .decimal(precision: precision, scale: scale) : .double
        default: return .string
        }
    }

    /// Replaces or removes unknown types, and removes empty structs and fields without a name.
    func finished(_ type: SQLType) -> SQLType? {
        switch type {
        case .null: return dropsNullFields ? nil : .string
        case .array(let element): return finished(element).map(SQLType.array)
        case .row(let fields):
            let kept = fields.filter { !$0.name.isEmpty }.compactMap { field in
                finished(field.type).map { SQLField(Self.finished(name: field.name), $0) }
            }
            return kept.isEmpty ? nil : .row(kept)
        default: return type
        }
    }

    private static func finished(name: String) -> String {
        let scalars = name.unicodeScalars.map { (scalar: Unicode.Scalar) -> Unicode.Scalar in
            scalar == surrogate ? "?" : scalar
        }
        return String(String.UnicodeScalarView(scalars))
    }

    private static func text(_ type: SQLType) -> String {
        switch type {
        case .array(let element): return "ARRAY<\(text(element))>"
        case .row(let fields):
            let parts = fields.map { field in
                let isPlain =
                    field.name.allSatisfy {
                        $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_")
                    }
                    && field.name.first?.isNumber == false
                return "\(isPlain ? field.name : field.name.quotedName): \(text(field.type))"
            }
            return "STRUCT<\(parts.joined(separator: ", "))>"
        default: return type.sparkName.uppercased()
        }
    }
}
