internal import Glibc
internal import MillraceBase
internal import MillraceKernels

/// Lloyd's algorithm from the centers of greedy k-means++. For a large input, those are chosen
/// among the candidates of k-means||, which needs only a few passes.
package struct KMeansFit {
    package private(set) var centers: Centers
    /// The weighted sum of the distances in the last iteration.
    package private(set) var cost = 0.0
    package private(set) var iterations = 0

    /// The values of the rows times the centers.
    private static let smallWork = 20_000_000
    private static let candidateRounds = 3

    /// Fewer distinct rows than `count` give fewer centers. Small inputs get the best of several
    /// starts, which Spark's wider initial search also protects against a poor one.
    package static func best(
        _ set: TrainingSet, count: Int, isCosine: Bool, iterations: Int, tolerance: Double,
        seed: UInt64
    ) throws -> KMeansFit {
        try set.team?.announce(
            .kMeans(
                count: count, isCosine: isCosine, iterations: iterations, tolerance: tolerance,
                seed: seed))
        try set.require(numbers: 4 * min(count, set.totalCount) * set.size)
        if isCosine,
            set.withRows({ rows in (0..<set.count).contains { rows[$0].squaredNorm == 0 } })
        {
            throw set.inputs[0].error(
                "has only zeros, which have no cosine distance; remove the row")
        }
        var generator = SeededGenerator(seed: seed)
        func run() throws -> KMeansFit {
            // The candidates are dense, and must be much fewer than the rows.
            let isLarge =
                set.totalValues * count > Self.smallWork && set.totalCount > 50 * count
                && 4 * set.totalValues >= set.totalCount * set.size
            let rows =
                isLarge ? try candidates(set, count: count, isCosine: isCosine, &generator) : set
            var fit = KMeansFit(
                centers: try seeds(rows, count: count, isCosine: isCosine, &generator))
            while fit.iterations < iterations, try fit.step(set) > tolerance {}
            return fit
        }
        var best = try run()
        for _ in 0..<min(4, smallWork / max(set.totalValues * count, 1)) {
            let other = try run()
            if other.cost < best.cost * (1 - 1e-9) { best = other }
        }
        return best
    }

    /// Draws about twice `count` rows in each pass, by their cost. Each has the weight of the rows
    /// that are nearest to it. All processes get the same set.
    private static func candidates(
        _ set: TrainingSet, count: Int, isCosine: Bool, _ generator: inout SeededGenerator
    ) throws -> TrainingSet {
        var points = [[Double]]()
        var costs = set.weights
        var nearest = [Int](repeating: 0, count: set.count)
        var rounds = 0
        while rounds < candidateRounds || points.count < count,
            case let total = try set.sum(costs.reduce(0, +)), total > 0
        {
            try set.limits.checkCancellation()
            guard total.isFinite else { throw set.inputs[0].error("is too large; scale it down") }
            let seed = generator.next()
            let share = Double(points.isEmpty ? 8 : 2 * count) / total
            let drawn = costs.indices.filter {
                set.draw(forRow: $0, seed: seed) < share * costs[$0]
            }
            let new = try self.points(ofRows: drawn, in: set, isCosine: isCosine)
            guard !new.isEmpty else { continue }

            let (clusters, distances) = assign(set, to: Centers(new, isCosine: isCosine))
            for row in costs.indices {
                let cost = cost(distances[row], weight: set.weights[row], isCosine: isCosine)
                guard points.isEmpty || cost < costs[row] else { continue }
                costs[row] = cost
                nearest[row] = points.count + Int(clusters[row])
            }
            // A sparse row can keep a distance to itself from rounding.
            for row in drawn { costs[row] = 0 }
            points += new
            rounds += 1
        }

        var weights = [Double](repeating: 0, count: points.count)
        for (point, weight) in zip(nearest, set.weights) { weights[point] += weight }
        try set.team?.add(&weights)
        return try TrainingSet(points: points, weights: weights, like: set)
    }

    /// The distinct points of some rows of each process.
    private static func points(ofRows drawn: [Int], in set: TrainingSet, isCosine: Bool) throws
        -> [[Double]]
    {
        var own = [Double](repeating: 0, count: drawn.count * set.size)
        set.withRows { rows in
            for (place, row) in drawn.enumerated() {
                rows[row].forEach { own[place * set.size + $0] = $1 }
            }
        }

        let all = Array(try set.gather(own).joined())
        var seen = Set<[Double]>()
        return stride(from: 0, to: all.count, by: set.size).compactMap { start in
            var point = Array(all[start..<start + set.size])
            if isCosine { normalize(&point) }
            return seen.insert(point).inserted ? point : nil
        }
    }

    private static func cost(_ distance: Double, weight: Double, isCosine: Bool) -> Double {
        isCosine && distance < 1e-14 ? 0 : distance * weight
    }

    private static func seeds(
        _ set: TrainingSet, count: Int, isCosine: Bool, _ generator: inout SeededGenerator
    ) throws -> Centers {
        var points = [[Double]]()
        var costs = set.weights
        // The sum of `costs` in each process.
        var totals = try set.gather([costs.reduce(0, +)]).map { $0[0] }
        while points.count < count, case let total = totals.reduce(0, +), total > 0 {
            try set.limits.checkCancellation()
            guard total.isFinite else { throw set.inputs[0].error("is too large; scale it down") }
            var best: (point: [Double], costs: [Double], totals: [Double])?
            for _ in 0..<(points.isEmpty ? 1 : 2 + Int(log(Double(count)))) {
                let place = Double.random(in: 0..<total, using: &generator)
                var point = try row(of: set, at: place, in: costs, totals: totals)
                if isCosine { normalize(&point) }
                var new = assign(set, to: Centers([point], isCosine: isCosine)).distances
                for row in new.indices {
                    let cost = cost(new[row], weight: set.weights[row], isCosine: isCosine)
                    new[row] = points.isEmpty ? cost : min(cost, costs[row])
                }
                let sums = try set.gather([new.reduce(0, +)]).map { $0[0] }
                let lowest = best?.totals.reduce(0, +)
                // The first candidate is kept if the sums differ only by rounding.
                if lowest.map({ sums.reduce(0, +) < $0 * (1 - 1e-12) }) ?? true {
                    best = (point, new, sums)
                }
            }
            guard let best else { break }
            points.append(best.point)
            costs = best.costs
            totals = best.totals
        }
        return Centers(points, isCosine: isCosine)
    }

    /// The row at which the running sum of the costs of all processes passes a value.
    private static func row(
        of set: TrainingSet, at value: Double, in costs: [Double], totals: [Double]
    ) throws -> [Double] {
        var rest = value
        func index(in costs: [Double]) -> Int {
            for (index, cost) in costs.enumerated() {
                if rest < cost { return index }
                rest -= cost
            }
            return costs.indexOfHighest
        }
        var point = [Double](repeating: 0, count: set.size)
        if index(in: totals) == set.team?.rank ?? 0 {
            let drawn = index(in: costs)
            set.withRows { $0[drawn].forEach { point[$0] = $1 } }
        }
        try set.team?.add(&point)
        return point
    }

    /// Moves each center to the mean of its rows.
    /// - Returns: The longest move.
    private mutating func step(_ set: TrainingSet) throws -> Double {
        try set.limits.checkCancellation()
        let (clusters, distances) = Self.assign(set, to: centers)
        var sums = centers.points.map { [Double](repeating: 0, count: $0.count) }
        var weights = [Double](repeating: 0, count: sums.count)
        cost = 0
        iterations = iterations + 1
        set.withRows { rows in
            for index in 0..<set.count {
                let cluster = Int(clusters[index])
                let row = rows[index]
                let weight = set.weights[index]
                let factor = centers.isCosine ? weight / row.squaredNorm.squareRoot() : weight
                sums[cluster].withUnsafeMutableBufferPointer { sum in
                    row.forEach { sum[$0] += factor * $1 }
                }
                weights[cluster] += weight
                cost += weight * distances[index]
            }
        }
        if let team = set.team {
            var all = sums.joined() + weights + [cost]
            try team.add(&all)
            cost = all.removeLast()
            weights = all.suffix(weights.count)
            sums = sums.indices.map { Array(all[($0 * set.size)...].prefix(set.size)) }
        }
        var longest = 0.0
        for cluster in sums.indices {
            let old = centers.points[cluster]
            let isUsed =
                weights[cluster] > 0 && !(centers.isCosine && sums[cluster].allSatisfy(\.isZero))
            sums[cluster] = isUsed ? sums[cluster].map { $0 / weights[cluster] } : old
            if centers.isCosine { Self.normalize(&sums[cluster]) }
            let squared = zip(old, sums[cluster]).reduce(0) { $0 + ($1.0 - $1.1) * ($1.0 - $1.1) }
            longest = max(longest, centers.isCosine ? squared / 2 : squared.squareRoot())
        }
        centers = Centers(sums, isCosine: centers.isCosine)
        return longest
    }

    private static func normalize(_ point: inout [Double]) {
        let norm = point.reduce(0) { $0 + $1 * $1 }.squareRoot()
        for place in point.indices { point[place] /= norm }
    }

    private static func assign(
        _ set: TrainingSet, to centers: Centers
    ) -> (clusters: [Int32], distances: [Double]) {
        var clusters = [Int32](repeating: 0, count: set.count)
        var distances = [Double](repeating: 0, count: set.count)
        guard set.isDense, set.count > 0, !centers.isCosine else {
            set.withRows { rows in
                for index in clusters.indices {
                    let (cluster, distance) = centers.nearest(to: rows[index])
                    clusters[index] = Int32(cluster)
                    distances[index] = distance
                }
            }
            return (clusters, distances)
        }
        func assign(
            _ clusters: UnsafeMutablePointer<Int32>, _ distances: UnsafeMutablePointer<Double>
        ) {
            set.values.withUnsafeBufferPointer { values in
                _ = PackedCenters(rowMajor: Array(centers.points.joined()), dimensions: set.size)
                    .assign(
                        KernelRows(count: set.count, dimensions: set.size, values: values),
                        to: .rows(clusters: clusters, distances: distances))
            }
        }
        assign(&clusters, &distances)
        return (clusters, distances)
    }
}
