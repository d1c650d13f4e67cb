internal import CMillraceLBFGS
internal import SQLEngine

/// Runs liblbfgs: L-BFGS, or OWL-QN if there is an L1 penalty. It stops by the rules of Spark.
final class Minimizer {
    /// Returns the value at the variables, and sets the gradient.
    typealias Objective = (UnsafePointer<Double>, UnsafeMutablePointer<Double>) throws -> Double

    /// The number of earlier steps that approximate the Hessian.
    static let corrections = 10

    /// The value at the start and after each iteration.
    private(set) var history: [Double] = []
    private let objective: Objective
    private let tolerance: Double
    private let limits: TrainingLimits
    private var failure: (any Error)?

    init(tolerance: Double, limits: TrainingLimits, objective: @escaping Objective) {
        self.tolerance = tolerance
        self.limits = limits
        self.objective = objective
    }

    /// - Parameter l1: The factor of the penalty, and how many of the first variables have it.
    func minimize(
        _ variables: inout [Double], iterations: Int, l1: (factor: Double, count: Int)
    ) throws {
        // A build of the library with SSE requires aligned blocks of variables.
        let count = (variables.count / 16 + 1) * 16
        guard let buffer = lbfgs_malloc(Int32(count)) else { throw DataError("out of memory") }
        defer { lbfgs_free(buffer) }
        buffer.initialize(repeating: 0, count: count)
        buffer.update(from: variables, count: variables.count)
        var gradient = [Double](repeating: 0, count: count)
        history = [try objective(buffer, &gradient)]
        guard iterations > 0 else { return }

        var settings = lbfgs_parameter_t()
        lbfgs_parameter_init(&settings)
        settings.m = Int32(Self.corrections)
        settings.epsilon = 1e-12
        settings.max_iterations = Int32(clamping: iterations)
        if l1.factor > 0, l1.count > 0 {
            settings.orthantwise_c = l1.factor
            settings.orthantwise_end = Int32(l1.count)
            settings.linesearch = Int32(LBFGS_LINESEARCH_BACKTRACKING)
            settings.max_linesearch = 100
        }
        // A failed line search leaves the best point in the buffer, which is the result.
        let status = lbfgs(
            Int32(count), buffer, nil,
            { instance, variables, gradient, count, _ in
                guard let instance, let variables, let gradient else { return .nan }
                gradient.update(repeating: 0, count: Int(count))
                return Unmanaged<Minimizer>.fromOpaque(instance).takeUnretainedValue()
                    .evaluate(variables, gradient)
            },
            { instance, _, _, value, _, gradientNorm, _, _, _, _ in
                guard let instance else { return 1 }
                let minimizer = Unmanaged<Minimizer>.fromOpaque(instance).takeUnretainedValue()
                return minimizer.isFinished(at: value, gradientNorm: gradientNorm) ? 1 : 0
            }, Unmanaged.passUnretained(self).toOpaque(), &settings)
        if let failure { throw failure }
        guard status != LBFGSERR_OUTOFMEMORY else { throw DataError("out of memory") }
        variables = Array(UnsafeBufferPointer(start: buffer, count: variables.count))
        guard variables.allSatisfy(\.isFinite), history[0].isFinite else {
            throw DataError("the fit has diverged; scale the features and the label down")
        }
    }

    /// The library cannot be stopped within a line search, so an error waits until its end.
    private func evaluate(
        _ variables: UnsafePointer<Double>, _ gradient: UnsafeMutablePointer<Double>
    ) -> Double {
        guard failure == nil else { return .nan }
        do { return try objective(variables, gradient) } catch {
            failure = error
            return .nan
        }
    }

    private func isFinished(at value: Double, gradientNorm: Double) -> Bool {
        guard failure == nil else { return true }
        history.append(value)
        do { try limits.checkCancellation() } catch {
            failure = error
            return true
        }
        let progress = (history.suffix(20).max() ?? value) - value
        return gradientNorm <= max(tolerance * abs(value), 1e-8)
            || progress <= tolerance * abs(history[0])
    }
}
