package import SQLValues

/// A case in which Millrace keeps the exact result of its earlier releases, and Spark gives another
/// one. Each causes a warning.
package enum SparkDifference {
    case longDecimal, emptyMatch, mapIndex, textQuotient, decimalMean, firstDates

    /// Spark rounds some decimals to 34 digits, so it changes none below this one.
    private static let decimalLimit = Decimals.power(34).magnitude

    package var warning: String { "a result can differ from Spark's: " + explanation }

    private var explanation: String {
        switch self {
        case .longDecimal:
            "abs, negation and a cast to a timestamp keep all digits of a decimal, and Spark "
                + "keeps 34; round the value first to get the same result"
        case .emptyMatch:
            "a pattern matched the empty text before a character such as an emoji, which Spark "
                + "would divide in two; use a pattern that matches at least one character"
        case .mapIndex:
            "an index beyond the type of a map's keys gives NULL, and Spark casts an index in "
                + "brackets to that type; use try_element_at to get the same result"
        case .textQuotient:
            "try_divide of an integer and a text accepts a fraction, for which Spark gives NULL; "
                + "cast the text to double or bigint to get the same result"
        case .decimalMean:
            "regr_avgx and regr_avgy of a decimal give a double, and Spark gives a decimal; use "
                + "avg, or cast the argument to double"
        case .firstDates:
            "next_day is exact in the first week of the date type, where Spark overflows; filter "
                + "out such dates"
        }
    }

    /// The difference that the types or constants of a call show before it runs.
    package init?(_ call: WrittenCall) {
        let types = call.arguments.map(\.type)
        switch call.name {
        case "TRY_DIVIDE":
            guard call.isANSI, types.contains(.string), types.contains(where: \.isInteger) else {
                return nil
            }
            self = .textQuotient
        case "ITEM":
            guard case .map(let key, _)? = types.first,
                let index = call.arguments.last?.literalValue?.integerValue,
                key.integerRange?.contains(index) == false
            else { return nil }
            self = .mapIndex
        default: return nil
        }
    }

    /// The difference in a constant that the binder has computed with this call.
    package init?(folding call: WrittenCall, to type: SQLType) {
        guard type.isInstant || ["ABS", "NEGATE", "NEGATIVE"].contains(call.name),
            case .decimal(let digits)? = call.arguments.first?.literalValue,
            Self.isRoundedBySpark(digits)
        else { return nil }
        self = .longDecimal
    }

    fileprivate static func isRoundedBySpark(_ digits: Int128) -> Bool {
        var rest = digits.magnitude
        while rest >= decimalLimit {
            if !rest.isMultiple(of: 10) { return true }
            rest /= 10
        }
        return false
    }
}

extension FunctionFactory {
    /// A function that warns of the difference at its first call.
    func reporter(of difference: SparkDifference) -> () -> Void {
        let warn = warningOnce()
        return { warn { difference.warning } }
    }

    /// Adds a warning for a first argument that Spark would round.
    func reportingLongDecimals(_ compute: @escaping RowFunction) -> RowFunction {
        let report = reporter(of: .longDecimal)
        return { call in
            if SparkDifference.isRoundedBySpark(call.decimal(0)) { report() }
            try compute(call)
        }
    }
}
