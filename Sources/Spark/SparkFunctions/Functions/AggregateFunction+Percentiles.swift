internal import MillraceStreams
internal import SQLValues

// Spark's exact percentiles.
extension AggregateFunction {
    static let sparkPercentiles: [AggregateFunction] = [
        percentile("MEDIAN") { call throws(ScriptError) in
            try call.expect(1...1)
            return try signature(call, fraction: .literal(.real(0.5), .double))
        },
        percentile("PERCENTILE") { call throws(ScriptError) in
            try call.expect(2...3)
            var result = try signature(call, fraction: call.operands[1])
            guard call.operands.count == 3, call.constant(2) != .integer(1) else { return result }
            guard call.operands[2].type.isInteger else { throw call.mismatch(2, "an integer") }
            result.arguments = [weighted.call(result.arguments + [call.operands[2]], .bytes)]
            return result
        },
        percentile("PERCENTILE_CONT", withinGroup),
        percentile("PERCENTILE_DISC", interpolates: false, withinGroup),
    ]

    private static func percentile(
        _ name: String, interpolates: Bool = true,
        _ rule: @escaping @Sendable (FunctionCall) throws(ScriptError) -> Signature
    ) -> AggregateFunction {
        let method = Method.counted { call, type, arena in
            PercentileAccumulator(
                call, interpolates: interpolates, isWeighted: type == .bytes, arena: arena)
        }
        return AggregateFunction(
            name, dialects: [.spark], checking: rule, acceptsNull: false, isDistinct: false,
            empty: .null, method)
    }

    /// The binder has moved the ordered value before the fraction.
    private static func withinGroup(_ call: FunctionCall) throws(ScriptError) -> Signature {
        try call.expect(2...2)
        return try signature(call, fraction: call.operands[1])
    }

    private static func signature(
        _ call: FunctionCall, fraction: BoundExpression
    ) throws(ScriptError) -> Signature {
        let value = call.operands[0]
        let number =
            value.type.isInterval
            ? SparkFunctions.length(of: value) : try call.operand(0, as: .double)
        var result = try AggregateRules.percentile(call.sparkName, [number, fraction])
        if value.type.isInterval {
            let type = value.type.withAllIntervalFields
            result.type = result.type.isNested ? .array(type) : type
        }
        return result
    }

    /// Encodes a value and its frequency. NULL for a frequency of 0, so that the row is skipped.
    private static let weighted = Kernel("WITH FREQUENCY") { site in
        let encode = site.building { call, output in
            output.append(real: call.real(0))
            output.append(integer: call.integer(1))
        }
        return { call in
            guard call.integer(1) >= 0 else {
                throw DataError(
                    "[NEGATIVE_VALUES_IN_FREQUENCY_EXPRESSION] the frequency of percentile is "
                        + "\(call.integer(1)); filter out the negative values")
            }
            if call.integer(1) > 0 { try encode(call) }
        }
    }
}
