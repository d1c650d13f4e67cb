package import SQLValues

/// An entry of the table of aggregate and analytic functions. Entries are compared by identity.
package final class AggregateFunction: Hashable, Sendable {
    /// The converted expressions for `AggregateCall.arguments`, the call's constants and its type.
    package typealias Signature = (
        arguments: [BoundExpression], constants: [SQLValue], type: SQLType
    )
    typealias Rule =
        @Sendable (_ name: String, [BoundExpression]) throws(ScriptError) -> Signature
    /// Creates the accumulator for a call whose first argument has this type.
    typealias Make = @Sendable (AggregateCall, SQLType, Arena) -> any Accumulator

    /// How the function is computed, and how it handles retractions.
    enum Method {
        /// The accumulator accepts retractions.
        case invertible(Make)
        /// With retractions, all values are stored, and the accumulator gets the extreme one.
        case extreme(isMaximum: Bool, Make)
        /// The result depends on the order. With retractions, the values are kept in a log.
        case ordered(HistoryAccumulator.Reading, Make)
        /// A row's position in its `OVER` partition.
        case numbering(RankSpec.Numbering)
        /// A value of an earlier row of the `OVER` partition.
        case lag
    }

    /// The name in scripts and in `EXPLAIN`. Jobs store it.
    package let name: String
    let dialects: Set<SQLDialect>
    /// Whether the accumulator also gets the rows whose argument is NULL.
    let acceptsNull: Bool
    let method: Method
    private let rule: Rule

    private init(
        _ name: String, dialects: Set<SQLDialect> = [.flink], _ rule: @escaping Rule,
        acceptsNull: Bool = false, _ method: Method
    ) {
        (self.name, self.dialects, self.rule) = (name, dialects, rule)
        (self.acceptsNull, self.method) = (acceptsNull, method)
    }

    /// The functions of a dialect, sorted by name.
    package static func all(in dialect: SQLDialect) -> [AggregateFunction] {
        index.entries(in: dialect).values.sorted { $0.name < $1.name }
    }

    /// - Parameter name: in upper case.
    package static func named(_ name: String, in dialect: SQLDialect) -> AggregateFunction? {
        index.entries(in: dialect)[name]
    }

    /// Whether the function is analytic, so that `GROUP BY` does not accept it.
    package var needsOver: Bool {
        switch method {
        case .invertible, .extreme, .ordered: false
        case .numbering, .lag: true
        }
    }

    /// Nil unless the function is ROW_NUMBER, RANK or DENSE_RANK.
    package var numbering: RankSpec.Numbering? {
        if case .numbering(let numbering) = method { numbering } else { nil }
    }

    /// Checks a call. `COUNT(*)` has no operands.
    package func resolve(_ operands: [BoundExpression]) throws(ScriptError) -> Signature {
        try rule(name, operands)
    }

    package static func == (left: AggregateFunction, right: AggregateFunction) -> Bool {
        left === right
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}

// The table. The binder also generates calls of the two entries that are constants.
extension AggregateFunction {
    private static let index = FunctionIndex(table) { ([$0.name], $0.dialects) }

    private static let table: [AggregateFunction] = [
        count,
        AggregateFunction("SUM", Rules.sum, summing(isAverage: false)),
        AggregateFunction("AVG", Rules.average, summing(isAverage: true)),
        AggregateFunction("STDDEV", Rules.average, moment(.deviation(isSample: true))),
        AggregateFunction("STDDEV_SAMP", Rules.average, moment(.deviation(isSample: true))),
        AggregateFunction("STDDEV_POP", Rules.average, moment(.deviation(isSample: false))),
        AggregateFunction("VARIANCE", Rules.average, moment(.variance(isSample: true))),
        AggregateFunction("VAR_SAMP", Rules.average, moment(.variance(isSample: true))),
        AggregateFunction("VAR_POP", Rules.average, moment(.variance(isSample: false))),
        AggregateFunction("MIN", Rules.ordered, .extreme(isMaximum: false, choosing(.minimum))),
        AggregateFunction("MAX", Rules.ordered, .extreme(isMaximum: true, choosing(.maximum))),
        AggregateFunction("FIRST_VALUE", Rules.value, .ordered(.first, choosing(.first))),
        AggregateFunction("LAST_VALUE", Rules.value, .ordered(.last, choosing(.last))),
        singleValue,
        AggregateFunction(
            "LISTAGG", Rules.list,
            .ordered(.all) { ListAccumulator(separator: $0.constants.first, arena: $2) }),
        AggregateFunction("ROW_NUMBER", Rules.position, .numbering(.rowNumber)),
        AggregateFunction("RANK", Rules.position, .numbering(.rank)),
        AggregateFunction("DENSE_RANK", Rules.position, .numbering(.denseRank)),
        AggregateFunction("LAG", Rules.lag, .lag),
    ]

    package static let count: AggregateFunction = AggregateFunction(
        "COUNT", Rules.count, .invertible { _, _, _ in CountAccumulator() })
    package static let singleValue: AggregateFunction = AggregateFunction(
        "SINGLE_VALUE", Rules.value, acceptsNull: true, .ordered(.all, choosing(.single)))

    private static func summing(isAverage: Bool) -> Method {
        .invertible { call, type, _ in
            if type.storage == .real {
                return MomentAccumulator(call.name, isAverage ? .average : .sum, type)
            }
            return ExactSumAccumulator(call.name, isAverage: isAverage, type)
        }
    }

    private static func moment(_ statistic: MomentAccumulator.Statistic) -> Method {
        .invertible { call, type, _ in MomentAccumulator(call.name, statistic, type) }
    }

    private static func choosing(_ rule: ChoiceAccumulator.Rule) -> Make {
        { _, type, arena in ChoiceAccumulator(rule, type, arena: arena) }
    }
}

/// The typing rules of the aggregate functions.
private enum Rules {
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

    private static func requireCount(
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
                "\(name) requires a number, but got \(value.type); convert it with CAST")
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
                "LISTAGG requires a STRING, but got \(value.type); use CAST(… AS STRING)")
        }
        guard operands.count == 2 else { return ([value], [.string(",")], .string) }
        guard operands[1].type == .string, let separator = operands[1].literalValue,
            separator != .null
        else { throw ScriptError("the separator of LISTAGG must be a string literal") }
        return ([value], [separator], .string)
    }

    static func lag(_ name: String, _ operands: [BoundExpression]) throws(ScriptError) -> Signature
    {
        try requireCount(1...3, of: operands, in: name)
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
