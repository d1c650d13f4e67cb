internal import MillraceStreams
internal import SQLValues

// Spark's internal aggregates, with which pyspark.pandas computes the results of pandas.
extension AggregateFunction {
    static let pandasTable: [AggregateFunction] = Array(
        [
            pandasMoments, pandasCovariance, pandasProduct, pandasMode, weightedMean, nullIndex,
        ].joined())

    private static let pandasMoments = SampleMoments.Statistic.allCases.flatMap {
        statistic -> [AggregateFunction] in
        let method = Method.ordered(.all) { call, _, _ in
            FoldAccumulator(SampleMoments(statistic: statistic, lostDegrees: call.lostDegrees))
        }
        return spark([statistic.rawValue], method) { call throws(ScriptError) in
            let operands = try call.converted([.double, .int], optional: 1)
            return ([operands[0]], try call.constants(from: 1), .double)
        }
    }

    private static let pandasCovariance = spark(
        ["PANDAS_COVAR"],
        .ordered(.all) { call, _, _ in
            FoldAccumulator(CoMoments(statistic: .sample, lostDegrees: call.lostDegrees))
        }
    ) { call throws(ScriptError) in
        let numbers = try call.converted([.double, .double, .int]).prefix(2)
        let both = AggregateFunction.pair.call(Array(numbers), .array(.double))
        return ([both], try call.constants(from: 2), .double)
    }

    private static let pandasProduct = spark(
        ["PANDAS_PRODUCT"],
        .ordered(.all) { call, type, _ in
            FoldAccumulator(TypedProduct(isInteger: type.isInteger, skipsNull: call.skipsNull))
        }, acceptsNull: true
    ) { call throws(ScriptError) in
        let type: SQLType = call.operands.first?.type.isInteger == true ? .bigint : .double
        return ([try call.converted([type, .boolean])[0]], try call.constants(from: 1), type)
    }

    /// Each value is in an array of its own, so that NULL can be counted.
    private static let pandasMode = spark(
        ["PANDAS_MODE"],
        .counted { call, type, arena in
            CountedChoiceAccumulator(call, type, joinsModes: true, arena: arena)
        }, empty: .list([])
    ) { call throws(ScriptError) in
        try call.expect(2...2)
        var value = try call.resolve("ARRAY", [call.operands[0]])
        if try call.constants(from: 1) == [.boolean(true)] {
            value = value.guarded(by: try call.resolve("ISNOTNULL", [call.operands[0]]))
        }
        return ([value], [], value.type)
    }

    private static let weightedMean = spark(
        ["EWM"],
        .ordered(.all) { call, _, _ in
            let alpha = Fractions(call).values.first ?? 1
            return FoldAccumulator(DecayingMean(decay: 1 - alpha, skipsNull: call.skipsNull))
        }, acceptsNull: true
    ) { call throws(ScriptError) in
        let operands = try call.converted([.double, .double, .boolean])
        return ([operands[0]], try call.constants(from: 1), .double)
    }

    private static let nullIndex = spark(
        ["NULL_INDEX"], .ordered(.all) { _, _, _ in FoldAccumulator(TrailingNulls()) },
        acceptsNull: true, empty: .integer(0)
    ) { call throws(ScriptError) in
        try call.expect(1...1)
        return (call.operands, [], .int)
    }
}

extension FunctionCall {
    fileprivate func constants(from first: Int) throws(ScriptError) -> [SQLValue] {
        try operands.indices.dropFirst(first).map { index throws(ScriptError) in
            guard let value = constant(index) else { throw mismatch(index, "a constant") }
            return value
        }
    }
}

extension AggregateCall {
    /// The argument `ddof` of pandas.
    fileprivate var lostDegrees: Double { Double(constants.first?.integerValue ?? 1) }
    fileprivate var skipsNull: Bool { constants.last == .boolean(true) }
}

/// The variance, the deviation, and the skewness and kurtosis with their corrections for bias.
private struct SampleMoments: Fold {
    /// The names of the functions.
    enum Statistic: String, CaseIterable {
        case variance = "PANDAS_VAR", deviation = "PANDAS_STDDEV"
        case skewness = "PANDAS_SKEW", kurtosis = "PANDAS_KURT"
    }

