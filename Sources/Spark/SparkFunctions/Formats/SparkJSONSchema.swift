internal import MillraceStreams
internal import SQLValues

/// Infers a schema from a JSON value by the rules of `schema_of_json`.
struct SparkJSONSchema {
    /// A noncharacter that stands for an unpaired surrogate in a name, and is sorted like one.
    private static let surrogate: Unicode.Scalar = "\u{10FFFF}"

    let json: ScannedJSON
    let scanner: LenientJSON
    let primitivesAsString: Bool
    let isCaseSensitive: Bool

    /// The schema in Spark's DDL.
    var text: String {
        let type = type(of: 0)
        switch type {
        case .row: return Self.text(Self.finished(type) ?? .row([]))
        case .array(.row): return Self.text(Self.finished(type) ?? .array(.row([])))
        default: return Self.text(Self.finished(type) ?? .string)
        }
    }

    func type(of value: Int) -> SQLType {
        switch json.entries[value].kind {
        case .null: return .null
        case .string: return json.extent(value) == 0 ? .null : .string
        case .array:
            let types = json.parts(of: value).map(type)
            return .array(
                types.reduce(.null) { Self.merged($0, $1, isCaseSensitive: isCaseSensitive) })
        case .object:
            let fields = json.parts(of: value).map {
                let name = scanner.validText(
                    json.name(of: $0, in: value), in: json, substitute: Self.surrogate)
                return SQLField(String(decoding: name, as: UTF8.self), type(of: $0))
            }
            return .row(Self.sorted(fields))
        case _ where primitivesAsString: return .string
        case .yes, .no: return .boolean
        default:
            guard json.isInteger(value) else { return .double }
            let text = json.literal(value)
            if ValueText.parseInteger(text) != nil { return .bigint }
            let digits = text.count { $0 != UInt8(ascii: "-") }
            return digits <= 38 ? .decimal(precision: digits, scale: 0) : .double
        }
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
            return .decimal(precision: max(digits[0], digits[1]), scale: 0)
        default: return .string
        }
    }

    /// Replaces unknown types with STRING, and removes empty structs and fields without a name.
    static func finished(_ type: SQLType) -> SQLType? {
        switch type {
        case .null: return .string
        case .array(let element): return finished(element).map(SQLType.array)
        case .row(let fields):
            let kept = fields.filter { !$0.name.isEmpty }.compactMap { field in
                finished(field.type).map { SQLField(finished(name: field.name), $0) }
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
