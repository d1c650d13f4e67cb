internal import CMillraceKernels

/// An implementation of the numeric kernels. Implementations differ in rounding.
package struct InstructionSet: Sendable, Hashable {
    /// AVX2 with FMA, or else plain C.
    package let isAVX2: Bool

    /// The implementation that runs on every CPU.
    package static let portable = InstructionSet(isAVX2: false)
    /// The fastest implementation that this CPU supports.
    package static let best = InstructionSet(isAVX2: mr_kernels_have_avx2())

    private init(isAVX2: Bool) { self.isAVX2 = isAVX2 }
}

/// The function that converts the margin `w·x` of a linear model to a prediction.
public enum LinkFunction: Sendable, Hashable {
    /// The margin itself, for linear regression.
    case identity
    /// `1 / (1 + exp(-margin))`, for logistic regression.
    case sigmoid

    /// Applies the function.
    public func callAsFunction(_ margin: Double) -> Double {
        self == .sigmoid ? mr_sigmoid(margin) : margin
    }
}

extension RowBatch {
    /// Adds `(link(weights·row + intercept) - label) * row` to `gradient` for each row.
    ///
    /// Both arrays need at least `dimensions` elements; further elements are not used.
    /// - Returns: The sum of the residuals, which is the gradient of the intercept.
    @discardableResult
    public func addGradient(
        weights: [Double], intercept: Double = 0, link: LinkFunction, to gradient: inout [Double]
    ) -> Double {
        addGradient(weights: weights, intercept: intercept, link: link, to: &gradient, using: .best)
    }

    package func addGradient(
        weights: [Double], intercept: Double, link: LinkFunction, to gradient: inout [Double],
        using instructions: InstructionSet
    ) -> Double {
        precondition(
            weights.count >= dimensions && gradient.count >= dimensions,
            "addGradient requires a weight and a gradient element for each dimension")
        return withRows { rows in
            mr_add_gradient(
                instructions.isAVX2, rows, labels, weights, intercept, link == .sigmoid, &gradient)
        }
    }
}
