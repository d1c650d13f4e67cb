internal import Glibc

/// How mixed the labels of a node are.
package enum Impurity: String, Codable, Sendable {
    case gini, entropy, variance

    /// - Parameter statistics: As in `Tree.statistics`.
    @inline(__always) func weight(_ statistics: UnsafeBufferPointer<Double>) -> Double {
        self == .variance ? statistics[0] : statistics.reduce(0, +)
    }

    @inline(__always) func of(_ statistics: UnsafeBufferPointer<Double>) -> Double {
        let total = weight(statistics)
        guard total > 0 else { return 0 }
        switch self {
        case .variance: return (statistics[2] - statistics[1] * statistics[1] / total) / total
        case .gini: return statistics.reduce(1) { $0 - ($1 / total) * ($1 / total) }
        case .entropy:
            return statistics.reduce(0) { $1 > 0 ? $0 - $1 / total * log2($1 / total) : $0 }
        }
    }
}

/// Finds the best division of a node in its histogram, by Spark's rules.
final class SplitFinder {
    struct Split {
        var gain = 0.0
        var place = -1
        /// The feature's bins that go left, counted from its first.
        var left: [Int] = []
    }

    private typealias Sums = UnsafeMutablePointer<Double>

    private let data: BinnedSet
    private let settings: TreeSettings
    /// The statistics of a bin, followed by the number of its rows.
    private let width: Int
    /// The sums of the node, and of the two sides of a split.
    private let total: Sums
    private let left: Sums
    private let right: Sums
    private let leastWeight: Double

    init(_ data: BinnedSet, _ settings: TreeSettings, width: Int) {
        self.data = data
        self.settings = settings
        self.width = width
        total = .allocate(capacity: 3 * width)
        total.initialize(repeating: 0, count: 3 * width)
        left = total + width
        right = total + 2 * width
        leastWeight = settings.leastWeightFraction * data.set.totalWeight
    }

    deinit { total.deallocate() }

    private func statistics(_ sums: Sums) -> UnsafeBufferPointer<Double> {
        UnsafeBufferPointer(start: sums, count: width - 1)
    }

    /// - Parameter histogram: The bins of the features at `places`. Those that hold zero are empty.
    /// - Returns: nil if no division is allowed.
    func best(
        among places: [Int], in histogram: UnsafeMutablePointer<Double>, of sums: [Double],
        impurity: Double
    ) -> Split? {
        total.update(from: sums, count: width)
        var best = Split()
        var first = histogram
        for place in places {
            let bins = data.features[place].bins
            let zero = first + (data.features[place].zeroBin - bins.lowerBound) * width
            for part in 0..<width {
                zero[part] = (0..<bins.count).reduce(total[part]) { $0 - first[$1 * width + part] }
            }
            if zero[width - 1] == 0 { zero.update(repeating: 0, count: width) }
            if zero[width - 1] < total[width - 1] { trySplits(of: place, first, impurity, &best) }
            first += bins.count * width
        }
        return best.place < 0 ? nil : best
    }

    private func trySplits(of place: Int, _ first: Sums, _ impurity: Double, _ best: inout Split) {
        let kind = data.features[place].kind
        let bins = data.features[place].bins
        func add(_ bin: Int) { for part in 0..<width { left[part] += first[bin * width + part] } }
        // The first split is kept if the gains differ only by rounding.
        func isBest() -> Bool {
            guard let gain = gain(impurity), gain > best.gain + 1e-12 * impurity else {
                return false
            }
            best.gain = gain
            best.place = place
            return true
        }
        guard kind != .unordered else {
            for subset in 1..<1 << (bins.count - 1) {
                let members = (0..<bins.count).filter { subset >> $0 & 1 == 1 }
                left.update(repeating: 0, count: width)
                members.forEach(add)
                if isBest() { best.left = members }
            }
            return
        }
        var order: [Int]?
        if kind == .ordered {
            let ranks = (0..<bins.count).map { rank(of: first + $0 * width) }
            order = ranks.indices.sorted { (ranks[$0], $0) < (ranks[$1], $1) }
        }
        left.update(repeating: 0, count: width)
        var length = 0
        for position in 0..<bins.count - 1 {
            let bin = order?[position] ?? position
            guard first[bin * width + width - 1] > 0 else { continue }
            add(bin)
            if isBest() { length = position + 1 }
        }
        if length > 0 { best.left = order.map { Array($0[..<length]) } ?? Array(0..<length) }
    }

    /// Orders the categories of a feature.
    private func rank(of bin: Sums) -> Double {
        let own = statistics(bin)
        guard settings.impurity.weight(own) != 0 else { return .infinity }
        guard let classes = settings.classCount else { return own[1] / own[0] }
        return classes > 2 ? settings.impurity.of(own) : own[classes - 1]
    }

    /// The gain of dividing the node into `left` and the rest; nil if that is not allowed.
    @inline(__always) private func gain(_ impurity: Double) -> Double? {
        for part in 0..<width { right[part] = total[part] - left[part] }
        let measure = settings.impurity
        let sides = (statistics(left), statistics(right))
        let weights = (measure.weight(sides.0), measure.weight(sides.1))
        guard min(left[width - 1], right[width - 1]) >= Double(settings.leastRows),
            min(weights.0, weights.1) >= leastWeight
        else { return nil }
        let sum = weights.0 + weights.1
        let gain =
            impurity - weights.0 / sum * measure.of(sides.0) - weights.1 / sum * measure.of(sides.1)
        return gain >= settings.leastGain ? gain : nil
    }
}
