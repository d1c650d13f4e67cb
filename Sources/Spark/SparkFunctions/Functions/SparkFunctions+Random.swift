internal import Glibc
internal import MillraceBase
internal import MillraceStreams
internal import SQLValues

// Random values and row numbers. In a batch query, a seed gives the sequence of Spark's first
// partition. A streaming query draws a new seed at each start, as Spark does in each trigger.
extension SparkFunctions {
    static let random: [ScalarFunction] = [
        drawing(["RAND", "RANDOM"], .double, kernel: fractions),
        // The `rand` of `DataFrame.sample`, which keeps its seed on the static side of a join.
        .rewrite("SAMPLE", isOperator: true, dialects: [.spark]) { call throws(ScriptError) in
            let seed = call.operands.first?.literalValue?.integerValue
            return kernel("RAND", seed: seed, keepsSeed: true, fractions).call([], .double)
        },
        drawing(["RANDN"], .double) { _, seed in
            var generator = XORShift(seed: seed)
            return { $0.set(real: generator.normal()) }
        },
        drawing(["UUID"], .string) { site, seed in
            var generator = MersenneTwister(seed: seed)
            return site.building { _, output in
                let high = generator.next() & ~0xF000 | 0x4000
                let low = generator.next() & ~(3 << 62) | 1 << 63
                for index in 0..<16 {
                    if [4, 6, 8, 10].contains(index) { output.append(ascii: "-") }
                    let word = index < 8 ? high : low
                    output.append(
                        hexadecimal: UInt8(truncatingIfNeeded: word >> (56 - index % 8 * 8)))
                }
            }
        },
        .spark("UNIFORM", to: uniform), .spark("RANDSTR", to: randomText),
        .spark("MONOTONICALLY_INCREASING_ID") { call throws(ScriptError) in
            try call.expect(0...0)
            return Kernel(call.name, traits: [.nondeterministic, .random], row: rowNumbers).call(
                [], .bigint)
        },
        // The default index of pyspark.pandas, which has no gaps between partitions.
        .rewrite("ROW_SEQUENCE", isOperator: true, dialects: [.spark]) { call throws(ScriptError) in
            Kernel(call.name, traits: [.nondeterministic, .random], row: rowNumbers).call(
                [], .bigint)
        },
    ]

    @Sendable private static func fractions(_: FunctionFactory, seed: Int64) -> RowFunction {
        var generator = XORShift(seed: seed)
        return { $0.set(real: generator.uniform()) }
    }

    private static func uniform(_ call: FunctionCall) throws(ScriptError) -> BoundExpression {
        try call.expect(2...3)
        let bounds = try [0, 1].map { index throws(ScriptError) in
            guard call.constant(index) != nil else { throw call.mismatch(index, "a constant") }
            return try call.number(index)
        }
        let fractional = Set(bounds.map(\.type).filter { !$0.isInteger })
        let type =
            fractional.count == 1
            ? fractional.first : Functions.commonType(bounds[0].type, bounds[1].type)
        let low = try call.cast(bounds[0], to: .double)
        let high = try call.cast(bounds[1], to: .double)
        let draw = try call.resolve("RAND", Array(call.operands.dropFirst(2)))
        let offset = try call.resolve("*", [try call.resolve("-", [high, low]), draw])
        return try call.cast(try call.resolve("+", [low, offset]), to: type ?? .double)
    }

    private static func randomText(_ call: FunctionCall) throws(ScriptError) -> BoundExpression {
        let operands = try call.converted([.int, .bigint], optional: 1)
        guard let value = Functions.constant(operands[0], in: call.settings),
            case let length = value.integerValue ?? 0, (0...16 << 20).contains(length)
        else {
            throw ScriptError(
                "[DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE] the length of randstr must be a constant "
                    + "from 0 to \(16 << 20)")
        }
        let letters = Array("0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ".utf8)
        return try draw(call, seed: operands.dropFirst().first, .string) { site, seed in
            var generator = XORShift(seed: seed)
            return site.building { _, output in
                for _ in 0..<length {
                    let number = Int32(truncatingIfNeeded: generator.next(bits: 32))
                    output.append(byte: letters[Int(abs(number % 62))])
                }
            }
        }
    }

    /// SparkPlans adds the row's partition as an operand, and then orders the rows by it.
    private static func rowNumbers(_ site: FunctionFactory) -> RowFunction {
        let hasGaps = !site.operands.isEmpty && site.name != "ROW_SEQUENCE"
        var next = site.lane << 33
        let isRefused = site.frame.settings.outputMode != nil && site.operands.isEmpty
        return { call in
            guard !isRefused else {
                throw DataError(
                    "monotonically_increasing_id is not supported in a streaming query; use "
                        + "uuid, or the partition and offset of the record")
            }

            if hasGaps { next = max(next, call.integer(0) << 33) }
            call.set(integer: next)
            next += 1
        }
    }

    private typealias Seeded = @Sendable (FunctionFactory, _ seed: Int64) -> RowFunction

