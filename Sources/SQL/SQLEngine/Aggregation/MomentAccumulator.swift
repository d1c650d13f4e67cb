internal import MillraceStreams
internal import SQLValues

/// SUM and AVG of floating-point numbers, and the variances and standard deviations of all numbers.
///
/// The sums of the values and of their squares are exact, so neither a retraction nor a large mean
/// causes an error. NaNs and infinities are counted separately, so they can be retracted.
final class MomentAccumulator: Accumulator {
    /// What the result is.
    enum Statistic: Equatable {
        case sum, average
        case variance(isSample: Bool)
        case deviation(isSample: Bool)
    }

    private struct State {
        var count: Int64
        /// The values that are +Infinity or NaN.
        var positiveInfinities: Int64
        /// The values that are -Infinity or NaN.
        var negativeInfinities: Int64
        var sum: ExactReal
        /// The cell of a sum or an average ends before it.
        var squares: ExactReal
    }

    private let name: String
    private let inputScale: Int
    private let isSum: Bool
    private let hasSquares: Bool
    private let isSample: Bool
    private let isRoot: Bool

    /// Whether a stored sum has only 106 bits, as in a query without `OptimizerPass.exactSums`.
    private let roundsState: Bool
    private let arena: Arena
    private let scratch = Arena()

    init(
        _ name: String, _ statistic: Statistic, _ type: SQLType, roundsState: Bool, arena: Arena
    ) {
        self.roundsState = roundsState
        self.arena = arena
        self.name = name
        inputScale = type.scale
        isSum = statistic == .sum
        switch statistic {
        case .sum, .average:
            hasSquares = false
            isSample = false
            isRoot = false
        case .variance(let sample):
            hasSquares = true
            isSample = sample
            isRoot = false
        case .deviation(let sample):
            hasSquares = true
            isSample = sample
            isRoot = true
        }
    }

    var cellSize: Int { MemoryLayout<State>.size - (hasSquares ? 0 : MemoryLayout<ExactReal>.size) }

    func add(_ input: AccumulatorInput) {
        let values = input.values
        let storage = input.values.storage
        let arena = arena
        for row in input.rows {
            let state = input.state(row, as: State.self)
            let weight = input.details[row].weight
            let value =
                switch storage {
                case .real: WideReal(high: values.reals[row])
                case .decimal: WideReal(values.decimals[row])
                default: WideReal(Int128(values.integers[row]))
                }
            state.pointee.count &+= weight
            guard value.high.isFinite else {
                if value.high != -.infinity { state.pointee.positiveInfinities &+= weight }
                if value.high != .infinity { state.pointee.negativeInfinities &+= weight }
                continue
            }
            if weight == 1, value.low == 0 {
                state.pointee.sum.add(value.high, in: arena)
                if hasSquares {
                    state.pointee.squares.addProduct(value.high, value.high, in: arena)
                }
            } else {
                add(value, weight: Double(weight), to: state)
            }
        }
    }

    private func add(_ value: WideReal, weight: Double, to state: UnsafeMutablePointer<State>) {
        func addSquare(_ left: Double, _ right: Double) {
            let product = left * right
            state.pointee.squares.addProduct(product, weight, in: arena)
            state.pointee.squares.addProduct(
                (-product).addingProduct(left, right), weight, in: arena)
        }
        state.pointee.sum.addProduct(value.high, weight, in: arena)
        if hasSquares { addSquare(value.high, value.high) }
        guard value.low != 0 else { return }

        state.pointee.sum.addProduct(value.low, weight, in: arena)
        guard hasSquares else { return }
        addSquare(2 * value.high, value.low)
        addSquare(value.low, value.low)
    }

    func write(_ cell: Cell, to writer: ValueWriter) {
        func write(_ sum: ExactReal) {
            if roundsState { sum.rounded.write(to: writer) } else { sum.write(to: writer) }
        }
        let state = cell.assumingMemoryBound(to: State.self)
        writer.append(integer: state.pointee.count)
        writer.append(integer: state.pointee.positiveInfinities)
        writer.append(integer: state.pointee.negativeInfinities)
        write(state.pointee.sum)
        if hasSquares { write(state.pointee.squares) }
    }

