internal import SQLValues

// Functions of dates and timestamps.
extension Functions {
    static let timeFields: [String: TimeUnit] = [
        "YEAR": .year, "QUARTER": .quarter, "MONTH": .month, "WEEK": .week, "DAYOFMONTH": .day,
        "DAY": .day, "DAYOFYEAR": .dayOfYear, "DAYOFWEEK": .dayOfWeek, "HOUR": .hour,
        "MINUTE": .minute, "SECOND": .second,
    ]
    private static let now = BoundExpression.call("NOW", [], .timestampLTZ(precision: 3))

    static func time(_ call: FunctionCall) throws(ScriptError) -> BoundExpression? {
        if let field = timeFields[call.name] {
            try call.expect(1...1)
            return try extract(field, from: timeOperand(0, of: call))
        }
        switch call.name {
        case "NOW", "CURRENT_DATE", "LOCALTIMESTAMP":
            try call.expect(0...0)
            if call.name == "NOW" { return now }
            return try cast(now, to: call.name == "CURRENT_DATE" ? .date : .timestamp(precision: 3))
        case "EXTRACT":
            try call.expect(2...2)
            return try extract(unit(of: call), from: timeOperand(1, of: call))
        case "FLOOR TO", "CEIL TO":
            try call.expect(2...2)
            let value = try timeOperand(1, of: call)
            let operands = [.text(try unit(of: call).rawValue), try timestamp(value)]
            return try cast(.call(call.name, operands, operands[1].type), to: value.type)
        case "TIMESTAMPADD":
            try call.expect(3...3)
            let unit = try unit(of: call)
            let step = BoundExpression.literal(
                .integer(unit.months ?? unit.micros ?? 0),
                unit.months == nil ? .dayTimeInterval : .yearMonthInterval)
            let interval = try resolve("*", [step, call.operand(1, as: .bigint)])
            return try resolve("+", [timeOperand(2, of: call), interval])
        case "TIMESTAMPDIFF":
            try call.expect(3...3)
            let unit = try unit(of: call)
            var times = try [
                timestamp(timeOperand(1, of: call)), timestamp(timeOperand(2, of: call)),
            ]
            times = try unify(times, in: call.name).0
            if unit.months != nil { times = [try wallTime(times[0]), try wallTime(times[1])] }
            let type: SQLType = unit == .millisecond || unit == .microsecond ? .bigint : .int
            return .call(call.name, [.text(unit.rawValue)] + times, type)
        default: return try conversion(call)
        }
    }

    /// Conversions between times, text and numbers.
    private static func conversion(_ call: FunctionCall) throws(ScriptError) -> BoundExpression? {
        switch call.name {
        case "DATE_FORMAT":
            try call.expect(2...2)
            return .call(
                call.name, [try timestamp(timeOperand(0, of: call))] + (try format(call)), .string)
        case "FROM_UNIXTIME":
            try call.expect(1...2)
            let time = try resolve(
                "TO_TIMESTAMP_LTZ", [call.operand(0, as: .bigint), .literal(.integer(0), .int)])
            let pattern = try format(call).first ?? .text("yyyy-MM-dd HH:mm:ss")
            return .call("DATE_FORMAT", [time, pattern], .string)
        case "TO_TIMESTAMP": return try parse(call, as: .timestamp(precision: 3))
        case "TO_DATE": return try parse(call, as: .date)
        case "UNIX_TIMESTAMP":
            try call.expect(0...2)
            return try extract(
                .epoch, from: call.operands.isEmpty ? now : parse(call, as: now.type))
        case "TO_TIMESTAMP_LTZ":
            try call.expect(1...2)
            if call.operands[0].type == .string { return try parse(call, as: now.type) }
            let digits = call.operands.count == 2 ? try call.operand(1, as: .bigint) : nil
            guard let precision = digits.map({ $0.literalValue?.integerValue }) ?? 3,
                (0...9).contains(precision)
            else {
                throw ScriptError(
                    "the precision of TO_TIMESTAMP_LTZ must be a literal from 0 to 9, such as 0 "
                        + "for seconds or 3 for milliseconds")
            }
            let isExact = call.operands[0].type.digits != nil
            return .call(
                call.name,
                [
                    isExact ? call.operands[0] : try call.operand(0, as: .double),
                    .literal(.integer(precision), .int),
                ], .timestampLTZ(precision: min(max(Int(precision), 3), 6)))
        default: return nil
        }
    }

    /// Parses text with an optional format; invalid text gives NULL.
    private static func parse(
        _ call: FunctionCall, as type: SQLType
    ) throws(ScriptError) -> BoundExpression {
        try call.expect(1...2)
        if call.operands[0].type.isNumeric, type.isTimestamp {
            throw ScriptError(
                "\(call.written) requires a STRING; use TO_TIMESTAMP_LTZ(value, 3) for "
                    + "milliseconds since 1970")
        }
        let text = try call.operand(0, as: .string)
        guard call.operands.count == 2 else { return try cast(text, to: type, orNull: true) }
        return .call("PARSE_TIME", [text] + (try format(call)), type)
    }

    /// The checked second operand, if there is one.
    private static func format(_ call: FunctionCall) throws(ScriptError) -> [BoundExpression] {
        guard call.operands.count == 2 else { return [] }
        if case .bytes(let text) = call.operands[1].literalValue {
            try text.withUnsafeBufferPointer { text throws(ScriptError) in _ = try TimeFormat(text)
            }
        }
        return [try call.operand(1, as: .string)]
    }

    private static func unit(of call: FunctionCall) throws(ScriptError) -> TimeUnit {
        let name = call.operands[0].literalValue?.stringValue ?? ""
        let units = TimeUnit.allCases.filter {
            call.name == "EXTRACT" || $0.months != nil || $0.micros != nil
        }
        guard let unit = timeFields[name] ?? TimeUnit(rawValue: name), units.contains(unit) else {
            throw .unknown("time unit", name, among: units.map(\.rawValue), at: nil)
        }
        return unit
    }

    private static func timeOperand(
        _ index: Int, of call: FunctionCall
    ) throws(ScriptError) -> BoundExpression {
        let value = call.operands[index]
        if value.type.isTemporal { return value }
        guard value.type == .string || value.type == .null else {
            throw ScriptError(
                "\(call.written) requires a date or a timestamp, not \(value.type); use "
                    + "TO_TIMESTAMP_LTZ(value, 3) for milliseconds since 1970")
        }
        return try cast(value, to: .timestamp(precision: 6))
    }

    private static func timestamp(_ time: BoundExpression) throws(ScriptError) -> BoundExpression {
        time.type == .date ? try wallTime(time) : time
    }

    private static func wallTime(_ time: BoundExpression) throws(ScriptError) -> BoundExpression {
        try cast(time, to: .timestamp(precision: time.type.timePrecision))
    }

    private static func extract(
        _ unit: TimeUnit, from time: BoundExpression
    ) throws(ScriptError) -> BoundExpression {
        let operand = unit == .epoch ? try timestamp(time) : try wallTime(time)
        return .call("EXTRACT", [.text(unit.rawValue), operand], .bigint)
    }
}

extension SQLType {
    /// The same kind of timestamp with another precision.
    func withTimePrecision(_ precision: Int) -> SQLType {
        isInstant ? .timestampLTZ(precision: precision) : .timestamp(precision: precision)
    }
}
