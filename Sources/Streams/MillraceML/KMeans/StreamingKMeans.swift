internal import Glibc

/// Mini-batch k-means with decay, using the update rule of Spark's `StreamingKMeans`.
///
/// Unlike in Spark, empty batches decay the weights only after the first point.
public struct StreamingKMeans: Learner {
    /// Points have no label.
    public typealias Example = Vector

    /// What a decay factor or a half-life counts.
    public enum DecayUnit: String, Codable, CaseIterable, Sendable {
        /// The weights decay once per batch, including empty batches.
        case batches
        /// The weights decay once per point.
        case points
    }

    /// The per-cluster sums of one or more lanes, or their proposal for a new center.
    public struct Partial: Codable, Sendable {
        var sums: [Double] = []
        var counts: [Double] = []
        var candidate: CenterSeeding.Candidate?
    }

    /// The given centers, or a model without centers for k-means++.
    public let initialModel: KMeansModel
    private let k: Int
    private let decay: Double
    private let unit: DecayUnit
    private var halfLife: Double?

    /// Starts from the given centers.
    /// - Parameters:
    ///   - centers: The initial centers, all of the same length.
    ///   - weights: Their weights; 1 each by default.
    ///   - decay: The factor that applies to old weights, from 0 (forget) to 1 (keep).
    ///   - unit: How often the factor applies.
    public init(
        centers: [[Double]], weights: [Double]? = nil, decay: Double = 1, unit: DecayUnit = .batches
    ) {
        initialModel = KMeansModel(centers: centers, weights: weights)
        k = centers.count
        self.decay = decay
        self.unit = unit
    }

    /// Draws the centers from the first batch with k-means++. If that batch has fewer than `k`
    /// distinct points, later batches supply the remaining centers.
    public init(
        k: Int, dimensions: Int, decay: Double = 1, unit: DecayUnit = .batches, seed: UInt64 = 0
    ) {
        initialModel = KMeansModel(dimensions: dimensions, seed: seed)
        self.k = k
        self.decay = decay
        self.unit = unit
    }

    /// Starts from the given centers, and halves the weights every `halfLife` batches or points.
    public init(
        centers: [[Double]], weights: [Double]? = nil, halfLife: Double, unit: DecayUnit = .batches
    ) {
        self.init(centers: centers, weights: weights, decay: pow(0.5, 1 / halfLife), unit: unit)
        self.halfLife = halfLife
    }

    /// Uses k-means++, and halves the weights every `halfLife` batches or points.
    public init(
        k: Int, dimensions: Int, halfLife: Double, unit: DecayUnit = .batches, seed: UInt64 = 0
    ) {
        self.init(
            k: k, dimensions: dimensions, decay: pow(0.5, 1 / halfLife), unit: unit, seed: seed)
        self.halfLife = halfLife
    }

    /// One step for each center that k-means++ draws, one for empty batches and one for the update.
    public var maxSteps: Int { min(k, TrainingError.maxModelSize) + 2 }

    /// The number of clusters.
    public var modelShape: String { "k=\(k)" }

    /// Throws if the decay, the size or an initial center or weight is invalid.
    public func validateParameters() throws {
        let dimensions = initialModel.dimensions
        let limit = TrainingError.maxModelSize
        if let halfLife {
            try TrainingError.require(halfLife > 0, "halfLife", "greater than 0", halfLife)
        }
        try TrainingError.require(decay >= 0 && decay <= 1, "decay", "from 0 to 1", decay)
        try TrainingError.require(k > 0, "the number of centers (k)", "at least 1", k)
        try TrainingError.require(
            dimensions <= limit / k, "k × dimensions", "at most \(limit)", "\(k) × \(dimensions)")
        try initialModel.validateShape()
    }

    /// Suggests scaling, because k-means fails only if a sum overflows.
    public func advice(for status: TrainingStatus) -> String {
        "scale the features down so that their sums do not overflow"
    }

    /// Proposes a center while centers are missing, and otherwise sums the points of each cluster.
    public func partial(_ model: KMeansModel, _ rows: RowBatch, step: TrainingStep) -> Partial {
        var partial = Partial()
        if let seed = model.seed {
            var seeding =
                step.scratch.seeding.take()
                ?? CenterSeeding(rows, times: step.scratch.times, seed: seed)
            partial.candidate = seeding.candidate(in: rows, centers: model.centers)
            step.scratch.seeding = seeding
        }
        // The sums are used only if no lane has a candidate.
        if partial.candidate == nil, let centers = model.packed {
            var sums = [Double](repeating: 0, count: centers.count * centers.dimensions)
            var counts = [Double](repeating: 0, count: centers.count)
            rows.addClusterSums(centers, sums: &sums, counts: &counts)
            partial.sums = sums
            partial.counts = counts
        }
        return partial
    }

    /// Keeps the better proposal, or adds the sums.
    public func merge(_ total: inout Partial, _ next: Partial) {
        if let candidate = next.candidate {
            if total.candidate.map(candidate.precedes) ?? true { total = next }
        } else if total.candidate == nil {
            for index in next.sums.indices { total.sums[index] += next.sums[index] }
            for index in next.counts.indices { total.counts[index] += next.counts[index] }
        }
    }

    /// Adds the proposed center, or moves the centers.
    public func update(
        _ model: inout KMeansModel, with total: Partial, step: TrainingStep
    ) -> StepOutcome {
        // Empty batches come first. They can split a cluster, which invalidates the partials.
        if step.number == 1, step.emptyBatches > 0 {
            let centers = model.centers
            model.skip(batches: step.emptyBatches, decay: unit == .batches ? decay : 1)
            if model.centers != centers {
                step.scratch.seeding = nil
                return .again
            }
        }
        if let candidate = total.candidate {
            model.addCenter(candidate.center)
            if model.centers.count >= k { model.seed = nil }
            return .again
        }
        let factor = unit == .batches ? decay : pow(decay, total.counts.reduce(0, +))
        model.add(sums: total.sums, counts: total.counts, decay: factor)
        return .done
    }
}