    /// Encodes the cell of a sum or an average.
    static func write(_ sum: Double, count: Int64, to writer: ValueWriter) {
        write(WideReal(high: sum), count: count, to: writer)
    }

    /// Encodes the cell of a variance.
    /// - Parameter squares: The sum of the squared deviations from the mean.
    static func write(mean: Double, squares: Double, count: Int64, to writer: ValueWriter) {
        guard mean.isFinite, squares.isFinite else {
            write(.nan, count: count, to: writer)
            return WideReal(high: 0).write(to: writer)
        }

        let sum = WideReal(high: mean) * WideReal(high: Double(count))
        write(sum, count: count, to: writer)

        var total = ExactReal()
        let arena = Arena()
        total.addProduct(sum.high, mean, in: arena)
        total.addProduct(sum.low, mean, in: arena)
        total.add(squares, in: arena)
        withExtendedLifetime(arena) { total.write(to: writer) }
    }

    private static func write(_ sum: WideReal, count: Int64, to writer: ValueWriter) {
        writer.append(integer: count)
        writer.append(integer: sum.high.isNaN || sum.high == .infinity ? 1 : 0)
        writer.append(integer: sum.high.isNaN || sum.high == -.infinity ? 1 : 0)
        (sum.high.isFinite ? sum : WideReal(high: 0)).write(to: writer)
    }

    func merge(_ reader: inout ValueReader, into cell: Cell) {
        let state = cell.assumingMemoryBound(to: State.self)
        state.pointee.count &+= reader.integer() ?? 0
        state.pointee.positiveInfinities &+= reader.integer() ?? 0
        state.pointee.negativeInfinities &+= reader.integer() ?? 0
        state.pointee.sum.merge(&reader, in: arena)
        if hasSquares { state.pointee.squares.merge(&reader, in: arena) }
    }

    func result(of cell: Cell, into column: Column, at row: Int) throws(DataError) {
        let state = cell.assumingMemoryBound(to: State.self)
        guard state.pointee.count > (hasSquares && isSample ? 1 : 0) else {
            return column.nulls[row] = true
        }
        let isAbove = state.pointee.positiveInfinities > 0
        let isBelow = state.pointee.negativeInfinities > 0
        if isAbove || isBelow {
            let infinity: Double = isAbove ? .infinity : -.infinity
            return column.set(row, real: hasSquares || isAbove && isBelow ? .nan : infinity)
        }
        var value = hasSquares ? spread(of: state.pointee) : state.pointee.sum.rounded.high
        if !hasSquares, !isSum { value /= Double(state.pointee.count) }
        if column.type == .float { value = Double(Float(value)) }
        guard value.isFinite else { throw .aggregateOverflow(name, column.type) }
        if column.storage == .real {
            column.set(row, real: value)
        } else if let integer = Int64(exactly: value.rounded(.towardZero)),
            column.type.integerRange?.contains(integer) == true
        {
            column.set(row, integer: integer)
        } else if column.storage == .decimal,
            let decimal = Decimals.from(value, scale: column.type.scale),
            Decimals.fits(decimal, precision: 38)
        {
            column.set(row, decimal: decimal)
        } else {
            throw .aggregateOverflow(name, column.type)
        }
    }

    /// The variance or the standard deviation.
    private func spread(of state: State) -> Double {
        let count = Double(state.count)
        let sum = state.sum.rounded
        let total = state.squares.rounded * WideReal(high: count)
        var difference = total
        difference.add(sum * WideReal(high: -sum.high, low: -sum.low))
        if roundsState {
            // A smaller difference is rounding error: the values are equal.
            if difference.high < total.high * 1e-29 { return 0 }
        } else if difference.high < total.high * 1e-13 {
            difference = ExactReal.spread(
                count: count, sum: state.sum, squares: state.squares, in: scratch)
            if scratch.byteCount > 0 { scratch.reset() }
        }
        if difference.high <= 0 { return 0 }
        let variance = difference.high / (count * (isSample ? count - 1 : count))
        let unit = Double(Decimals.power(inputScale))
        return isRoot ? variance.squareRoot() / unit : variance / (unit * unit)
    }
}
