package import MillraceStreams
internal import SQLValues

// Functions of dates and timestamps.
extension FunctionFactory {
    func time() -> RowFunction? {
        let unit = operands.first?.literalValue?.stringValue.flatMap(TimeUnit.init) ?? .day
        let (range, overflow) = (range, overflow)
        switch name {
        case "NOW":
            let now = frame.context.wiring.wallTime
            return { $0.set(integer: now.pointee * 1000) }
        case "+", "-": return shifting()
        case "EXTRACT": return { $0.set(integer: unit.extract(from: $0.integer(1))) }
        case "FLOOR TO", "CEIL TO":
            let (zone, roundsUp) = (zone(of: type), name == "CEIL TO")
            let isCalendarUnit = unit.micros ?? .max >= Civil.microsPerDay
            return {
                let time = $0.integer(1)
                let wall = zone?.wallMicros(ofInstant: time) ?? time
                let boundary = roundsUp ? unit.ceiling(wall) : unit.floor(wall)
                // Short units keep their UTC offset, so that a repeated hour stays distinct.
                let start = isCalendarUnit ? zone?.instantMicros(ofWall: boundary) : nil
                let result = start ?? time &+ (boundary &- wall)
                guard range.contains(result) else { throw overflow }
                $0.set(integer: result)
            }
        case "TIMESTAMPDIFF":
            return {
                let count = unit.count(from: $0.integer(1), to: $0.integer(2))
                guard range.contains(count) else { throw overflow }
                $0.set(integer: count)
            }
        case "TO_TIMESTAMP_LTZ": return epochConversion()
        case "DATE_FORMAT", "PARSE_TIME": return formatting()
        default: return nil
        }
    }

    /// The session's zone for a TIMESTAMP_LTZ; nil for other types.
    func zone(of type: SQLType) -> ZoneRules? { type.isInstant ? frame.context.query.zone : nil }

    private func shifting() -> RowFunction {
        let (sign, zone) = (Int64(name == "+" ? 1 : -1), zone(of: type))
        let (factor, overflow) = (type == .date ? Civil.microsPerDay : 1, overflow)
        let isMonths = operands[1].type == .yearMonthInterval
        return {
            var (time, amount) = ($0.integer(0) &* factor, $0.integer(1) &* sign)
            if isMonths {
                let wall = zone?.wallMicros(ofInstant: time) ?? time
                guard let moved = Civil.adding(months: amount, to: wall) else { throw overflow }
                (time, amount) = (zone?.instantMicros(ofWall: moved) ?? moved, 0)
            }
            let (sum, overflows) = time.addingReportingOverflow(amount)
            guard !overflows, Civil.microsRange.contains(sum) else { throw overflow }
            $0.set(integer: factor == 1 ? sum : sum / factor)
        }
    }

    private func epochConversion() -> RowFunction {
        let digits = Int(operands[1].literalValue?.integerValue ?? 3)
        let (source, precision) = (operands[0].type, type.timePrecision)
        let (storage, scale) = (source.storage, source.scale + digits)
        return { call in
            let micros: Int128? =
                switch storage {
                case .integer: Decimals.rescale(Int128(call.integer(0)), from: scale, to: 6)
                case .decimal: Decimals.rescale(call.decimal(0), from: scale, to: 6)
                default: Decimals.from(call.real(0), scale: 6 - digits)
                }
            guard let time = micros.flatMap({ Int64(exactly: $0) }),
                Civil.microsRange.contains(time)
            else { return }
            call.set(integer: Civil.truncate(time, precision: precision))
        }
    }

    private func formatting() -> RowFunction {
        let cache = PatternCache(for: operands[1]) { try TimeFormat($0) }
        guard name == "DATE_FORMAT" else {
            let finish = parsedTime()
            return {
                guard let time = try cache.compiled($0.text(1)).parse($0.text(0)) else { return }
                $0.set(integer: finish(time.micros, time.offset))
            }
        }
        let zone = zone(of: operands[0].type)
        return { [frame] call in
            let (time, format) = (call.integer(0), try cache.compiled(call.text(1)))
            let wall = zone?.wallMicros(ofInstant: time) ?? time
            let target = try frame.allocate(format.maxLength)
            let count = format.write(wall, offset: (wall &- time) / 1_000_000, to: target)
            call.set(text: Bytes(start: target, count: count))
        }
    }

    /// Converts a time that was written with an optional UTC offset to the result type.
    func parsedTime() -> (_ micros: Int64, _ offset: Int64?) -> Int64 {
        let (zone, isInstant) = (frame.context.query.zone, type.isInstant)
        let (isDate, precision) = (type == .date, type.timePrecision)
        return { micros, offset in
            var time = micros - (offset ?? 0) * 1_000_000
            if isInstant, offset == nil { time = zone.instantMicros(ofWall: time) }
            if !isInstant, offset != nil { time = zone.wallMicros(ofInstant: time) }
            return isDate
                ? Civil.floorDivide(time, Civil.microsPerDay)
                : Civil.truncate(time, precision: precision)
        }
    }
}

extension ZoneRules {
    /// What the zone's clocks show at an instant.
    package func wallMicros(ofInstant time: Int64) -> Int64 {
        time &+ offset(at: time.flooredMilliseconds) * 1000
    }

    /// A repeated time gives its first instant, and a skipped time moves forward by the gap.
    package func instantMicros(ofWall time: Int64) -> Int64 {
        let (wall, day) = (time.flooredMilliseconds, Civil.microsPerDay / 1000)
        let (before, after) = (offset(at: wall - day), offset(at: wall + day))
        let isAfter =
            before != after && offset(at: wall - before) != before
            && offset(at: wall - after) == after
        return time &- (isAfter ? after : before) * 1000
    }
}
