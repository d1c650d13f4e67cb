internal import MillraceStreams
internal import SQLValues

/// COUNT. It cannot overflow unless the group's row count does, which `GroupTable` checks.
final class CountAccumulator: Accumulator {
    var cellSize: Int { 8 }

    func add(_ input: AccumulatorInput) {
        for row in input.rows {
            input.state(row, as: Int64.self).pointee &+= input.details[row].weight
        }
    }

    func write(_ cell: Cell, to writer: ValueWriter) {
        writer.append(integer: cell.load(as: Int64.self))
    }

    func merge(_ reader: inout ValueReader, into cell: Cell) {
        cell.assumingMemoryBound(to: Int64.self).pointee &+= reader.integer() ?? 0
    }

    func result(of cell: Cell, into column: Column, at row: Int) {
        column.set(row, integer: cell.load(as: Int64.self))
    }
}

/// What a sum does if it does not fit its type. Plans show the raw values.
enum SumOverflow: String { case error, sparkError, null, wrap }

/// SUM and AVG of integers and decimals. The sum has 192 bits, so only a result can overflow and
/// the order of the rows does not matter.
final class ExactSumAccumulator: Accumulator {
    private struct State {
        /// The sum is `low + carry * 2^128`.
        var low: Int128
        var carry: Int64
        var count: Int64

        @inline(__always)
        mutating func add(_ value: Int128) {
            let (sum, overflow) = low.addingReportingOverflow(value)
            low = sum
            if overflow { carry &+= value < 0 ? -1 : 1 }
        }

        @inline(__always)
        mutating func add(_ value: Int128, weight: Int64) {
            count &+= weight
            if weight == 1 { add(value) } else { addProduct(value, weight) }
        }

        private mutating func addProduct(_ value: Int128, _ weight: Int64) {
            let product = value.multipliedFullWidth(by: Int128(weight))
            let signed = Int128(truncatingIfNeeded: product.low)
            carry &+= Int64(truncatingIfNeeded: product.high) &+ (signed < 0 ? 1 : 0)
            add(signed)
        }
    }

    private let name: String
    private let isAverage: Bool
    private let inputScale: Int
    private let overflow: SumOverflow

    init(_ name: String, isAverage: Bool, _ type: SQLType, overflow: SumOverflow = .error) {
        self.overflow = overflow
        self.name = name
        self.isAverage = isAverage
        inputScale = type.scale
    }

    var cellSize: Int { MemoryLayout<State>.size }

    func add(_ input: AccumulatorInput) {
        let integers = input.values.integers
        let decimals = input.values.decimals
        let isDecimal = input.values.storage == .decimal
        for row in input.rows {
            input.state(row, as: State.self).pointee.add(
                isDecimal ? decimals[row] : Int128(integers[row]), weight: input.details[row].weight
            )
        }
    }

    func write(_ cell: Cell, to writer: ValueWriter) {
        let state = cell.load(as: State.self)
        writer.append(integer: state.count)
        writer.append(integer: state.carry)
        writer.append(decimal: state.low)
    }

    /// Encodes the cell of a sum, which is nil if it has overflowed.
    static func write(_ sum: Int128?, count: Int64, to writer: ValueWriter) {
        writer.append(integer: count)
        writer.append(integer: sum == nil ? 1 << 32 : 0)
        writer.append(decimal: sum ?? 0)
    }

    func merge(_ reader: inout ValueReader, into cell: Cell) {
        let state = cell.assumingMemoryBound(to: State.self)
        state.pointee.count &+= reader.integer() ?? 0
        state.pointee.carry &+= reader.integer() ?? 0
        state.pointee.add(reader.decimal() ?? 0)
    }

    func result(of cell: Cell, into column: Column, at row: Int) throws(DataError) {
        let state = cell.load(as: State.self)
        guard state.count > 0 else { return column.nulls[row] = true }
        func overflowed() throws(DataError) {
            switch overflow {
            case .error: throw .aggregateOverflow(name, column.type)
            case _ where column.type.isInterval && !name.hasPrefix("TRY_"):
                throw DataError(
                    "[INTERVAL_ARITHMETIC_OVERFLOW] the sum does not fit \(column.type.sparkName); "
                        + "use \(isAverage ? "try_avg" : "try_sum") to get NULL")
            case .sparkError:
                throw .ansi(
                    "ARITHMETIC_OVERFLOW",
                    "the result of \(name.lowercased()) does not fit \(column.type.sparkName)",
                    use: isAverage ? "try_avg" : "try_sum")
            case .null: column.nulls[row] = true
            case .wrap: column.set(row, integer: Int64(truncatingIfNeeded: state.low))
            }
        }
        guard state.carry == 0 else { return try overflowed() }
        let divisor = isAverage ? Int128(state.count) : 1
        if column.type.isInterval, overflow != .error {
            // Spark's sum must fit an interval, also for an average, which it rounds.
            let isMonths = column.type.isYearMonthInterval
            guard isMonths ? Int32(exactly: state.low) != nil : Int64(exactly: state.low) != nil,
                let value = Decimals.divide(state.low, by: divisor, shift: 0)
            else { return try overflowed() }
            return column.set(row, integer: Int64(value))
        }
        guard column.storage == .decimal else {
            guard let value = Int64(exactly: isAverage ? state.low / divisor : state.low) else {
                return try overflowed()
            }
            return column.set(row, integer: value)
        }
        let shift = column.type.scale - inputScale
        guard
            let value = isAverage
                ? Decimals.divide(state.low, by: divisor, shift: shift) : state.low,
            Decimals.fits(value, precision: column.type.digits.map { $0.whole + $0.scale } ?? 38)
        else { return try overflowed() }
        column.set(row, decimal: value)
    }
}
