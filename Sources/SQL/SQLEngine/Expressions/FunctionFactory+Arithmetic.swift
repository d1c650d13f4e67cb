internal import Glibc
internal import SQLValues

// Arithmetic on numbers and intervals. Floating-point operations follow IEEE 754 and never fail.
extension FunctionFactory {
    private static let divisionByZero = DataError(
        "division by zero; use NULLIF(divisor, 0) to get NULL instead")

    func arithmetic() -> RowFunction? {
        guard type.isNumeric || type.isInterval else { return nil }
        switch type.storage {
        case .integer: return integerFunction()
        case .decimal: return decimalFunction()
        default:
            guard let function = realFunction() else { return nil }
            guard type == .float else { return function }
            return { call in
                try function(call)
                call.set(real: Double(Float(call.real(-1))))
            }
        }
    }

    private func integerFunction() -> RowFunction? {
        let (range, overflow) = (range, overflow)
        func set(_ call: RowCall, _ result: (partialValue: Int64, overflow: Bool)) throws {
            guard !result.overflow, range.contains(result.partialValue) else { throw overflow }
            call.set(integer: result.partialValue)
        }
        switch name {
        case "*" where operands[1].type == .double, "/" where operands[1].type == .double:
            let divides = name == "/"
            return {
                let (length, factor) = (Double($0.integer(0)), $0.real(1))
                if divides, factor == 0 { throw Self.divisionByZero }
                let result = Int64(exactly: (divides ? length / factor : length * factor).rounded())
                try set($0, (result ?? 0, result == nil))
            }
        case "+": return { try set($0, $0.integer(0).addingReportingOverflow($0.integer(1))) }
        case "-": return { try set($0, $0.integer(0).subtractingReportingOverflow($0.integer(1))) }
        case "*":
            return { try set($0, $0.integer(0).multipliedReportingOverflow(by: $0.integer(1))) }
        case "/":
            return {
                guard $0.integer(1) != 0 else { throw Self.divisionByZero }
                try set($0, $0.integer(0).dividedReportingOverflow(by: $0.integer(1)))
            }
        case "%":
            return {
                guard $0.integer(1) != 0 else { throw Self.divisionByZero }
                $0.set(integer: $0.integer(1) == -1 ? 0 : $0.integer(0) % $0.integer(1))
            }
        case "NEGATE": return { try set($0, $0.integer(0).multipliedReportingOverflow(by: -1)) }
        case "ABS":
            return {
                try set($0, $0.integer(0).multipliedReportingOverflow(by: $0.integer(0).signum()))
            }
        case "SIGN": return { $0.set(integer: $0.integer(0).signum()) }
        case "FLOOR", "CEIL": return { $0.set(integer: $0.integer(0)) }
        case "ROUND":
            return {
                let result = Self.round(Int128($0.integer(0)), scale: 0, places: $0.count(1), to: 0)
                    .flatMap { Int64(exactly: $0) }
                try set($0, (result ?? 0, result == nil))
            }
        default: return nil
        }
    }

    private static func round(_ value: Int128, scale: Int, places: Int, to new: Int) -> Int128? {
        let kept = min(max(places, -40), scale)
        return Decimals.rescale(value, from: scale, to: kept)
            .flatMap { Decimals.rescale($0, from: kept, to: new) }
    }

    private func decimalFunction() -> RowFunction? {
        let (limit, overflow, scale) = (decimalLimit, overflow, type.scale)
        let (first, second) = (operands.first?.type.scale ?? 0, operands.last?.type.scale ?? 0)
        func set(_ call: RowCall, _ result: Int128?) throws {
            guard let result, result.magnitude < limit else { throw overflow }
            call.set(decimal: result)
        }
        switch name {
        case "+", "-":
            let (negates, isAligned) = (name == "-", first == scale && second == scale)
            return {
                let (left, right) = ($0.decimal(0), negates ? 0 &- $0.decimal(1) : $0.decimal(1))
                let sum = left.addingReportingOverflow(right)
                if isAligned { return try set($0, sum.overflow ? nil : sum.partialValue) }
                try set(
                    $0, Decimals.add(left, scale: first, right, scale: second, resultScale: scale))
            }
        case "*":
            let dropped = first + second - scale
            return {
                try set($0, Decimals.multiply($0.decimal(0), $0.decimal(1), dropping: dropped))
            }
        case "/":
            let shift = scale - first + second
            return {
                guard $0.decimal(1) != 0 else { throw Self.divisionByZero }
                try set($0, Decimals.divide($0.decimal(0), by: $0.decimal(1), shift: shift))
            }
        case "%":
            return {
                guard $0.decimal(1) != 0 else { throw Self.divisionByZero }
                try set(
                    $0,
                    Decimals.remainder(
                        $0.decimal(0), scale: first, by: $0.decimal(1), scale: second))
            }
        case "NEGATE": return { $0.set(decimal: 0 &- $0.decimal(0)) }
        case "ABS": return { $0.set(decimal: $0.decimal(0) &* $0.decimal(0).signum()) }
        case "SIGN": return { $0.set(decimal: $0.decimal(0).signum() * Decimals.power(scale)) }
        case "FLOOR", "CEIL":
            let (unit, direction) = (Decimals.power(first), Int128(name == "CEIL" ? 1 : -1))
            return {
                let (whole, rest) = $0.decimal(0).quotientAndRemainder(dividingBy: unit)
                try set($0, rest.signum() == direction ? whole + direction : whole)
            }
        case "ROUND":
            return {
                try set($0, Self.round($0.decimal(0), scale: first, places: $0.count(1), to: scale))
            }
        default: return nil
        }
    }

    private func realFunction() -> RowFunction? {
        switch name {
        case "+": return { $0.set(real: $0.real(0) + $0.real(1)) }
        case "-": return { $0.set(real: $0.real(0) - $0.real(1)) }
        case "*": return { $0.set(real: $0.real(0) * $0.real(1)) }
        case "/": return { $0.set(real: $0.real(0) / $0.real(1)) }
        case "%": return { $0.set(real: $0.real(0).truncatingRemainder(dividingBy: $0.real(1))) }
        case "NEGATE": return { $0.set(real: -$0.real(0)) }
        case "ABS": return { $0.set(real: $0.real(0).magnitude) }
        case "SIGN": return { $0.set(real: $0.real(0) > 0 ? 1 : $0.real(0) < 0 ? -1 : $0.real(0)) }
        case "FLOOR": return { $0.set(real: $0.real(0).rounded(.down)) }
        case "CEIL": return { $0.set(real: $0.real(0).rounded(.up)) }
        case "SQRT": return { $0.set(real: $0.real(0).squareRoot()) }
        case "EXP": return { $0.set(real: exp($0.real(0))) }
        case "LN": return { $0.set(real: log($0.real(0))) }
        case "LOG10": return { $0.set(real: log10($0.real(0))) }
        case "POWER": return { $0.set(real: pow($0.real(0), $0.real(1))) }
        case "ROUND":
            let isFloat = type == .float
            return {
                let (value, places) = ($0.real(0), min(max($0.count(1), -400), 400))
                // A number with more than 38 digits before that place has none after it.
                let rounded = Decimals.from(value, scale: places, isFloat: isFloat)
                $0.set(real: rounded.map { Decimals.double($0, scale: places) } ?? value)
            }
        default: return nil
        }
    }
}
