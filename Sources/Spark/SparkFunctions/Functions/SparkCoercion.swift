package import SQLValues

// Spark's implicit conversions.
extension Functions {
    /// The type that both convert to without a CAST, in the dialect of the settings.
    package static func commonType(
        _ left: SQLType, _ right: SQLType, in settings: QuerySettings
    ) -> SQLType? {
        guard settings.dialect == .spark else { return commonType(left, right) }
        return SparkCoercion.wider(left, right, isANSI: settings.isANSI)
    }
}

/// Spark's rules for combining types. ANSI mode converts text to the other type, and the legacy
/// mode mostly converts the other type to text.
enum SparkCoercion {
    static func wider(
        _ left: SQLType, _ right: SQLType, isANSI: Bool, convertsText: Bool = true
    ) -> SQLType? {
        if left == right || right == .null { return left }
        if left == .null { return right }
        if left == .string || right == .string {
            let other = left == .string ? right : left
            guard convertsText, !other.isNested, other != .calendarInterval else { return nil }
            guard isANSI else { return other == .boolean || other == .bytes ? nil : .string }
            if other.isNumeric { return other.isInteger ? .bigint : .double }
            return other.isInterval ? nil : other
        }
        if left.isNumeric, right.isNumeric { return widerNumber(left, right, isANSI: isANSI) }
        if left.isInterval { return left.widerInterval(right) }
        if left.isTemporal, right.isTemporal {
            return left.isInstant || right.isInstant
                ? SparkFunctions.timestamp : SparkFunctions.localTimestamp
        }
        let types = zip(left.children, right.children).compactMap {
            wider($0, $1, isANSI: isANSI, convertsText: convertsText)
        }
        guard types.count == left.children.count, types.count == right.children.count else {
            return nil
        }
        switch (left, right) {
        case (.array, .array): return .array(types[0])
        case (.map, .map): return .map(key: types[0], value: types[1])
        case (.row(let fields), .row(let others)):
            guard zip(fields, others).allSatisfy({ $0.name.lowercased() == $1.name.lowercased() })
            else { return nil }
            return .row(zip(fields, types).map { SQLField($0.name, $1) })
        default: return nil
        }
    }

    private static func widerNumber(_ left: SQLType, _ right: SQLType, isANSI: Bool) -> SQLType? {
        if left.isInteger, right.isInteger { return Functions.commonType(left, right) }
        if left.digits != nil, right.digits != nil {
            return Functions.commonType(decimalType(left), decimalType(right))
        }
        return isANSI ? .double : Functions.commonType(left, right)
    }

    /// The decimal type for an integer type; other types are unchanged.
    static func decimalType(_ type: SQLType) -> SQLType {
        guard type.isInteger, let digits = type.digits else { return type }
        return .decimal(precision: type == .bigint ? 20 : digits.whole, scale: 0)
    }

    /// The type to which both sides of a comparison are converted.
    static func compared(_ left: SQLType, _ right: SQLType, isANSI: Bool) -> SQLType? {
        if !isANSI, (left == .string) != (right == .string) {
            let other = left == .string ? right : left
            if other.storage == .decimal { return .double }
            return other.isNested ? nil : other == .null ? .string : other
        }
        if case .row(let fields) = left, case .row(let others) = right {
            let renamed = zip(fields, others).map { SQLField($0.name, $1.type) }
            return fields.count == others.count ? wider(left, .row(renamed), isANSI: isANSI) : nil
        }
        return wider(left, right, isANSI: isANSI)
    }

    /// Whether an argument converts to the type of its parameter.
    static func isImplicit(_ source: SQLType, to target: SQLType) -> Bool {
        if source == target || source == .null { return true }
        if case .array(let old) = source, case .array(let new) = target {
            return isImplicit(old, to: new)
        }
        guard !source.isNested, !target.isNested else { return false }
        return source == .string || target == .string || source.isNumeric && target.isNumeric
            || source.isTemporal && target.isTemporal
    }
}

extension FunctionCall {
    /// Converts values to their common type by Spark's rules.
    func unify(
        _ values: [BoundExpression], convertsText: Bool = true
    ) throws(ScriptError) -> (values: [BoundExpression], type: SQLType) {
        // The legacy mode accepts any mix of types if one of them is text.
        let hasText = !settings.isANSI && convertsText && values.contains { $0.type == .string }
        var type: SQLType = hasText ? .string : .null
        for value in values {
            let common = SparkCoercion.wider(
                type, value.type, isANSI: settings.isANSI, convertsText: convertsText)
            guard let common else { throw differentTypes(type, value.type) }
            type = common
        }
        return (try values.map { value throws(ScriptError) in try cast(value, to: type) }, type)
    }

    func differentTypes(
        _ left: SQLType, _ right: SQLType, condition: String = "DATA_DIFF_TYPES"
    ) -> ScriptError {
        ScriptError(
            "[DATATYPE_MISMATCH.\(condition)] \(sparkName) cannot combine \(left.sparkName) and "
                + "\(right.sparkName); convert one of them with cast")
    }
}
