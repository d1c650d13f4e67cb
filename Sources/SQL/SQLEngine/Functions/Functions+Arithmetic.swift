internal import SQLValues

// Arithmetic on numbers and intervals.
extension Functions {
    static func arithmetic(_ call: FunctionCall) throws(ScriptError) -> BoundExpression? {
        switch call.name {
        case "+", "-", "*", "/", "%":
            try call.expect(2...2)
            let (left, right) = (call.operands[0], call.operands[1])
            if let result = try numeric(call.name, left, right) { return result }
            if let result = try temporal(call.name, left, right) { return result }
            if call.name == "+" || call.name == "*",
                let result = try temporal(call.name, right, left)
            {
                return result
            }
            var advice = "convert an operand with CAST"
            if left.type.isTemporal {
                advice = right.type.isTemporal ? "use TIMESTAMPDIFF" : "use INTERVAL '1' DAY"
            }
            if left.type == .string, call.name == "+" { advice = "use || to join strings" }
            throw ScriptError(
                "cannot apply \(call.written) to \(left.type) and \(right.type); \(advice)")
        case "NEGATE" where call.operands.count == 1 && call.operands[0].type.isInterval:
            return try temporal("*", call.operands[0], .literal(.integer(-1), .int))
        case "NEGATE", "ABS", "SIGN", "FLOOR", "CEIL":
            try call.expect(1...1)
            let value = try number(in: call)
            guard call.name != "NEGATE", call.name != "ABS", value.type.storage == .decimal,
                let (whole, scale) = value.type.digits
            else { return .call(call.name, [value], value.type) }
            let kept = call.name == "SIGN" ? min(scale, 37) : 0
            let type = SQLType.decimal(precision: max(whole + scale, kept + 1), scale: kept)
            return .call(call.name, [value], type)
        case "ROUND":
            try call.expect(1...2)
            let value = try number(in: call)
            let places =
                call.operands.count == 2
                ? try call.operand(1, as: .bigint) : .literal(.integer(0), .bigint)
            var type = value.type
            if type.storage == .decimal, let (whole, scale) = type.digits {
                let known = places.literalValue?.integerValue
                let kept = Int(min(max(known ?? 38, 0), Int64(scale)))
                if known ?? -1 < scale {
                    type = .decimal(precision: min(whole + kept + 1, 38), scale: kept)
                }
            }
            return .call("ROUND", [value, places], type)
        default: return nil
        }
    }

    private static func number(in call: FunctionCall) throws(ScriptError) -> BoundExpression {
        let value = call.operands[0]
        if value.type == .null { return try cast(value, to: .int) }
        guard value.type.isNumeric else {
            guard call.name == "NEGATE" else { throw call.mismatch(0, "a number") }
            throw ScriptError("cannot apply - to \(value.type); convert it with CAST")
        }
        return value
    }

    private static func numeric(
        _ name: String, _ left: BoundExpression, _ right: BoundExpression
    ) throws(ScriptError) -> BoundExpression? {
        guard let common = commonType(left.type, right.type), common.isNumeric || common == .null
        else { return nil }
        guard common.storage == .decimal, let first = left.type.digits,
            let second = right.type.digits
        else {
            let type = common == .null ? .int : common
            return .call(name, [try cast(left, to: type), try cast(right, to: type)], type)
        }
        var (whole, scale) = (0, max(first.scale, second.scale))
        switch name {
        case "*": (whole, scale) = (first.whole + second.whole + 1, first.scale + second.scale)
        case "/":
            whole = first.whole + second.scale
            scale = max(6, first.scale + second.whole + second.scale + 1)
        case "%": whole = min(first.whole, second.whole)
        default: whole = max(first.whole, second.whole) + 1
        }
        // The whole digits take priority, but up to six digits of the fraction remain.
        if whole + scale > 38 { scale = max(38 - whole, min(scale, 6)) }
        let operands = [
            try cast(left, to: .decimal(precision: first.whole + first.scale, scale: first.scale)),
            try cast(
                right, to: .decimal(precision: second.whole + second.scale, scale: second.scale)),
        ]
        return .call(name, operands, .decimal(precision: min(whole + scale, 38), scale: scale))
    }

    /// A time plus or minus an interval, or an operation on an interval.
    static func temporal(
        _ name: String, _ left: BoundExpression, _ right: BoundExpression
    ) throws(ScriptError) -> BoundExpression? {
        let adds = name == "+" || name == "-"
        if adds, left.type.isTemporal, right.type.isInterval {
            let needsTime = left.type == .date && !isWholeDays(right)
            let time = needsTime ? try cast(left, to: .timestamp(precision: 6)) : left
            return .call(name, [time, right], time.type)
        }
        if left.type == .null && right.type.isInterval { return left }
        if right.type == .null, left.type.isTemporal || left.type.isInterval {
            return .literal(.null, left.type)
        }
        guard left.type.isInterval, name != "%" else { return nil }
        if !adds, right.type.isNumeric, !right.type.isInteger {
            return .call(name, [left, try cast(right, to: .double)], left.type)
        }
        guard adds ? right.type == left.type : right.type.isInteger else { return nil }
        if let first = left.literalValue?.integerValue.map({ Int128($0) }),
            let second = right.literalValue?.integerValue.map({ Int128($0) }), name != "/"
        {
            let exact = name == "*" ? first * second : name == "+" ? first + second : first - second
            guard exact.magnitude <= (left.type == .dayTimeInterval ? 1 << 59 : 240_000) else {
                throw ScriptError("interval overflow: use an interval of at most 10,000 years")
            }
            return .literal(.integer(Int64(exact)), left.type)
        }
        return .call(name, [left, right], left.type)
    }

    private static func isWholeDays(_ interval: BoundExpression) -> Bool {
        if interval.type == .yearMonthInterval { return true }
        if let value = interval.literalValue {
            return (value.integerValue ?? 0) % Civil.microsPerDay == 0
        }
        return interval.kind == .call("*") && interval.operands[1].type.isInteger
            && isWholeDays(interval.operands[0])
    }
}
