internal import SQLValues

// The aggregate and window functions of the Spark dialect.
extension AggregateFunction {
    typealias SparkRule = @Sendable (FunctionCall) throws(ScriptError) -> Signature

    static let sparkTable: [AggregateFunction] = Array(
        [sums, choices, collections, windows, statistics, pairMeans, sparkPercentiles, pandasTable]
            .joined())

    /// The function that computes a call with these operands.
    package func variant(for operands: [BoundExpression]) -> AggregateFunction {
        guard dialects == [.spark], operands.first?.type.isNested == true else { return self }
        return Self.nestedExtremes.first { $0.name == name } ?? self
    }

    /// The position of Spark's optional argument `ignoreNulls`.
    package var ignoreNullsPosition: Int? {
        guard dialects == [.spark] else { return nil }
        switch method {
        case .ordered(.first, _), .ordered(.last, _): return 1
        case .positional(.nthValue): return 2
        case .lag, .positional(.lead): return 3
        default: return nil
        }
    }

    private static let nestedExtremes: [AggregateFunction] = ["MIN", "MAX"].flatMap { name in
        spark([name], .extremeBy(isMaximum: name == "MAX")) { call throws(ScriptError) in
            try call.expect(1...1)
            let value = call.operands[0]
            try call.requireOrder(value.type)
            return ([value, Functions.orderable(value)], [], value.type)
        }
    }

    static func spark(
        _ names: [String], _ method: Method, acceptsNull: Bool = false, isDistinct: Bool = false,
        empty: SQLValue = .null, _ rule: @escaping SparkRule
    ) -> [AggregateFunction] {
        names.map {
            AggregateFunction(
                $0, dialects: [.spark], checking: rule, acceptsNull: acceptsNull,
                isDistinct: isDistinct, empty: empty, method)
        }
    }

    /// Functions with the method and the rule of one of Flink's.
    /// - Parameter type: replaces the type of the result.
    private static func spark(
        _ names: [String], like original: String, type: SQLType? = nil, method: Method? = nil,
        operands convert: (@Sendable (FunctionCall) throws(ScriptError) -> [BoundExpression])? = nil
    ) -> [AggregateFunction] {
        guard let model = flinkTable.first(where: { $0.name == original }) else { return [] }
        return spark(
            names, method ?? model.method, isDistinct: model.isDistinct, empty: model.emptyResult
        ) { call throws(ScriptError) in
            let operands = try convert?(call) ?? call.operands
            let result = try model.rule(
                FunctionCall(
                    name: call.sparkName, written: call.sparkName, operands: operands,
                    settings: call.settings))
            return (result.arguments, result.constants, type ?? result.type)
        }
    }

    private static func converting(
        _ types: [SQLType], optional: Int = 0
    ) -> @Sendable (FunctionCall) throws(ScriptError) -> [BoundExpression] {
        return { call throws(ScriptError) in try call.converted(types, optional: optional) }
    }

    private static let sums: [AggregateFunction] = Array(
        [
            summing(["SUM"], isAverage: false, .byMode),
            summing(["TRY_SUM"], isAverage: false, .null),
            summing(["AVG", "MEAN"], isAverage: true, .byMode),
            summing(["TRY_AVG"], isAverage: true, .null),
            spark(["COUNT_IF"], like: "COUNT_IF", operands: converting([.boolean])),
            spark(["APPROX_COUNT_DISTINCT"], like: "APPROX_COUNT_DISTINCT", method: distinctCount),
        ].joined())

    private static let distinctCount: Method = {
        let make: Make = { HyperLogLogPlusAccumulator($0, $1, arena: $2) }
        return .pinned(
            .sparkDistinctCounts, .approximate(make, exact: .counted(make)),
            otherwise: distinctSketch)
    }()

