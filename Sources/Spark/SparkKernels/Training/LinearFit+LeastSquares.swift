internal import SQLEngine

// Linear regression.
extension LinearFit {
    /// The most features for the normal equations.
    package static let normalSizeMax = 4096

    /// - Parameter isNormal: Selects Spark's solver `normal`, whose deviations divide by n.
    package static func leastSquares(
        _ set: TrainingSet, isNormal: Bool, _ settings: Settings
    ) throws -> LinearFit {
        try set.team?.announce(.leastSquares(isNormal: isNormal, settings))
        var labels = Moments(size: 1)
        for row in 0..<set.count {
            Features([set.labels[row]]).withRow { labels.add($0, weight: set.weights[row]) }
        }
        labels = try set.combined(labels)
        let mean = labels.means[0]
        let spread = labels.deviations(isUnbiased: !isNormal)[0]
        guard spread > 0 || (!settings.hasIntercept && mean != 0) else {
            return LinearFit(
                scorer: .init(weights: Matrix(rows: 1, columns: set.size), intercepts: [mean]))
        }
        // Spark standardizes the label too, which divides both penalties by its deviation.
        let unit = spread > 0 ? spread : abs(mean)
        let moments = try set.moments()
        var settings = settings
        settings.l1 = settings.l1 / unit
        settings.l2 = settings.l2 / unit
        let deviations = moments.deviations(isUnbiased: !isNormal)
        if isNormal, settings.l1 == 0,
            let fit = try solve(set, means: moments.means, deviations, labelMean: mean, settings)
        {
            return fit
        }
        var fit = try minimize(
            .squared(unit: unit), over: set, means: moments.means, deviations: deviations,
            from: [settings.hasIntercept ? mean / unit : 0], settings)
        fit.scorer.weights.values = fit.scorer.weights.values.map { $0 * unit }
        fit.scorer.intercepts[0] *= unit
        return fit
    }

    /// Solves the normal equations of the standardized features.
    /// - Returns: nil if they are singular.
    private static func solve(
        _ set: TrainingSet, means: [Double], _ deviations: [Double], labelMean: Double,
        _ settings: Settings
    ) throws -> LinearFit? {
        let active = deviations.indices.filter { deviations[$0] > 0 }
        let size = set.size
        let total = set.totalWeight
        try set.require(numbers: 2 * size * size)
        // Centering dense rows first avoids cancellation for large values, such as timestamps.
        let centers = settings.hasIntercept ? means : means.map { _ in 0 }
        let shifts = set.isDense ? centers : means.map { _ in 0 }
        let target = settings.hasIntercept ? labelMean : 0
        var products = [Double](repeating: 0, count: size * size)
        var right = shifts.map { _ in 0.0 }
        try set.withRows { rows in
            for index in 0..<set.count {
                if index & 1023 == 0 { try set.limits.checkCancellation() }
                let row = rows[index]
                row.forEach { feature, value in
                    let factor = set.weights[index] * (value - shifts[feature])
                    right[feature] += factor * (set.labels[index] - target)
                    row.forEach {
                        if $0 <= feature {
                            products[feature * size + $0] += factor * ($1 - shifts[$0])
                        }
                    }
                }
            }
        }
        try set.team?.add(&products)
        try set.team?.add(&right)
        let lower = active.enumerated().map { place, first in
            active[...place].map { second in
                let offset = (centers[first] - shifts[first]) * (centers[second] - shifts[second])
                let scale = deviations[first] * deviations[second]
                let penalty = settings.standardizes ? settings.l2 : settings.l2 / scale
                return (products[first * size + second] / total - offset) / scale
                    + (first == second ? penalty : 0)
            }
        }
        guard let factors = try Cholesky(lower, set.limits) else { return nil }
        let solution = factors.solve(active.map { right[$0] / total / deviations[$0] })
        var fit = LinearFit(
            scorer: .init(weights: Matrix(rows: 1, columns: size), intercepts: [target]))
        for (feature, value) in zip(active, solution) {
            fit.scorer.weights.values[feature] = value / deviations[feature]
            fit.scorer.intercepts[0] -= value / deviations[feature] * centers[feature]
        }
        guard active.count == size else { return fit }
        var variances = try active.map { feature in
            try set.limits.checkCancellation()
            let unit = active.map { $0 == feature ? 1 / deviations[feature] : 0 }
            return factors.inverseForm(unit) / total
        }
        if settings.hasIntercept {
            variances.append(
                (1 + factors.inverseForm(active.map { means[$0] / deviations[$0] })) / total)
        }
        fit.variances = variances
        return fit
    }
}

/// The factor L of a positive definite matrix A = L × Lᵀ.
private struct Cholesky {
    private var rows: [[Double]] = []

    /// - Parameter lower: The rows of A up to its diagonal.
    /// - Returns: nil if A is singular, apart from rounding.
    init?(_ lower: [[Double]], _ limits: TrainingLimits) throws {
        for given in lower {
            try limits.checkCancellation()
            let row = forward(Array(given.dropLast()))
            let diagonal = given[rows.count]
            let pivot = row.reduce(diagonal) { $0 - $1 * $1 }
            guard pivot > 1e-11 * diagonal else { return nil }
            rows.append(row + [pivot.squareRoot()])
        }
    }

    /// Solves L × x = b.
    private func forward(_ right: [Double]) -> [Double] {
        var result = right
        let first = right.firstIndex { $0 != 0 } ?? right.count
        for index in first..<right.count {
            let row = rows[index]
            var value = result[index]
            for column in first..<index { value -= row[column] * result[column] }
            result[index] = value / row[index]
        }
        return result
    }

    /// Solves A × x = b.
    func solve(_ right: [Double]) -> [Double] {
        var result = forward(right)
        for index in rows.indices.reversed() {
            result[index] /= rows[index][index]
            for column in 0..<index { result[column] -= rows[index][column] * result[index] }
        }
        return result
    }

    /// bᵀ × A⁻¹ × b.
    func inverseForm(_ vector: [Double]) -> Double { forward(vector).reduce(0) { $0 + $1 * $1 } }
}
