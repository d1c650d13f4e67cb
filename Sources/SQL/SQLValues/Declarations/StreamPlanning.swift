/// What the plan of a streaming query depends on, besides the session's settings.
package struct StreamPlanning: Codable, Hashable, Sendable {
    /// A checkpoint or a bundle can pin fewer passes.
    package var passes = OptimizerPass.allCases
    /// Whether the inputs of operators keep the program's column names. Such a plan only describes
    /// the ordinary one, whose operators have the same columns.
    package var keepsInputNames = false
    /// The persisted DataFrames, as indices into `PlanGraph.staticParts`.
    package var persistedParts: [Int] = []

    package init() {}
}
