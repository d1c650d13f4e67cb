internal import Glibc
internal import SQLEngine

extension BayesScorer {
    /// The distinct labels, which a model's classes stand for.
    package static func labels(of set: TrainingSet) -> [Double] { Set(set.labels).sorted() }

    package init(fitting set: TrainingSet, _ kind: Kind, smoothing: Double) throws {
        let labels = Self.labels(of: set)
        try set.require(numbers: 4 * labels.count * set.size)
        var weights = [Double](repeating: 0, count: labels.count)
        var sums = Matrix(rows: labels.count, columns: set.size)
        var squares = kind == .gaussian ? sums : Matrix(rows: 0, columns: 0)
        try set.withRows { rows in
            for index in 0..<set.count {
                let label = partitionPoint(labels.count) { labels[$0] < set.labels[index] }
                let weight = set.weights[index]
                weights[label] += weight
                try rows[index].forEach { feature, value in
                    do { try Self.check(value, for: kind) } catch {
                        throw set.inputs[0].error("is not valid: \(error)")
                    }
                    sums[label, feature] += weight * value
                    if kind == .gaussian { squares[label, feature] += weight * value * value }
                }
            }
        }
        let added = kind == .gaussian ? 0 : smoothing
        let total = log(set.totalWeight + Double(labels.count) * added)
        if kind == .gaussian {
            // A small part of the largest variance keeps all variances above zero.
            let largest = try set.moments().deviations(isUnbiased: false).max() ?? 0
            for place in sums.values.indices {
                let weight = weights[place % labels.count]
                sums.values[place] /= weight
                let variance =
                    squares.values[place] / weight - sums.values[place] * sums.values[place]
                squares.values[place] = 1e-9 * largest * largest + max(variance, 0)
            }
        } else {
            Self.takeLogarithms(of: &sums, kind, weights: weights, smoothing: smoothing)
        }
        self.init(
            kind, priors: weights.map { log($0 + added) - total }, theta: sums, sigma: squares)
    }

    /// Converts the sums of the features to their smoothed log-probabilities.
    private static func takeLogarithms(
        of sums: inout Matrix, _ kind: Kind, weights: [Double], smoothing: Double
    ) {
        if kind == .complement {
            for column in 0..<sums.columns {
                let all = weights.indices.reduce(0) { $0 + sums[$1, column] }
                for label in weights.indices { sums[label, column] = all - sums[label, column] }
            }
        }
        for label in weights.indices {
            let divisor = log(
                kind == .bernoulli
                    ? weights[label] + 2 * smoothing
                    : sums.row(label).reduce(0, +) + Double(sums.columns) * smoothing)
            for column in 0..<sums.columns {
                let value = log(sums[label, column] + smoothing) - divisor
                sums[label, column] = kind == .complement ? -value : value
            }
        }
    }
}
