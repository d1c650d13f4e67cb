internal import Glibc
internal import MillraceBase
internal import SQLEngine

/// The parameters of all estimators with trees.
package struct TreeSettings: Codable, Sendable {
    /// nil for regression, which boosting also uses.
    package var classCount: Int?
    /// The number of categories of each categorical feature.
    package var categories: [Int: Int] = [:]
    package var impurity = Impurity.variance
    package var maxDepth = 5
    package var maxBins = 32
    package var featuresPerNode = Int.max
    /// What each side of a split must have.
    package var leastRows = 1
    package var leastWeightFraction = 0.0
    package var leastGain = 0.0
    package var samplingRate = 1.0
    package var samplesWithReplacement = false
    /// Whether sibling leaves with equal predictions are merged.
    package var prunes = true
    package var seed: UInt64 = 0

    package init() {}

    /// The size of the histograms of one level of a tree, on average.
    package func numbersPerLevel(features: Int) -> Int {
        let nodes = (1 << maxDepth) / max(maxDepth, 1)
        let bins = min(featuresPerNode, features) * min(maxBins, 1 << 16)
        return Int(min(Double(nodes) * Double(bins) * 4, 1e15))
    }
}

/// The values of `lossType`. The logistic loss has the labels -1 and 1.
package enum BoostingLoss: String, Codable, Sendable {
    case logistic, squared, absolute

    func value(label: Double, prediction: Double) -> Double {
        switch self {
        case .squared: return (label - prediction) * (label - prediction)
        case .absolute: return abs(label - prediction)
        case .logistic:
            let margin = -2 * label * prediction
            return 2 * (max(margin, 0) + log1p(exp(-abs(margin))))
        }
    }

    /// The negative derivative.
    func residual(label: Double, prediction: Double) -> Double {
        switch self {
        case .squared: 2 * (label - prediction)
        case .absolute: label < prediction ? -1 : 1
        case .logistic: 4 * label / (1 + exp(2 * label * prediction))
        }
    }
}

/// The rows of a set with the sum of the trees so far.
private struct BoostedRows {
    let set: TrainingSet
    let loss: BoostingLoss
    let labels: [Double]
    private(set) var predictions: [Double]

    init(_ set: TrainingSet, _ loss: BoostingLoss) {
        self.set = set
        self.loss = loss
        labels = loss == .logistic ? set.labels.map { 2 * $0 - 1 } : set.labels
        predictions = labels.map { _ in 0 }
    }

    var residuals: [Double] { zip(labels, predictions).map(loss.residual) }

    func meanLoss() throws -> Double {
        let own = labels.indices.reduce(0) {
            $0 + set.weights[$1] * loss.value(label: labels[$1], prediction: predictions[$1])
        }
        return try set.sum(own) / set.totalWeight
    }

    mutating func add(_ tree: Tree, weight: Double) {
        set.withRows { rows in
            for row in 0..<labels.count {
                predictions[row] += weight * tree.nodes[tree.leaf(of: rows[row])].value
            }
        }
    }
}

extension Ensemble {
    private static func binned(_ set: TrainingSet, _ settings: TreeSettings) throws -> BinnedSet {
        let data = try BinnedSet(set, settings)
        try set.require(numbers: 4 * data.owners.count * (settings.classCount ?? 3))
        return data
    }

    /// One tree or a random forest. The result does not depend on the threads or processes.
    package init(growing count: Int, on set: TrainingSet, _ settings: TreeSettings, rule: Rule)
        throws
    {
        try set.team?.announce(.forest(count: count, settings))
        let data = try Self.binned(set, settings)
        var generator = SeededGenerator(seed: settings.seed)
        let seeds = (0..<count).map { _ in generator.next() }
        self.init(
            try data.grow(seeds: seeds, labels: set.labels, settings),
            weights: seeds.map { _ in 1 },
            featureCount: set.size, rule: rule)
    }

    /// - Parameter validation: Stops when its loss improves by less than the tolerance.
    package init(
        boosting count: Int, on set: TrainingSet, _ settings: TreeSettings, loss: BoostingLoss,
        step: Double, validation: (set: TrainingSet, tolerance: Double)?
    ) throws {
        try set.team?.announce(
            .boosting(count: count, settings, loss, step: step, tolerance: validation?.tolerance))
        if let other = validation?.set, other.size != set.size {
            throw other.inputs[0].sizeError(other.size, expected: set.size)
        }
        let data = try Self.binned(set, settings)
        var training = BoostedRows(set, loss)
        var unseen = validation.map { BoostedRows($0.set, loss) }
        var trees = [Tree]()
        var generator = SeededGenerator(seed: settings.seed)
        var best = (count: 0, loss: Double.infinity)
        while trees.count < max(count, 1) {
            let labels = trees.isEmpty ? training.labels : training.residuals
            let tree = try data.grow(seeds: [generator.next()], labels: labels, settings)[0]
            training.add(tree, weight: trees.isEmpty ? 1 : step)
            unseen?.add(tree, weight: trees.isEmpty ? 1 : step)
            trees.append(tree)
            guard let current = try unseen?.meanLoss(), let tolerance = validation?.tolerance else {
                continue
            }
            if best.loss - current < tolerance * max(current, 0.01) { break }
            if current < best.loss { best = (trees.count, current) }
        }
        if best.count > 0 { trees.removeLast(trees.count - best.count) }
        self.init(
            trees, weights: trees.indices.map { $0 == 0 ? 1 : step }, featureCount: set.size,
            rule: loss == .logistic ? .margin : .sum)
    }

    /// The mean loss after each tree.
    package func losses(on set: TrainingSet, _ loss: BoostingLoss) throws -> [Double] {
        guard set.size == featureCount else {
            throw set.inputs[0].sizeError(set.size, expected: featureCount)
        }
        var rows = BoostedRows(set, loss)
        return try zip(trees, weights).map {
            rows.add($0, weight: $1)
            return try rows.meanLoss()
        }
    }
}
