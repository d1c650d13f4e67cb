internal import Glibc
internal import MillraceBase
internal import SQLEngine

/// The rows of a training set as the bins of their features, from which trees build histograms.
///
/// All features share one numbering of the bins. Dense data has a column of bytes for each feature.
/// Otherwise each row lists its bins, without those that hold zero.
struct BinnedSet: Sendable {
    /// A feature that can be split.
    struct Feature: Sendable {
        /// How its bins are divided.
        enum Kind { case continuous, ordered, unordered }

        let index: Int
        let kind: Kind
        /// The highest value of each continuous bin but the last.
        let thresholds: [Double]
        let bins: Range<Int>
        let zeroBin: Int

        @inline(__always) func bin(of value: Double) -> Int {
            guard kind == .continuous else { return bins.lowerBound + Int(value) }
            return bins.lowerBound + partitionPoint(thresholds.count) { thresholds[$0] < value }
        }
    }

    let set: TrainingSet
    private(set) var features: [Feature] = []
    /// The position in `features` for each of the set's features; -1 if it cannot be split.
    private(set) var places: [Int32]
    /// The position in `features` for each bin.
    private(set) var owners: [Int32] = []
    /// For each of `features`, the bin of each row, counted from its first; nil for sparse data.
    private(set) var columns: [UInt8]?
    private(set) var entries: [UInt32] = []
    /// Where each row starts in `entries`, and where the last one ends.
    private(set) var starts = [0]

    init(_ set: TrainingSet, _ settings: TreeSettings) throws {
        self.set = set
        places = Array(repeating: -1, count: set.size)
        let binCount = min(settings.maxBins, set.totalCount)
        // With more than two classes, all subsets of few categories are tried.
        let unorderedMax =
            settings.classCount ?? 0 > 2 ? Int(log2(Double(binCount / 2 + 1))) + 1 : 0
        var thresholds = try Self.thresholds(of: set, count: binCount - 1, settings)
        for index in 0..<set.size {
            let arity = settings.categories[index] ?? 0
            guard arity <= settings.maxBins else {
                throw set.inputs[0].error(
                    "has \(arity) categories in feature \(index), but maxBins is "
                        + "\(settings.maxBins); set maxBins to at least \(arity)")
            }
            let own = arity > 1 ? [] : thresholds[index]
            guard arity > 1 || !own.isEmpty else { continue }
            let bins = owners.count..<owners.count + (arity > 1 ? arity : own.count + 1)
            places[index] = Int32(features.count)
            owners += repeatElement(places[index], count: bins.count)
            features.append(
                Feature(
                    index: index,
                    kind: arity <= 1 ? .continuous : arity <= unorderedMax ? .unordered : .ordered,
                    thresholds: own, bins: bins, zeroBin: bins.lowerBound + own.count { $0 < 0 }))
        }
        thresholds = []
        try addRows()
    }

    private mutating func addRows() throws {
        let set = set
        let features = features
        let count = set.count
        guard features.count * count <= 4 * set.values.count,
            features.allSatisfy({ $0.bins.count <= 256 })
        else {
            var entries: [UInt32] = []
            var starts = [0]
            for row in 0..<count {
                try forEachBin(ofRow: row) {
                    if $1 != features[$0].zeroBin { entries.append(UInt32($1)) }
                }
                starts.append(entries.count)
            }
            self.entries = entries
            self.starts = starts
            return
        }

        var bytes = features.flatMap {
            repeatElement(UInt8($0.zeroBin - $0.bins.lowerBound), count: count)
        }
        let firsts = features.map(\.bins.lowerBound)
        for row in 0..<count {
            try forEachBin(ofRow: row) { bytes[$0 * count + row] = UInt8($1 - firsts[$0]) }
        }
        columns = bytes
    }

    /// Calls `body` for each value other than zero.
    @inline(__always)
    private func forEachBin(ofRow row: Int, _ body: (_ place: Int, _ bin: Int) -> Void) throws {
        try set.withRows { rows in
            try rows[row].forEach { feature, value in
                guard value != 0, case let place = Int(places[feature]), place >= 0 else { return }
                let arity = Double(features[place].bins.count)
                guard features[place].kind == .continuous || (value >= 0 && value < arity) else {
                    throw set.inputs[0].error(
                        "has the value \(value) in feature \(feature), whose metadata has "
                            + "\(Int(arity)) categories; fit its indexer on these rows")
                }
                body(place, features[place].bin(of: value))
            }
        }
    }

    /// At most `count` thresholds for each feature. A large input is sampled, as in Spark.
    private static func thresholds(
        of set: TrainingSet, count: Int, _ settings: TreeSettings
    ) throws -> [[Double]] {
        let share = Double(max(count * count, 20_000)) / Double(set.totalCount)
        // For each row, its weight and its number of values; then each feature and value.
        var sample: [Double] = []
        set.withRows { rows in
            for index in 0..<set.count where set.draw(forRow: index, seed: settings.seed) < share {
                let start = sample.count
                sample += [set.weights[index], 0]
                rows[index].forEach { if $1 != 0 { sample += [Double($0), $1] } }
                sample[start + 1] = Double((sample.count - start - 2) / 2)
            }
        }
        var columns = [[(value: Double, weight: Double)]](repeating: [], count: set.size)
        var total = 0.0
        var sampled = 0
        for part in try set.gather(consume sample) {
            var start = 0
            while start < part.count {
                let weight = part[start]
                let end = start + 2 + 2 * Int(part[start + 1])
                for place in stride(from: start + 2, to: end, by: 2) {
                    columns[Int(part[place])].append((part[place + 1], weight))
                }
                total = total + weight
                sampled = sampled + 1
                start = end
            }
        }
        return columns.map { column in
            guard !column.isEmpty else { return [] }
            let zeros = column.reduce(total) { $0 - $1.weight }
            var distinct: [(value: Double, weight: Double)] = []
            let all = column + (column.count < sampled ? [(0, zeros)] : [])
            for entry in all.sorted(by: { $0.value < $1.value }) {
                if distinct.last?.value != entry.value { distinct.append((entry.value, 0)) }
                distinct[distinct.count - 1].weight += entry.weight
            }
            // Each threshold is the midpoint nearest to a multiple of this weight.
            let stride = total / Double(count + 1)
            var result = [Double]()
            var below = distinct[0].weight
            var target = stride
            for place in 1..<distinct.count {
                let next = below + distinct[place].weight
                if distinct.count <= count + 1 || abs(below - target) < abs(next - target) {
                    result.append(distinct[place - 1].value / 2 + distinct[place].value / 2)
                    target += stride
                }
                below = next
            }
            return result
        }
    }
}