    private static func summing(
        _ names: [String], isAverage: Bool, _ failure: Failure
    ) -> [AggregateFunction] {
        let method = moment(isAverage ? .average : .sum) { call, type, _ in
            let overflow = call.constants.first?.stringValue.flatMap(SumOverflow.init)
            return ExactSumAccumulator(
                call.name, isAverage: isAverage, type, overflow: overflow ?? .sparkError)
        }
        return spark(names, method) { call throws(ScriptError) in
            try call.expect(1...1)
            // Spark converts a timestamp to its seconds.
            let isNumber = !call.operands[0].type.isInterval && !call.operands[0].type.isInstant
            let value = isNumber ? try call.number(0) : call.operands[0]
            var type = value.type
            var overflow = SumOverflow.null
            if case .decimal(let precision, let scale) = type {
                type = .decimal(
                    precision: min(precision + (isAverage ? 4 : 10), 38),
                    scale: min(scale + (isAverage ? 4 : 0), 38))
            } else if type.isInteger, !isAverage {
                type = .bigint
                overflow = failure == .null ? .null : .wrap
            } else if !type.isInterval {
                return ([try call.cast(value, to: .double)], [], .double)
            } else if isAverage {
                type = type.withAllIntervalFields
            }
            let fails = failure.throwsError(in: call.settings)
            return ([value], fails ? [] : [.string(overflow.rawValue)], type)
        }
    }

    private static let choices: [AggregateFunction] = Array(
        [
            spark(["MIN"], like: "MIN"), spark(["MAX"], like: "MAX"),
            spark(["BOOL_AND", "EVERY"], like: "BOOL_AND", operands: converting([.boolean])),
            spark(["BOOL_OR", "SOME", "ANY"], like: "BOOL_OR", operands: converting([.boolean])),
            spark(["MIN_BY"], like: "MIN_BY", operands: valueAndOrder),
            spark(["MAX_BY"], like: "MAX_BY", operands: valueAndOrder),
            spark(
                ["FIRST", "FIRST_VALUE", "ANY_VALUE"], .ordered(.first, choosing(.first)),
                acceptsNull: true, oneValue),
            spark(
                ["LAST", "LAST_VALUE"], .ordered(.last, choosing(.last)), acceptsNull: true,
                oneValue),
        ].joined())

    private static func oneValue(_ call: FunctionCall) throws(ScriptError) -> Signature {
        try call.expect(1...1)
        return (call.operands, [], call.operands[0].type)
    }

    private static func valueAndOrder(_ call: FunctionCall) throws(ScriptError) -> [BoundExpression]
    {
        if call.operands.count == 3 {
            throw call.unsupported("with a count", "sort and slice the result of collect_list")
        }
        try call.expect(2...2)
        try call.requireOrder(call.operands[1].type)
        return [call.operands[0], Functions.orderable(call.operands[1])]
    }

    private static let collections: [AggregateFunction] = Array(
        [
            spark(["COLLECT_LIST", "ARRAY_AGG"], like: "COLLECT_LIST"),
            spark(["COLLECT_SET"], like: "COLLECT_SET"),
            spark(["LISTAGG", "STRING_AGG"], listing) { call throws(ScriptError) in
                try call.expect(1...2)
                let type: SQLType = call.operands[0].type == .bytes ? .bytes : .string
                guard let separator = call.operands.count == 2 ? call.constant(1) : .null else {
                    throw call.mismatch(1, "a constant")
                }
                let constants = [separator == .null ? .string("") : separator]
                return ([try call.operand(0, as: type)], constants, type)
            },
            spark(["PERCENTILE_APPROX", "APPROX_PERCENTILE"], summarizing, nearestRank),
            spark(["MODE"], selecting) { call throws(ScriptError) in
                _ = try call.converted([call.operands.first?.type ?? .null, .boolean], optional: 1)
                return ([call.operands[0]], [], call.operands[0].type)
            },
        ].joined())

    private static let selecting = Method.counted { call, type, arena in
        CountedChoiceAccumulator(call, type, arena: arena)
    }

    private static let summarizing = Method.approximate(
        { call, type, arena in
            if case .decimal(let precision, _) = type, precision > 18 {
                return RankAccumulator<UInt128>(call, type, arena: arena)
            }
            return RankAccumulator<UInt64>(call, type, arena: arena)
        }, exact: selecting)

