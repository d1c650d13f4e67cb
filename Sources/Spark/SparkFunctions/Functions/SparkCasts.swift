package import SQLValues

// Which casts Spark allows, and the kernels that they use.
extension Functions {
    /// An explicit conversion in the dialect of the settings.
    package static func cast(
        _ value: BoundExpression, to type: SQLType, orNull: Bool = false, in settings: QuerySettings
    ) throws(ScriptError) -> BoundExpression {
        guard settings.dialect == .spark else { return try cast(value, to: type, orNull: orNull) }
        guard value.type != type else { return value }
        let mode: CastMode = orNull ? .orNull : settings.isANSI ? .ansi : .legacy
        if value.type == .calendarInterval, type != .string {
            throw .calendarInterval("in a cast to \(type.sparkName)")
        }
        guard mode.allows(value.type, to: type) else {
            throw ScriptError(
                "[DATATYPE_MISMATCH.CAST_WITHOUT_SUGGESTION] cannot cast \(value.type.sparkName) "
                    + "to \(type.sparkName)" + sparkAdvice(value.type, to: type))
        }
        if value.literalValue == .null {
            let call = type.isNested ? WrittenCall(WrittenCall.implicitCast, [value]) : nil
            return BoundExpression.null(type).written(as: call)
        }
        if type.isTemporal, let word = value.literalValue?.stringValue?.lowercased(),
            ["now", "today", "yesterday", "tomorrow", "epoch"].contains(word)
        {
            throw ScriptError(
                "[UNSUPPORTED_FEATURE] the special time '\(word)' is not supported; use "
                    + "current_date() or current_timestamp()")
        }
        let result: BoundExpression
        if value.callName == Kernel.timeDifference.name, type.digits != nil {
            result = try count(timeDifference: value, as: type, mode)
        } else if orNull, !settings.isANSI, type == .string, value.type.scale > 6 {
            // Unlike the session's cast, `try_cast` writes no exponent.
            result = mode.kernel.call([value], type)
        } else if hasFlinkMeaning(value.type, to: type) {
            result = try cast(value, to: type)
        } else if value.type == .bytes {
            result = Kernel.binaryToString.call([value], type)
        } else if mode == .legacy, type != .string,
            value.type.containsInterval || type.containsInterval
        {
            result = CastMode.legacyIntervalKernel.call([value], type)
        } else {
            result = mode.kernel.call([value], type)
        }
        guard value.literalValue != nil else { return result }
        return folded(result, in: settings)
            .written(as: WrittenCall(WrittenCall.implicitCast, [value]))
    }

    /// A difference of times in days or seconds. Checkpoints hold the text of this expression.
    private static func count(
        timeDifference: BoundExpression, as type: SQLType, _ mode: CastMode
    ) throws(ScriptError) -> BoundExpression {
        let count =
            timeDifference.operands[0].type == .date
            ? Kernel.dayDifference.call(timeDifference.operands, .int)
            : Kernel.intervalSeconds.call([timeDifference], .decimal(precision: 19, scale: 6))
        if hasFlinkMeaning(count.type, to: type) { return try cast(count, to: type) }
        return (mode == .legacy ? CastMode.legacyCountKernel : mode.kernel).call([count], type)
    }

    /// An integer as the decimal that holds all values of its type. Other values are unchanged.
    package static func asDecimal(
        _ value: BoundExpression, in settings: QuerySettings
    ) throws(ScriptError) -> BoundExpression {
        try cast(value, to: SparkCoercion.decimalType(value.type), in: settings)
    }

    /// These casts cannot fail, and the planner knows which of them keep the order.
    private static func hasFlinkMeaning(_ source: SQLType, to target: SQLType) -> Bool {
        if source == .null || source == .string && target == .bytes { return true }
        if source.isEqualOrWidens(to: target) { return true }
        if target == .string { return source.isNumeric || source == .date }
        if source.isTemporal, target.isTemporal { return true }
        if target == .double { return source.isNumeric }
        if let old = source.integerRange, let new = target.integerRange {
            return old.upperBound <= new.upperBound
        }
        guard target.storage == .decimal, let old = source.digits, let new = target.digits else {
            return false
        }
        return old.whole <= new.whole && old.scale <= new.scale
    }

    private static func sparkAdvice(_ source: SQLType, to target: SQLType) -> String {
        if source == .date, target.isNumeric { return "; use unix_date" }
        if source.isNumeric, target == .date { return "; use date_from_unix_date" }
        if source.isInterval, target.isNumeric { return "; cast it to a decimal first" }
        if source.isNumeric, target.isInterval { return "; cast it to a decimal first" }
        if source == .string, target.isNested { return "; use from_json or split" }
        return target == .bytes ? "; cast it to string first" : ""
    }
}

/// What a cast does with a value that does not fit.
enum CastMode {
    case ansi, legacy
    /// `try_cast`.
    case orNull

    fileprivate var kernel: Kernel {
        switch self {
        case .ansi: Self.ansiKernel
        case .legacy: Self.legacyKernel
        case .orNull: Self.tryKernel
        }
    }

    private static let ansiKernel = makeKernel("CAST", .ansi)
    private static let legacyKernel = makeKernel("LEGACY CAST", .legacy)
    private static let tryKernel = makeKernel("TRY CAST", .orNull)
    // A cast from or to an interval also fails without ANSI mode.
    fileprivate static let legacyIntervalKernel = makeKernel("LEGACY CAST", .legacy, fails: true)
    fileprivate static let legacyCountKernel = makeKernel("LEGACY CAST", .ansi)

    /// Unlike `try_cast`, `try_to_timestamp` gives the limit for a double that is too large.
    static let saturatingKernel = makeKernel("TRY CAST", .legacy)

    private static func makeKernel(_ name: String, _ mode: CastMode, fails: Bool = false) -> Kernel
    {
        Kernel(name, traits: mode == .ansi || fails ? [] : .neverFails) {
            SparkConversion(from: $0.operands[0].type, to: $0.type, mode, $0.frame).function()
        }
    }

    fileprivate func allows(_ source: SQLType, to target: SQLType) -> Bool {
        if source == target || source == .null || target == .string { return true }
        switch (source, target) {
        case (.map(let old, _), .map(let new, _))
        where self != .ansi && SparkCoercion.wider(old, new, isANSI: false) != new:
            // A key that does not fit would become NULL.
            return false
        case (.array, .array), (.map, .map), (.row, .row):
            return source.children.count == target.children.count
                && zip(source.children, target.children).allSatisfy { allows($0, to: $1) }
        case (.string, _): return !target.isNested && target != .calendarInterval && target != .null
        default: break
        }
        let types = [source, target]
        if types.contains(where: \.isInterval) {
            return source.widerInterval(target) != nil || types.contains { $0.digits != nil }
        }
        if types.allSatisfy({ $0.isNumeric || $0 == .boolean }) { return true }
        if types.allSatisfy({ $0.isNumeric || $0.isInstant }) { return true }
        if types.allSatisfy(\.isTemporal) { return true }
        return self == .legacy
            && (source.isInteger && target == .bytes || source == .date && target.isNumeric)
    }
}

extension Kernel {
    /// Spark's strings may hold invalid UTF-8, so the bytes do not change.
    package static let binaryToString: Kernel = Kernel("BINARY TO STRING", traits: .neverFails) {
        _ in { $0.set(text: $0.text(0)) }
    }
}