    typealias State = CentralMoments.State

    /// pandas takes a smaller term for a rounding error.
    private static let negligible = 1e-14

    let statistic: Statistic
    let lostDegrees: Double
    let moments = CentralMoments(isKurtosis: true)

    func state(of values: Column, at row: Int) -> State { moments.state(of: values, at: row) }
    func merged(_ left: State, _ right: State) -> State { moments.merged(left, right) }

    func result(_ state: State?) -> SQLValue {
        guard let state else { return .null }
        let count: Double = state.count

        switch statistic {
        case .variance, .deviation:
            guard count != lostDegrees else { return .null }
            let variance = state.second / (count - lostDegrees)
            return .real(statistic == .variance ? variance : variance.squareRoot())
        case .skewness:
            guard count >= 3 else { return .null }
            if min(state.second, abs(state.third)) < Self.negligible { return .real(0) }

            let factor: Double = count * (count - 1).squareRoot() / (count - 2)
            return .real(factor * state.third / (state.second * state.second.squareRoot()))
        case .kurtosis:
            guard count >= 4 else { return .null }
            let degrees: Double = (count - 2) * (count - 3)
            let square: Double = state.second * state.second
            if degrees * square < Self.negligible { return .real(0) }

            let excess: Double = count * state.fourth / square - 3
            let corrected: Double = (count + 1) * excess + 6
            return .real(corrected * (count - 1) / degrees)
        }
    }
}

/// A product that keeps integers exact. They wrap around, as in pandas.
private struct TypedProduct: Fold {
    /// Only the product of the argument's type changes.
    struct State: BitwiseCopyable {
        var integer: Int64 = 1
        var real = 1.0
        var nulls: Int64 = 0
    }

    let isInteger: Bool
    let skipsNull: Bool

    func state(of values: Column, at row: Int) -> State {
        if values.nulls[row] { return State(nulls: 1) }
        return isInteger ? State(integer: values.integers[row]) : State(real: values.reals[row])
    }

    func merged(_ left: State, _ right: State) -> State {
        State(
            integer: left.integer &* right.integer, real: left.real * right.real,
            nulls: left.nulls | right.nulls)
    }

    func result(_ state: State?) -> SQLValue {
        let state = state ?? State()
        guard skipsNull || state.nulls == 0 else { return .null }
        return isInteger ? .integer(state.integer) : .real(state.real)
    }
}

/// The exponentially weighted mean.
private struct DecayingMean: Fold {
    /// Consecutive rows.
    struct State: BitwiseCopyable {
        var hasValue: Int64 = 0
        var mean = 0.0
        var weight = 0.0
        /// The factor by which these rows reduce the weights of earlier ones.
        var decay: Double
    }

    let decay: Double
    let skipsNull: Bool

    func state(of values: Column, at row: Int) -> State {
        if values.nulls[row] || values.reals[row].isNaN {
            return State(decay: skipsNull ? 1 : decay)
        }
        return State(hasValue: 1, mean: values.reals[row], weight: 1, decay: decay)
    }

    func merged(_ left: State, _ right: State) -> State {
        var sum = left
        let earlier = left.weight * right.decay
        sum.weight = earlier + right.weight
        sum.decay *= right.decay
        guard right.hasValue == 1 else { return sum }

        sum.hasValue = 1
        sum.mean = (left.mean * earlier + right.mean * right.weight) / sum.weight
        return sum
    }

    func result(_ state: State?) -> SQLValue {
        guard let state, state.hasValue == 1 else { return .null }
        return .real(state.mean)
    }
}

/// The number of NULLs since the last value.
private struct TrailingNulls: Fold {
    /// Consecutive rows.
    struct State: BitwiseCopyable {
        var hasValue: Int64 = 0
        var count: Int64 = 0
    }

    func state(of values: Column, at row: Int) -> State {
        values.nulls[row] ? State(count: 1) : State(hasValue: 1)
    }

    func merged(_ left: State, _ right: State) -> State {
        if right.hasValue == 1 { return right }
        return State(hasValue: left.hasValue, count: left.count + right.count)
    }

    func result(_ state: State?) -> SQLValue { .integer(state?.count ?? 0) }
}
