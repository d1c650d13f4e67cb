internal import SQLEngine

/// The weighted statistics of each feature. Only values other than zero cost time.
package struct Moments {
    private struct Sums {
        var weight = 0.0
        var mean = 0.0
        var squaredDeviations = 0.0
        var low = Double.infinity
        var high = -Double.infinity
        var count = 0
        var positiveCount = 0
    }

    private var sums: [Sums]
    package private(set) var count = 0
    private(set) var weight = 0.0
    private var squaredWeights = 0.0

    init(size: Int) { sums = Array(repeating: Sums(), count: size) }

    /// The statistics of the first column.
    package init(_ rows: InputRows) throws {
        self.init(size: 0)
        try rows.forEachVector { vector, _, _ in
            if count == 0 {
                try rows.limits.require(bytes: 96 * vector.size, for: "the size of the vectors")
                self = Moments(size: vector.size)
            }
            vector.withRow { add($0, weight: 1) }
        }
    }

    /// Welford's method, which gives a constant feature a variance of exactly zero.
    mutating func add(_ row: Row, weight: Double) {
        guard weight > 0 else { return }
        count = count + 1
        self.weight = self.weight + weight
        squaredWeights += weight * weight
        row.forEach { feature, value in
            guard value != 0 else { return }
            var own = sums[feature]
            let deviation = value - own.mean
            own.weight += weight
            own.mean = own.count == 0 ? value : own.mean + weight * deviation / own.weight
            own.squaredDeviations += weight * (value - own.mean) * deviation
            if value < own.low { own.low = value }
            if value > own.high { own.high = value }
            own.count = own.count + 1
            own.positiveCount = own.positiveCount + (value > 0 ? 1 : 0)
            sums[feature] = own
        }
    }

    /// For `init(merging:)`.
    var numbers: [Double] {
        [Double(count), weight, squaredWeights]
            + sums.flatMap {
                [
                    $0.weight, $0.mean, $0.squaredDeviations, $0.low, $0.high, Double($0.count),
                    Double($0.positiveCount),
                ]
            }
    }

    /// Chan's method, which also keeps the variance of a constant feature at zero.
    init(merging parts: [[Double]]) {
        self.init(size: (parts[0].count - 3) / 7)
        for part in parts {
            count += Int(part[0])
            weight += part[1]
            squaredWeights += part[2]
            for feature in sums.indices {
                let other = Array(part[(3 + 7 * feature)...].prefix(7))
                guard other[0] > 0 else { continue }
                var own = sums[feature]
                let deviation = other[1] - own.mean
                let share = other[0] / (own.weight + other[0])
                own.squaredDeviations += other[2] + deviation * own.weight * share * deviation
                own.mean += deviation * share
                own.weight += other[0]
                own.low = min(own.low, other[3])
                own.high = max(own.high, other[4])
                own.count += Int(other[5])
                own.positiveCount += Int(other[6])
                sums[feature] = own
            }
        }
    }

    package var means: [Double] { sums.map { $0.mean * ($0.weight / weight) } }
    package var minima: [Double] { sums.map { $0.count < count ? min($0.low, 0) : $0.low } }
    package var maxima: [Double] { sums.map { $0.count < count ? max($0.high, 0) : $0.high } }
    package var positiveCounts: [Int] { sums.map(\.positiveCount) }

    /// - Parameter isUnbiased: Whether it divides by n - 1 instead of n.
    package func deviations(isUnbiased: Bool) -> [Double] {
        let divisor = isUnbiased ? weight - squaredWeights / weight : weight
        return sums.map {
            let zeros = $0.mean * $0.mean * $0.weight * (weight - $0.weight) / weight
            let variance = divisor > 0 ? ($0.squaredDeviations + zeros) / divisor : 0
            return variance < 0 ? 0 : variance.squareRoot()
        }
    }
}
