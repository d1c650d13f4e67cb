internal import SQLValues

/// The typing rules of the aggregate functions.
enum AggregateRules {
    typealias Signature = AggregateFunction.Signature

    static func count(_: String, _ operands: [BoundExpression]) throws(ScriptError) -> Signature {
        (operands, [], .bigint)
    }

    static func position(_ name: String, _ operands: [BoundExpression]) throws(ScriptError)
        -> Signature
    {
        try requireCount(0...0, of: operands, in: name)
        return ([], [], .bigint)
    }

    static func value(_ name: String, _ operands: [BoundExpression]) throws(ScriptError)
        -> Signature
    {
        try requireCount(1...1, of: operands, in: name)
        return (operands, [], operands[0].type)
    }

    static func ordered(_ name: String, _ operands: [BoundExpression]) throws(ScriptError)
        -> Signature
    {
        let result = try value(name, operands)
        guard result.type.isNested else { return result }
        throw ScriptError(
            "\(name) cannot compare values of type \(result.type); pass a field or an element")
    }

    static func sum(_ name: String, _ operands: [BoundExpression]) throws(ScriptError) -> Signature
    {
        let result = try number(name, operands, scaleMin: 0)
        return result.type.isInteger ? (result.arguments, [], .bigint) : result
    }

    static func average(_ name: String, _ operands: [BoundExpression]) throws(ScriptError)
        -> Signature
    {
        try number(name, operands, scaleMin: 6)
    }

    static func requireCount(
        _ counts: ClosedRange<Int>, of operands: [BoundExpression], in name: String
    ) throws(ScriptError) {
        guard !counts.contains(operands.count) else { return }
        let expected = (counts.count > 1 ? "\(counts.lowerBound) to " : "") + "\(counts.upperBound)"
        let noun = counts.upperBound == 1 ? "argument" : "arguments"
        throw ScriptError("\(name) takes \(expected) \(noun), but got \(operands.count)")
    }

    private static func number(
        _ name: String, _ operands: [BoundExpression], scaleMin: Int
    ) throws(ScriptError) -> Signature {
        try requireCount(1...1, of: operands, in: name)
        let value = operands[0].type == .null ? .literal(.null, .int) : operands[0]
        guard value.type.isNumeric else {
            throw ScriptError(
                "\(name) requires a number, but got \(value.type)"
                    + Functions.castAdvice(value.type, to: .double))
        }
        if case .decimal(_, let scale) = value.type {
            return ([value], [], .decimal(precision: 38, scale: max(scale, scaleMin)))
        }
        return ([value], [], value.type)
    }

    static func list(_ name: String, _ operands: [BoundExpression]) throws(ScriptError) -> Signature
    {
        try requireCount(1...2, of: operands, in: name)
        let value = operands[0].type == .null ? .literal(.null, .string) : operands[0]
        guard value.type == .string else {
            throw ScriptError(
                "\(name) requires a STRING, but got \(value.type); use CAST(… AS STRING)")
        }
        guard operands.count == 2 else { return ([value], [.string(",")], .string) }
        guard operands[1].type == .string, let separator = operands[1].literalValue,
            separator != .null
        else { throw ScriptError("the separator of \(name) must be a string literal") }
        return ([value], [separator], .string)
    }

    static func lag(_ name: String, _ operands: [BoundExpression]) throws(ScriptError) -> Signature
    {
        try requireCount(1...3, of: operands, in: name)
        let distance = operands.count > 1 ? operands[1] : .literal(.integer(1), .int)
        guard distance.type.isInteger, let offset = distance.literalValue?.integerValue,
            offset != .min
        else { throw ScriptError("the offset of \(name) must be an integer literal") }
        let value = operands[0]
        guard operands.count == 3 else { return ([value], [.integer(offset)], value.type) }
        guard let type = Functions.commonType(value.type, operands[2].type) else {
            throw ScriptError(
                "the default of \(name) has type \(operands[2].type), not \(value.type)"
                    + Functions.castAdvice(operands[2].type, to: value.type))
        }
        let arguments = [
            try Functions.cast(value, to: type), try Functions.cast(operands[2], to: type),
        ]
        return (arguments, [.integer(offset)], type)
    }
}
