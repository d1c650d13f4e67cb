internal import Glibc
internal import SQLEngine

/// The fit of a linear or logistic regression.
package struct LinearFit {
    /// The parameters of both estimators.
    package struct Settings: Codable, Sendable {
        package var l1 = 0.0
        package var l2 = 0.0
        package var hasIntercept = true
        package var standardizes = true
        package var iterations = 100
        package var tolerance = 1e-6

        package init() {}
    }

    /// The loss of one row.
    enum Loss {
        case logistic
        case softmax(classes: Int)
        /// The labels are divided by this.
        case squared(unit: Double)
    }

    package var scorer: LinearScorer
    package var history = [0.0]
    /// The variance of each coefficient and then of the intercept, for a residual variance of 1.
    /// Only the normal equations give it.
    package var variances: [Double]?

    /// - Parameter classes: nil for a binomial model.
    package static func logistic(
        _ set: TrainingSet, classes: Int?, _ settings: Settings
    ) throws -> LinearFit {
        try set.team?.announce(.logistic(classes: classes, settings))
        var weights = [Double](repeating: 0, count: classes ?? 2)
        for row in 0..<set.count { weights[Int(set.labels[row])] += set.weights[row] }
        try set.team?.add(&weights)
        var intercepts = classes == nil ? [log(weights[1] / weights[0])] : weights.map { log1p($0) }
        if !settings.hasIntercept {
            intercepts = intercepts.map { _ in 0 }
        } else if weights.count(where: { $0 > 0 }) == 1 {
            if classes != nil { intercepts = weights.map { $0 > 0 ? .infinity : 0 } }
            let zeros = Matrix(rows: intercepts.count, columns: set.size)
            return LinearFit(
                scorer: .init(weights: zeros, intercepts: intercepts, isBinomial: classes == nil))
        }
        let moments = try set.moments()
        var fit = try minimize(
            classes.map(Loss.softmax) ?? .logistic, over: set, means: moments.means,
            deviations: moments.deviations(isUnbiased: true), from: intercepts, settings)
        fit.scorer.isBinomial = classes == nil
        guard let classes else { return fit }
        // Adding one number to all classes changes no probability.
        func center(_ numbers: inout [Double]) {
            for start in stride(from: 0, to: numbers.count, by: classes) {
                let mean = numbers[start..<start + classes].reduce(0, +) / Double(classes)
                for place in start..<start + classes { numbers[place] -= mean }
            }
        }
        center(&fit.scorer.intercepts)
        if settings.l1 + settings.l2 == 0 { center(&fit.scorer.weights.values) }
        return fit
    }

    /// Optimizes standardized coefficients. A constant feature gets zero.
    static func minimize(
        _ loss: Loss, over set: TrainingSet, means: [Double], deviations: [Double],
        from intercepts: [Double], _ settings: Settings
    ) throws -> LinearFit {
        let width = intercepts.count
        let total = set.totalWeight
        let active = deviations.indices.filter { deviations[$0] > 0 }
        try set.require(
            numbers: (2 * set.size + (2 * Minimizer.corrections + 8) * active.count) * width)
        // liblbfgs has one L1 factor for all variables, so such a penalty needs unscaled ones.
        let isUnscaled = !settings.standardizes && settings.l1 > 0
        let scales = active.map { isUnscaled ? 1 : 1 / deviations[$0] }
        let penalties = scales.map { settings.standardizes ? settings.l2 : settings.l2 * $0 * $0 }
        let centers = active.map { settings.hasIntercept ? means[$0] : 0 }
        let last = active.count * width
        var model = LinearScorer(
            weights: Matrix(rows: width, columns: set.size), intercepts: intercepts)
        var sums = model

        func apply(_ variables: UnsafePointer<Double>) {
            for output in 0..<width {
                var intercept = variables[last + output]
                for place in active.indices {
                    let weight = variables[place * width + output] * scales[place]
                    model.weights[output, active[place]] = weight
                    intercept -= weight * centers[place]
                }
                model.intercepts[output] = intercept
            }
        }
        let minimizer = Minimizer(
            tolerance: settings.tolerance / (isUnscaled ? 1e6 : 1), limits: set.limits
        ) { variables, gradient in
            apply(variables)
            var value = try addGradient(of: loss, over: set, at: model, to: &sums) / total
            for output in 0..<width {
                let residual = sums.intercepts[output]
                for place in active.indices {
                    let index = place * width + output
                    let sum = sums.weights[output, active[place]]
                    let penalty = penalties[place] * variables[index]
                    gradient[index] =
                        (sum - centers[place] * residual) * scales[place] / total + penalty
                    value += penalty * variables[index] / 2
                    sums.weights[output, active[place]] = 0
                }
                gradient[last + output] = settings.hasIntercept ? residual / total : 0
            }
            return value
        }
        var variables = [Double](repeating: 0, count: last) + intercepts
        try minimizer.minimize(
            &variables, iterations: settings.iterations * (isUnscaled ? 100 : 1),
            l1: (settings.l1, last))
        apply(variables)
        return LinearFit(scorer: model, history: minimizer.history)
    }

    /// Adds the derivatives of the weights to `sums`, and replaces those of the intercepts. Only
    /// the derivatives of weights that were zero in `sums` are right.
    /// - Returns: The weighted sum of the losses.
    private static func addGradient(
        of loss: Loss, over set: TrainingSet, at model: LinearScorer, to sums: inout LinearScorer
    ) throws -> Double {
        let width = model.intercepts.count
        var value = 0.0
        var residuals = [Double](repeating: 0, count: width)
        let margins = UnsafeMutableBufferPointer<Double>.allocate(capacity: width)
        defer { margins.deallocate() }
        model.weights.values.withUnsafeBufferPointer { weights in
            sums.weights.values.withUnsafeMutableBufferPointer { gradient in
                let gradient = gradient
                set.withRows { rows in
                    for index in 0..<set.count where set.weights[index] > 0 {
                        let row = rows[index]
                        let weight = set.weights[index]
                        for output in 0..<width {
                            var margin = model.intercepts[output]
                            row.forEach { margin += weights[$0 &* width &+ output] * $1 }
                            margins[output] = margin
                        }
                        value += weight * differentiate(loss, label: set.labels[index], margins)
                        for output in 0..<width {
                            let factor = weight * margins[output]
                            row.forEach { gradient[$0 &* width &+ output] += factor * $1 }
                            residuals[output] += factor
                        }
                    }
                }
            }
        }
        sums.intercepts = residuals
        guard let team = set.team else { return value }

        var all = [value] + residuals + sums.weights.values
        try team.add(&all)
        sums.intercepts = Array(all[1...width])
        sums.weights.values = Array(all[(width + 1)...])
        return all[0]
    }

    /// Replaces the margins with the derivatives of the loss, and returns the loss.
    @inline(__always) private static func differentiate(
        _ loss: Loss, label: Double, _ margins: UnsafeMutableBufferPointer<Double>
    ) -> Double {
        switch loss {
        case .squared(let unit):
            margins[0] -= label / unit
            return margins[0] * margins[0] / 2
        case .logistic:
            let margin = margins[0]
            let small = exp(-abs(margins[0]))
            margins[0] = (margin >= 0 ? 1 : small) / (1 + small) - label
            return log1p(small) + max(margin, 0) - label * margin
        case .softmax:
            let highest = margins.max() ?? 0
            let own = margins[Int(label)]
            var sum = 0.0
            for output in margins.indices {
                margins[output] = exp(margins[output] - highest)
                sum += margins[output]
            }
            for output in margins.indices { margins[output] /= sum }
            margins[Int(label)] -= 1
            return log(sum) + highest - own
        }
    }
}
