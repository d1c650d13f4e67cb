internal import MillraceBase

/// Computes the expressions that the parser needs, such as the argument of `IDENTIFIER`.
package protocol SparkEvaluator {
    /// The value of an expression without columns.
    func evaluate(_ expression: ExpressionSyntax) throws(ScriptError) -> SparkConstant
}

/// A value with its type.
package struct SparkConstant {
    let value: SQLValue
    let type: SQLType

    package init(_ value: SQLValue, _ type: SQLType) {
        self.value = value
        self.type = type
    }

    /// An operand of Spark SQL that has this value in every session.
    func literalText() throws(ScriptError) -> String {
        switch (value, type) {
        case (.null, .null): return "NULL"
        case (.null, _): return typed("NULL")
        case (.integer(let number), _): return try text(of: number)
        case (.real(let number), _): return typed("'\(number)'")
        case (.decimal(let digits), .decimal(_, let scale)): return "\(digits)E-\(scale)BD"
        case (.bytes(let bytes), .string): return Self.quoted(bytes)
        case (.bytes(let bytes), _): return "X'\(bytes.hexText)'"
        case (.list(let items), .array(let element)): return try call("array", items, [element])
        case (.list(let items), .map(let key, let element)):
            return try call("map", items, [key, element])
        case (.list(let items), .row(let fields)):
            let arguments: [SQLValue] = zip(fields, items).flatMap {
                [SQLValue.string($0.name), $1]
            }
            let types: [SQLType] = fields.flatMap { [SQLType.string, $0.type] }
            return try call("named_struct", arguments, types)
        default: throw refusal
        }
    }

    private func text(of number: Int64) throws(ScriptError) -> String {
        let duration = "INTERVAL \(number) MICROSECONDS"
        switch type {
        case .boolean: return "\(number != 0)"
        case .tinyint: return "\(number)Y"
        case .smallint: return "\(number)S"
        case .int: return "\(number)"
        case .bigint: return "\(number)L"
        case .date: return "date_from_unix_date(\(number))"
        case .timestampLTZ: return "timestamp_micros(\(number))"
        case .timestamp: return "(TIMESTAMP_NTZ '1970-01-01 00:00:00' + \(duration))"
        case .dayTimeInterval: return typed(duration)
        case .yearMonthInterval: return typed("INTERVAL \(number) MONTHS")
        default: throw refusal
        }
    }

    /// - Parameter types: Those of the first arguments. They repeat.
    private func call(_ name: String, _ arguments: [SQLValue], _ types: [SQLType])
        throws(ScriptError) -> String
    {
        var texts: [String] = []
        for (index, argument) in arguments.enumerated() {
            texts.append(try SparkConstant(argument, types[index % types.count]).literalText())
        }
        return texts.isEmpty ? typed("\(name)()") : "\(name)(\(texts.joined(separator: ", ")))"
    }

    private func typed(_ text: String) -> String { "CAST(\(text) AS \(type.sparkName))" }

    /// A reference such as `${name}` would be replaced even inside a string.
    private static func quoted(_ bytes: [UInt8]) -> String {
        let backslash = UInt8(ascii: "\\")
        var text: [UInt8] = []
        for byte in bytes {
            let isReference = byte == UInt8(ascii: "{") && text.last == UInt8(ascii: "$")
            if isReference || byte == backslash || byte == UInt8(ascii: "'") {
                text.append(backslash)
            }
            text.append(byte)
        }
        return "'\(String(decoding: text, as: UTF8.self))'"
    }

    private var refusal: ScriptError {
        ScriptError(
            "[UNSUPPORTED_FEATURE] A parameter of the type \(type.sparkName) is not supported in "
                + "this statement; pass a string, and cast it.")
    }
}
