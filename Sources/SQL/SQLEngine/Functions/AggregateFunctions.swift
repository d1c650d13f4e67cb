package import SQLValues

/// The signatures of the aggregate and analytic functions.
package enum AggregateFunctions {
    /// The converted expressions for `AggregateCall.arguments`, the call's constants and its type.
    package typealias Signature = (
        arguments: [BoundExpression], constants: [SQLValue], type: SQLType
    )

    /// The functions that `GROUP BY` and `OVER` accept.
    package static let names: Set<String> = [
        "COUNT", "SUM", "AVG", "MIN", "MAX", "STDDEV", "STDDEV_POP", "STDDEV_SAMP", "VARIANCE",
        "VAR_POP", "VAR_SAMP", "FIRST_VALUE", "LAST_VALUE", "LISTAGG", "SINGLE_VALUE",
    ]
    /// The functions that need `OVER`.
    package static let analyticNames: Set<String> = ["ROW_NUMBER", "RANK", "DENSE_RANK", "LAG"]

    /// Checks a call. `COUNT(*)` has no operands.
    package static func resolve(
        _ name: String, _ operands: [BoundExpression]
    ) throws(ScriptError) -> Signature {
        switch name {
        case "COUNT": return (operands, [], .bigint)
        case "ROW_NUMBER", "RANK", "DENSE_RANK":
            try requireCount(0...0, of: operands, in: name)
            return ([], [], .bigint)
        case "LAG": return try resolveLag(operands)
        case "LISTAGG": return try resolveList(operands)
        case "MIN", "MAX", "FIRST_VALUE", "LAST_VALUE", "SINGLE_VALUE":
            try requireCount(1...1, of: operands, in: name)
            let type = operands[0].type
            guard !type.isNested || name != "MIN" && name != "MAX" else {
                throw ScriptError(
                    "\(name) cannot compare values of type \(type); pass a field or an element")
            }
            return (operands, [], type)
        case _ where names.contains(name): return try resolveNumeric(name, operands)
        default:
            throw .unknown("function", name, among: names.union(analyticNames).sorted(), at: nil)
        }
    }

    private static func requireCount(
        _ counts: ClosedRange<Int>, of operands: [BoundExpression], in name: String
    ) throws(ScriptError) {
        guard !counts.contains(operands.count) else { return }
        let expected = (counts.count > 1 ? "\(counts.lowerBound) to " : "") + "\(counts.upperBound)"
        let noun = counts.upperBound == 1 ? "argument" : "arguments"
        throw ScriptError("\(name) takes \(expected) \(noun), but got \(operands.count)")
    }

    private static func resolveNumeric(
        _ name: String, _ operands: [BoundExpression]
    ) throws(ScriptError) -> Signature {
        try requireCount(1...1, of: operands, in: name)
        let value = operands[0].type == .null ? .literal(.null, .int) : operands[0]
        guard value.type.isNumeric else {
            throw ScriptError(
                "\(name) requires a number, but got \(value.type); convert it with CAST")
        }
        if case .decimal(_, let scale) = value.type {
            return ([value], [], .decimal(precision: 38, scale: max(scale, name == "SUM" ? 0 : 6)))
        }
        return ([value], [], name == "SUM" && value.type.isInteger ? .bigint : value.type)
    }

    private static func resolveList(_ operands: [BoundExpression]) throws(ScriptError) -> Signature
    {
        try requireCount(1...2, of: operands, in: "LISTAGG")
        let value = operands[0].type == .null ? .literal(.null, .string) : operands[0]
        guard value.type == .string else {
            throw ScriptError(
                "LISTAGG requires a STRING, but got \(value.type); use CAST(… AS STRING)")
        }
        guard operands.count == 2 else { return ([value], [.string(",")], .string) }
        guard operands[1].type == .string, let separator = operands[1].literalValue,
            separator != .null
        else { throw ScriptError("the separator of LISTAGG must be a string literal") }
        return ([value], [separator], .string)
    }

    private static func resolveLag(_ operands: [BoundExpression]) throws(ScriptError) -> Signature {
        try requireCount(1...3, of: operands, in: "LAG")
        let distance = operands.count > 1 ? operands[1] : .literal(.integer(1), .int)
        guard distance.type.isInteger, let offset = distance.literalValue?.integerValue, offset >= 0
        else { throw ScriptError("the offset of LAG must be an integer literal of 0 or more") }
        let value = operands[0]
        guard operands.count == 3 else { return ([value], [.integer(offset)], value.type) }
        guard let type = Functions.commonType(value.type, operands[2].type) else {
            throw ScriptError(
                "the default of LAG has type \(operands[2].type); CAST it to \(value.type)")
        }
        let arguments = [
            try Functions.cast(value, to: type), try Functions.cast(operands[2], to: type),
        ]
        return (arguments, [.integer(offset)], type)
    }
}