    /// The last constant is the accuracy, which is never lower than Spark's default.
    private static func nearestRank(_ call: FunctionCall) throws(ScriptError) -> Signature {
        try call.expect(2...3)
        let first = call.operands[0]
        let value = first.type.isTemporal || first.type.isInterval ? first : try call.number(0)
        let fractions = try AggregateRules.percentile(call.sparkName, [.int(0), call.operands[1]])
        let type = fractions.type.isNested ? .array(value.type) : value.type
        let given = call.operands.count == 3 ? call.constant(2)?.integerValue : nil
        return ([value], fractions.constants + [.integer(max(given ?? 0, 10_000))], type)
    }

    private static let windows: [AggregateFunction] = Array(
        [
            spark(["ROW_NUMBER"], like: "ROW_NUMBER", type: .int),
            spark(["RANK"], like: "RANK", type: .int),
            spark(["DENSE_RANK"], like: "DENSE_RANK", type: .int),
            spark(["NTILE"], like: "NTILE", type: .int),
            spark(["PERCENT_RANK"], like: "PERCENT_RANK"), spark(["CUME_DIST"], like: "CUME_DIST"),
            spark(["NTH_VALUE"], like: "NTH_VALUE"),
            spark(["LAG"], like: "LAG", operands: neighbor),
            spark(["LEAD"], like: "LEAD", operands: neighbor),
        ].joined())

    private static func neighbor(_ call: FunctionCall) throws(ScriptError) -> [BoundExpression] {
        try call.expect(1...3)
        guard call.operands.count == 3 else { return call.operands }
        return call.operands.prefix(2) + [try call.operand(2, as: call.operands[0].type)]
    }

    private static let statistics: [AggregateFunction] =
        Array(
            [
                spark(
                    ["STDDEV", "STD", "STDDEV_SAMP"], like: "STDDEV",
                    operands: converting([.double])),
                spark(["STDDEV_POP"], like: "STDDEV_POP", operands: converting([.double])),
                spark(["VARIANCE", "VAR_SAMP"], like: "VARIANCE", operands: converting([.double])),
                spark(["VAR_POP"], like: "VAR_POP", operands: converting([.double])),
                bitwise("BIT_AND") { $0 & $1 }, bitwise("BIT_OR") { $0 | $1 },
                bitwise("BIT_XOR") { $0 ^ $1 },
                spark(["PRODUCT"], folding { Product() }, oneDouble),
                spark(["SKEWNESS"], folding { CentralMoments(isKurtosis: false) }, oneDouble),
                spark(["KURTOSIS"], folding { CentralMoments(isKurtosis: true) }, oneDouble),
            ].joined())
        + CoMoments.Statistic.allCases.flatMap { statistic -> [AggregateFunction] in
            let isCount = statistic == .count
            let method = folding { CoMoments(statistic: statistic) }
            return spark([statistic.rawValue], method, empty: isCount ? .integer(0) : .null) {
                call throws(ScriptError) in
                let numbers = try call.converted([.double, .double])
                let pair = AggregateFunction.pair.call(numbers, .array(.double))
                return ([pair], [], isCount ? .bigint : .double)
            }
        }

    private static func oneDouble(_ call: FunctionCall) throws(ScriptError) -> Signature {
        (try call.converted([.double]), [], .double)
    }

    private static func folding<Rule: Fold>(
        _ make: @escaping @Sendable () -> Rule
    ) -> Method {
        .ordered(.all) { _, _, _ in FoldAccumulator(make()) }
    }

    private static func bitwise(
        _ name: String, _ combine: @escaping @Sendable (Int64, Int64) -> Int64
    ) -> [AggregateFunction] {
        spark([name], folding { Bitwise(combine: combine) }) { call throws(ScriptError) in
            let result = try oneValue(call)
            guard result.type.isInteger else { throw call.mismatch(0, "an integer") }
            return result
        }
    }
}