    /// A function whose only argument is an optional seed.
    private static func drawing(_ names: [String], _ type: SQLType, kernel row: @escaping Seeded)
        -> ScalarFunction
    {
        .spark(names: names) { call throws(ScriptError) in
            try draw(call, seed: try call.converted([.bigint], optional: 1).first, type, row)
        }
    }

    /// Each call gets its own kernel, so that no two calls are merged. The seed is not an operand,
    /// because the client draws it anew in each run and a checkpoint must still match the plan.
    private static func draw(
        _ call: FunctionCall, seed operand: BoundExpression?, _ type: SQLType,
        _ row: @escaping Seeded
    ) throws(ScriptError) -> BoundExpression {
        let value = operand.flatMap { Functions.constant($0, in: call.settings) }
        if operand != nil, value == nil {
            throw call.mismatch(call.operands.count - 1, "a constant")
        }
        return kernel(call.name, seed: value.map { $0.integerValue ?? 0 }, row).call([], type)
    }

    private static func kernel(
        _ name: String, seed: Int64?, keepsSeed: Bool = false, _ row: @escaping Seeded
    ) -> Kernel {
        // A batch DataFrame gives the same values in each action. A stream differs in each run.
        let seed = seed ?? .random(in: .min ... .max)
        let next: @Sendable () -> Kernel = { kernel(name, seed: nil, row) }
        return Kernel(
            name, traits: [.nondeterministic, .random], withNewSeed: keepsSeed ? nil : next
        ) { site in
            let given = site.frame.settings.outputMode == nil ? seed : nil
            return row(site, (given ?? .random(in: .min ... .max)) &+ site.lane)
        }
    }
}

extension Kernel {
    package var numbersRows: Bool {
        name == "MONOTONICALLY_INCREASING_ID" || name == "ROW_SEQUENCE"
    }
}

extension FunctionFactory {
    fileprivate var lane: Int64 { Int64(frame.context?.wiring.lane ?? 0) }
}

/// Spark's generator for `rand` and `randn`.
private struct XORShift {
    private var state: UInt64
    private var spare: Double?

    init(seed: Int64) {
        state = withUnsafeBytes(of: seed.bigEndian) { raw in
            let bytes = raw.assumingMemoryBound(to: UInt8.self)
            let low = Murmur3.sparkHash(bytes, seed: 0x3C07_4A61)
            return UInt64(Murmur3.sparkHash(bytes, seed: low)) << 32 | UInt64(low)
        }
    }

    mutating func next(bits: Int) -> UInt64 {
        state ^= state << 21
        state ^= state >> 35
        state ^= state << 4
        return state & (1 << bits - 1)
    }

    mutating func uniform() -> Double { Double(next(bits: 26) << 27 + next(bits: 27)) * 0x1p-53 }

    /// The polar method, which gives two values at a time.
    mutating func normal() -> Double {
        if let value = spare.take() { return value }
        while true {
            let first: Double = 2 * uniform() - 1
            let second: Double = 2 * uniform() - 1
            let square: Double = first * first + second * second
            guard square < 1, square > 0 else { continue }
            let factor: Double = (-2 * log(square) / square).squareRoot()
            spare = second * factor
            return first * factor
        }
    }
}

/// MT19937 with the seed as a key of two words, which is Spark's generator for `uuid`.
private struct MersenneTwister {
    private var words: [UInt32] = [19_650_218]
    private var index = 0

    init(seed: Int64) {
        for count in UInt32(1)..<624 {
            let last = words[words.count - 1]
            words.append(1_812_433_253 &* (last ^ last >> 30) &+ count)
        }
        let key = [UInt32(truncatingIfNeeded: seed >> 32), UInt32(truncatingIfNeeded: seed)]
        var place = 1
        for step in 0..<1247 {
            let last = words[place - 1] ^ words[place - 1] >> 30
            if step < 624 {
                words[place] =
                    (words[place] ^ (last &* 1_664_525)) &+ key[step % 2] &+ UInt32(step % 2)
            } else {
                words[place] = (words[place] ^ (last &* 1_566_083_941)) &- UInt32(place)
            }
            place += 1
            if place == 624 {
                words[0] = words[623]
                place = 1
            }
        }
        words[0] = 1 << 31
    }

    private mutating func nextWord() -> UInt64 {
        let joined: UInt32 = words[index] & 0x8000_0000 | words[(index + 1) % 624] & 0x7FFF_FFFF
        var word: UInt32 = words[(index + 397) % 624] ^ joined >> 1
        if joined & 1 == 1 { word ^= 0x9908_B0DF }
        words[index] = word
        index = (index + 1) % 624
        word ^= word >> 11
        word ^= word << 7 & 0x9D2C_5680
        word ^= word << 15 & 0xEFC6_0000
        return UInt64(word ^ word >> 18)
    }

    mutating func next() -> UInt64 { nextWord() << 32 | nextWord() }
}
