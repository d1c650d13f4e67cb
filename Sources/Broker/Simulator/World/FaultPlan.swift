internal import MillraceBase

/// What goes wrong on purpose.
enum Fault: CaseIterable {
    /// The process dies; the kernel keeps what it wrote.
    case kill
    case killAll
    /// The host dies; what was not synced is lost.
    case crash
    /// The host dies, and its disk with it.
    case loseDisk
    /// A write or a sync fails, once or from then on.
    case breakDisk
    case fillDisk
    /// Bits of records turn over on the disk.
    case flipBits
    /// SIGSTOP, and later SIGCONT.
    case pause
    /// SIGTERM.
    case stop
    /// No way to the host, nor from it.
    case isolate
    case cutOneWay
    /// Two hosts do not hear each other, and all others do.
    case cutPair
    case split
}

/// Which faults come how often. Each kind is off in some runs, so that rare combinations are not
/// drowned by common ones.
struct FaultPlan {
    private var weights: [(fault: Fault, weight: Int)] = []
    /// Mean nanoseconds between faults.
    private var every: Int64
    private var longest: Int64
    private let togetherPerCent: Int
    /// Of a hundred requests that change who is in sync so many are held up, and somebody falls
    /// meanwhile.
    private let ambushPerCent: Int

    init(patienceMs: Int, random: inout SeededGenerator) {
        for fault in Fault.allCases where Int.random(in: 0..<3, using: &random) > 0 {
            weights.append((fault, random.pick([1, 3, 10])))
        }
        every = Plan.ms * Int64(random.pick([500, 2000, 5000]))
        longest = Plan.ms * Int64(patienceMs * random.pick([1, 4]))
        togetherPerCent = random.pick([0, 30, 60])
        ambushPerCent = random.pick([0, 5, 20])
    }

    /// So that what was decided meanwhile is old when the fault is mended.
    mutating func lastLonger() { longest *= 5 }

    /// Replaces the planned faults with frequent faults of one kind.
    mutating func concentrate(on fault: Fault) {
        (weights, every) = ([(fault, 1)], 2 * longest)
        lastLonger()
    }

    func isAmbush(using random: inout SeededGenerator) -> Bool {
        ambushPerCent > 0 && Int.random(in: 0..<100, using: &random) < ambushPerCent
    }

    /// Until the next fault. Some come together: what one of them brings about is still under way
    /// when the next befalls it.
    func pause(using random: inout SeededGenerator) -> Int64 {
        let isTogether = Int.random(in: 0..<100, using: &random) < togetherPerCent
        return Self.spread(isTogether ? every / 4 : 2 * every, isTogether, using: &random)
    }

    /// How long a fault lasts: as often some milliseconds as some seconds.
    func length(using random: inout SeededGenerator) -> Int64 {
        Self.spread(longest, Bool.random(using: &random), using: &random)
    }

    /// - Parameter isEven: over the orders of magnitude, not over the time.
    private static func spread(
        _ most: Int64, _ isEven: Bool, using random: inout SeededGenerator
    ) -> Int64 {
        let most = isEven ? most >> Int64.random(in: 0..<9, using: &random) : most
        return Int64.random(in: Plan.ms...max(most, 2 * Plan.ms), using: &random)
    }

    func fault(using random: inout SeededGenerator) -> Fault? {
        let sum = weights.reduce(0) { $0 + $1.weight }
        guard sum > 0 else { return nil }
        var choice = Int.random(in: 0..<sum, using: &random)
        for (fault, weight) in weights {
            choice -= weight
            if choice < 0 { return fault }
        }
        return nil
    }
}
