internal import MillraceStreams
internal import SQLValues

// The argument of the aggregates of two numbers, and the means of those numbers.
extension AggregateFunction {
    /// Encodes two doubles for a `Fold`. It is NULL if either is, so that the row is skipped.
    ///
    /// If one is cast from a decimal, the ANSI mode follows, and the digits and the scale of each.
    /// Checkpoints hold the text with the casts.
    static let pair = Kernel(compiled: "PAIR", traits: .neverFails) { compiler, site in
        let operands = site.operands.map { value in
            let isCast = value.kind == .cast(orNull: false)
            return isCast && value.operands[0].type.storage == .decimal ? value.operands[0] : value
        }
        let scales = operands.map { $0.type.storage == .decimal ? $0.type.scale : nil }
        let hasDecimal = scales.contains { $0 != nil }
        let isANSI = site.frame.settings.isANSI

        let encode = site.building { call, output in
            for (index, scale) in scales.enumerated() {
                let converted = scale.map { Decimals.double(call.decimal(index), scale: $0) }
                output.append(real: converted ?? call.real(index))
            }
            guard hasDecimal else { return }

            output.append(integer: isANSI ? 1 : 0)
            for (index, scale) in scales.enumerated() {
                output.append(decimal: scale == nil ? 0 : call.decimal(index))
                output.append(integer: Int64(scale ?? -1))
            }
        }
        return compiler.apply(operands, type: site.type, encode)
    }

    static let pairMeans = pairMean("REGR_AVGY", of: 0) + pairMean("REGR_AVGX", of: 1)

    private static func pairMean(_ name: String, of index: Int) -> [AggregateFunction] {
        let method = Method.ordered(.all) { call, _, _ in
            FoldAccumulator(PairMean(index: index, type: call.type))
        }
        return spark([name], method) { call throws(ScriptError) in
            let both = pair.call(try call.converted([.double, .double]), .array(.double))
            guard case .decimal(let precision, let scale) = call.operands[index].type else {
                return ([both], [], .double)
            }

            let type = SQLType.decimal(precision: min(precision + 4, 38), scale: min(scale + 4, 38))
            return ([both], [], type)
        }
    }
}

/// The average of one number of each pair.
private struct PairMean: Fold {
    /// The sum is that of `digits` and `real`. An overflow of `digits` makes `real` infinite.
    struct State: BitwiseCopyable {
        var digits: Int128 = 0
        var real = 0.0
        var count: Int64 = 1
        var scale: Int32 = 0
        var isANSI: Int32 = 1
    }

    let index: Int
    let type: SQLType

    func state(of values: Column, at row: Int) -> State {
        var reader = ValueReader(values.strings[row])
        let first = reader.real() ?? 0
        let second = reader.real() ?? 0
        let inexact = State(real: index == 0 ? first : second)
        guard type.storage == .decimal, !reader.isAtEnd else { return inexact }

        var exact = State(isANSI: reader.integer() == 1 ? 1 : 0)
        for _ in 0...index {
            exact.digits = reader.decimal() ?? 0
            exact.scale = Int32(reader.integer() ?? -1)
        }
        return exact.scale < 0 ? inexact : exact
    }

    func state(fromReleased bytes: UnsafeRawBufferPointer) -> State? {
        guard bytes.count == MemoryLayout<CoMoments.State>.size else { return nil }

        let old = bytes.loadUnaligned(as: CoMoments.State.self)
        let mean = index == 0 ? old.meanY : old.meanX
        return State(real: mean * old.count, count: Int64(saturating: old.count))
    }

    func merged(_ left: State, _ right: State) -> State {
        let scale = max(left.scale, right.scale)
        var sum = State(
            real: left.real + right.real, count: left.count &+ right.count, scale: scale,
            isANSI: min(left.isANSI, right.isANSI))
        guard left.digits != 0 || right.digits != 0 else { return sum }

        // An edit of the query can change the scale.
        if let old = Decimals.rescale(left.digits, from: Int(left.scale), to: Int(scale)),
            let new = Decimals.rescale(right.digits, from: Int(right.scale), to: Int(scale)),
            case (let digits, false) = old.addingReportingOverflow(new)
        {
            sum.digits = digits
        } else {
            sum.real = .infinity
        }
        return sum
    }

    func result(_ state: State?) throws(DataError) -> SQLValue {
        guard let state else { return .null }
        guard case .decimal(let precision, let scale) = type else {
            let exact = Decimals.double(state.digits, scale: Int(state.scale))
            return .real((state.real + exact) / Double(state.count))
        }

        // The part in `real` is from constants or from an earlier version.
        let places = max(scale - 4, min(Int(state.scale), scale))
        if state.real.isFinite, let rest = Decimals.from(state.real, scale: places),
            let digits = Decimals.rescale(state.digits, from: Int(state.scale), to: places),
            case (let sum, false) = digits.addingReportingOverflow(rest),
            let mean = Decimals.divide(sum, by: Int128(state.count), shift: scale - places),
            Decimals.fits(mean, precision: precision)
        {
            return .decimal(mean)
        }

        guard state.isANSI == 1 else { return .null }
        throw .ansi("ARITHMETIC_OVERFLOW", "the mean does not fit \(type.sparkName)", use: nil)
    }
}
