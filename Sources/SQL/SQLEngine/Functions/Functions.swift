package import SQLValues

/// The signatures of the built-in scalar functions and operators.
///
/// Many functions resolve to expressions over others, so the engine implements fewer names than a
/// script can call.
package enum Functions {
    /// The names that a script can call.
    package static let names: [String] =
        (Array(signatures.keys) + Array(aliases.keys) + Array(timeFields.keys) + [
            "ABS", "CARDINALITY", "CEIL", "COALESCE", "CONCAT", "CONCAT_WS", "CURRENT_DATE",
            "DATE_FORMAT", "EXTRACT", "FLOOR", "FROM_UNIXTIME", "GREATEST", "IF", "IFNULL", "LEAST",
            "LOCALTIMESTAMP", "LTRIM", "NOW", "NULLIF", "ROUND", "RTRIM", "SIGN", "TIMESTAMPADD",
            "TIMESTAMPDIFF", "TO_DATE", "TO_TIMESTAMP", "TO_TIMESTAMP_LTZ", "UNIX_TIMESTAMP",
        ]).sorted()

    private static let aliases = [
        "MOD": "%", "CEILING": "CEIL", "POW": "POWER", "SUBSTR": "SUBSTRING",
        "CHARACTER_LENGTH": "CHAR_LENGTH", "CURRENT_TIMESTAMP": "NOW",
    ]

    /// The functions whose parameter types are fixed. The last `optional` may be left out.
    private static let signatures: [String: (parameters: [SQLType], optional: Int, type: SQLType)] =
        [
            "SQRT": ([.double], 0, .double), "EXP": ([.double], 0, .double),
            "LN": ([.double], 0, .double), "LOG10": ([.double], 0, .double),
            "POWER": ([.double, .double], 0, .double), "UPPER": ([.string], 0, .string),
            "LOWER": ([.string], 0, .string), "CHAR_LENGTH": ([.string], 0, .int),
            "SUBSTRING": ([.string, .bigint, .bigint], 1, .string),
            "LEFT": ([.string, .bigint], 0, .string), "RIGHT": ([.string, .bigint], 0, .string),
            "POSITION": ([.string, .string, .bigint], 1, .int),
            "REPLACE": ([.string, .string, .string], 0, .string),
            "TRIM": ([.string, .string, .string], 0, .string),
            "LPAD": ([.string, .bigint, .string], 0, .string),
            "RPAD": ([.string, .bigint, .string], 0, .string),
            "SPLIT": ([.string, .string], 0, .array(.string)),
            "SPLIT_INDEX": ([.string, .string, .bigint], 0, .string),
            "LIKE": ([.string, .string, .string], 1, .boolean),
            "REGEXP": ([.string, .string], 0, .boolean),
            "REGEXP_EXTRACT": ([.string, .string, .bigint], 1, .string),
            "REGEXP_REPLACE": ([.string, .string, .string], 0, .string),
            "JSON_VALUE": ([.string, .string], 0, .string),
        ]

    /// Checks a call or an operation (see `ExpressionSyntax.Kind.operation`), and converts its
    /// operands.
    /// - Parameter name: in upper case.
    package static func resolve(
        _ name: String, _ operands: [BoundExpression]
    ) throws(ScriptError) -> BoundExpression {
        let call = FunctionCall(name: aliases[name] ?? name, written: name, operands: operands)
        if let signature = signatures[call.name] {
            let converted = try call.converted(signature.parameters, optional: signature.optional)
            try checkPattern(call.name, converted)
            return .call(call.name, converted, signature.type)
        }
        if let result = try logic(call) { return result }
        if let result = try arithmetic(call) { return result }
        if let result = try time(call) { return result }
        if let result = try composite(call) { return result }
        throw .unknown(
            "function", name, among: names + AggregateFunctions.names.sorted(), at: nil)
    }

    /// Reports an invalid pattern or path if it is a literal.
    private static func checkPattern(
        _ name: String, _ operands: [BoundExpression]
    ) throws(ScriptError) {
        let last = operands.count == 3 ? operands[2].literalValue : nil
        var escape: [UInt8] = []
        if name == "LIKE", operands.count == 3, last != .null {
            guard let text = last?.stringValue, text.unicodeScalars.count == 1 else {
                throw ScriptError("ESCAPE requires a string literal with one character")
            }
            escape = Array(text.utf8)
        }
        guard operands.count > 1, case .bytes(let bytes) = operands[1].literalValue else { return }
        try bytes.withUnsafeBufferPointer { pattern throws(ScriptError) in
            if name == "LIKE" { _ = try LikePattern(pattern, escape: escape) }
            if name == "JSON_VALUE" { _ = try JSONPath(pattern) }
            guard name.hasPrefix("REGEXP") else { return }
            let expression = try RegularExpression(pattern)
            if let group = last?.integerValue, !expression.hasGroup(group) {
                throw ScriptError(
                    "the regular expression has no group \(group); group 0 is the whole match")
            }
        }
    }

    /// Concatenation, trimming and nested values.
    private static func composite(_ call: FunctionCall) throws(ScriptError) -> BoundExpression? {
        let operands = call.operands
        switch call.name {
        case "||", "CONCAT", "CONCAT_WS":
            try call.expect((call.name == "CONCAT_WS" ? 2 : 1)...SQLLimits.columns)
            let type: SQLType = call.name == "||" && operands[0].type == .bytes ? .bytes : .string
            let converted = try call.converted(operands.map { _ in type })
            return .call(call.name == "||" ? "CONCAT" : call.name, converted, type)
        case "LTRIM", "RTRIM":
            let converted = try call.converted([.string, .string], optional: 1)
            let side = BoundExpression.text(call.name == "LTRIM" ? "LEADING" : "TRAILING")
            let characters = converted.count == 2 ? converted[1] : .text(" ")
            return .call("TRIM", [side, characters, converted[0]], .string)
        case "ROW":
            try call.expect(1...SQLLimits.columns)
            let fields = operands.enumerated().map { SQLField("EXPR$\($0)", $1.type) }
            return .call("ROW", operands, .row(fields))
        case "ARRAY":
            let (elements, type) = try unify(operands, in: "ARRAY")
            let values = elements.compactMap(\.literalValue)
            if values.count == elements.count { return .literal(.list(values), .array(type)) }
            try call.expect(1...SQLLimits.columns)
            return .call("ARRAY", elements, .array(type))
        case "MAP":
            try call.expect(2...2 * SQLLimits.columns)
            guard operands.count.isMultiple(of: 2) else {
                throw ScriptError("MAP requires keys and values in turn, as in MAP['a', 1, 'b', 2]")
            }
            let starts = stride(from: 0, to: operands.count, by: 2)
            let (keys, key) = try unify(starts.map { operands[$0] }, in: "the keys of MAP")
            let (values, value) = try unify(starts.map { operands[$0 + 1] }, in: "MAP")
            return .call(
                "MAP", zip(keys, values).flatMap { [$0, $1] }, .map(key: key, value: value))
        case "CARDINALITY":
            try call.expect(1...1)
            switch operands[0].type {
            case .array, .map, .null: return .call(call.name, operands, .int)
            default: throw call.mismatch(0, "an ARRAY or a MAP")
            }
        case "ITEM": return try item(call)
        default: return nil
        }
    }

    private static func item(_ call: FunctionCall) throws(ScriptError) -> BoundExpression {
        try call.expect(2...2)
        let (container, index) = (call.operands[0], call.operands[1])
        switch container.type {
        case .array(let element):
            guard index.type.isInteger || index.type == .null else {
                throw ScriptError("an array index must be an integer, not \(index.type)")
            }
            if let position = index.literalValue?.integerValue, position < 1 {
                throw ScriptError("the array index \(position) is invalid; indices start at 1")
            }
            return .call("ITEM", [container, index], element)
        case .map(let key, let value):
            guard commonType(index.type, key) == key || index.type.isInteger && key.isInteger else {
                throw ScriptError("the map's keys are \(key), not \(index.type); add a CAST")
            }
            return .call("ITEM", [container, try cast(index, to: key, orNull: true)], value)
        case .row(let fields):
            guard let name = index.literalValue?.stringValue else {
                throw ScriptError("a ROW has no index; select a field with a dot and its name")
            }
            guard let field = fields.firstIndex(where: { $0.name == name }) else {
                throw .unknown("field", name, among: fields.map(\.name), at: nil)
            }
            return BoundExpression(.field(field), [container], type: fields[field].type)
        default: throw ScriptError("[…] requires an ARRAY or a MAP, not \(container.type)")
        }
    }
}

