/// The processes that fit one model. Each has a consecutive part of the rows and runs the same
/// code, which sums their results in each iteration. The driver has the first part.
package protocol FitTeam: AnyObject, Sendable {
    /// The driver is 0.
    var rank: Int { get }
    /// In the driver, makes the others call `TrainingSet.follow` with it.
    func announce(_ call: FitCall) throws
    /// Gives every process the same sum of each position.
    func add(_ numbers: inout [Double]) throws
    /// The numbers of all processes, in their order.
    func gather(_ numbers: [Double]) throws -> [[Double]]
}

/// A fit with its arguments.
package enum FitCall: Codable, Sendable {
    case logistic(classes: Int?, LinearFit.Settings)
    case leastSquares(isNormal: Bool, LinearFit.Settings)
    case kMeans(count: Int, isCosine: Bool, iterations: Int, tolerance: Double, seed: UInt64)
    case forest(count: Int, TreeSettings)
    case boosting(count: Int, TreeSettings, BoostingLoss, step: Double, tolerance: Double?)
}

extension TrainingSet {
    /// Does this process's part of the driver's fit.
    package func follow(_ call: FitCall, validation: TrainingSet?) throws {
        switch call {
        case .logistic(let classes, let settings):
            _ = try LinearFit.logistic(self, classes: classes, settings)
        case .leastSquares(let isNormal, let settings):
            _ = try LinearFit.leastSquares(self, isNormal: isNormal, settings)
        case .kMeans(let count, let isCosine, let iterations, let tolerance, let seed):
            _ = try KMeansFit.best(
                self, count: count, isCosine: isCosine, iterations: iterations,
                tolerance: tolerance, seed: seed)
        case .forest(let count, let settings):
            _ = try Ensemble(growing: count, on: self, settings, rule: .sum)
        case .boosting(let count, let settings, let loss, let step, let tolerance):
            _ = try Ensemble(
                boosting: count, on: self, settings, loss: loss, step: step,
                validation: validation.map { ($0, tolerance ?? 0) })
        }
    }

    func gather(_ numbers: [Double]) throws -> [[Double]] { try team?.gather(numbers) ?? [numbers] }

    func sum(_ number: Double) throws -> Double {
        var numbers = [number]
        try team?.add(&numbers)
        return numbers[0]
    }

    /// The moments of the rows of all processes.
    func combined(_ own: Moments) throws -> Moments {
        guard let team else { return own }
        return Moments(merging: try team.gather(own.numbers))
    }
}