/// A call that is being checked.
struct FunctionCall {
    let name: String
    /// The name in the script, which may be an alias.
    let written: String
    let operands: [BoundExpression]

    func expect(_ counts: ClosedRange<Int>) throws(ScriptError) {
        guard !counts.contains(operands.count) else { return }
        let (least, most) = (counts.lowerBound, counts.upperBound)
        let wanted = least == most ? "\(least)" : "\(least) to \(most)"
        throw ScriptError(
            "\(written) takes \(wanted) argument\(most == 1 ? "" : "s"), not \(operands.count)")
    }

    func mismatch(_ index: Int, _ wanted: String) -> ScriptError {
        let subject = operands.count == 1 ? "the argument" : "argument \(index + 1)"
        return ScriptError(
            "\(subject) of \(written) must be \(wanted), not \(operands[index].type); convert it "
                + "with CAST")
    }

    /// The operands, converted to the types of the parameters.
    func converted(
        _ parameters: [SQLType], optional: Int = 0
    ) throws(ScriptError) -> [BoundExpression] {
        try expect(parameters.count - optional...parameters.count)
        return try operands.indices.map { index throws(ScriptError) in
            try operand(index, as: parameters[index])
        }
    }

    func operand(_ index: Int, as type: SQLType) throws(ScriptError) -> BoundExpression {
        guard Functions.commonType(operands[index].type, type) == type else {
            let wanted = type == .double ? "a number" : type == .bigint ? "an integer" : "\(type)"
            throw mismatch(index, wanted)
        }
        return try Functions.cast(operands[index], to: type)
    }
}

extension BoundExpression {
    static func call(_ name: String, _ operands: [Self], _ type: SQLType) -> Self {
        Self(.call(name), operands, type: type)
    }

    static func text(_ text: String) -> Self { .literal(.string(text), .string) }
}
