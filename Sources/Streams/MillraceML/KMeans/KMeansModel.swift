internal import Glibc

/// Cluster centers and their weights.
public struct KMeansModel: PredictiveModel, Equatable {
    /// The centers. With k-means++ there are fewer than k until k distinct points have arrived.
    public private(set) var centers: [[Double]]
    /// The number of points in each cluster, after decay.
    public private(set) var weights: [Double]
    /// The number of features.
    public let dimensions: Int
    /// The seed of k-means++, while centers remain to be drawn.
    var seed: UInt64?
    /// The centers in the kernel's layout; nil if there are none or they are invalid.
    private(set) var packed: ClusterCenters?

    private enum CodingKeys: CodingKey { case centers, weights, dimensions, seed }

    /// Creates a model from centers of equal length. Each weight is 1 by default.
    public init(centers: [[Double]], weights: [Double]? = nil) {
        self.centers = centers
        dimensions = centers.first?.count ?? 0
        self.weights = weights ?? Array(repeating: 1, count: centers.count)
        pack()
    }

    /// Creates a model whose centers k-means++ will draw.
    init(dimensions: Int, seed: UInt64) {
        centers = []
        weights = []
        self.dimensions = dimensions
        self.seed = seed
    }

    /// Decodes a model. Only `centers` is required.
    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        centers = try fields.decode([[Double]].self, forKey: .centers)
        weights =
            try fields.decodeIfPresent([Double].self, forKey: .weights)
            ?? Array(repeating: 1, count: centers.count)
        dimensions =
            try fields.decodeIfPresent(Int.self, forKey: .dimensions) ?? centers.first?.count ?? 0
        seed = try fields.decodeIfPresent(UInt64.self, forKey: .seed)
        pack()
        do { try validateShape() } catch {
            throw DecodingError.dataCorrupted(
                .init(codingPath: decoder.codingPath, debugDescription: "\(error)"))
        }
    }

    /// Compares the centers and weights.
    public static func == (a: KMeansModel, b: KMeansModel) -> Bool {
        (a.centers, a.weights, a.dimensions, a.seed) == (b.centers, b.weights, b.dimensions, b.seed)
    }

    /// Whether all centers and weights are finite.
    public var isFinite: Bool {
        weights.allSatisfy(\.isFinite) && centers.allSatisfy { $0.allSatisfy(\.isFinite) }
    }

    /// Returns the index of the nearest center, the lowest one on a tie, or 0 without centers.
    public func predict(_ features: Vector) -> Int { packed?.nearest(to: features).cluster ?? 0 }

    /// Returns the squared distance to the nearest center, or infinity without centers.
    public func squaredDistance(_ features: Vector) -> Double {
        packed?.nearest(to: features).squaredDistance ?? .infinity
    }

    func validateShape() throws {
        for center in centers {
            try TrainingError.require(
                center.count == dimensions, "the length of each center", "\(dimensions)",
                center.count)
        }
        try TrainingError.require(
            weights.count == centers.count, "the number of weights", "\(centers.count)",
            weights.count)
        for weight in weights {
            try TrainingError.require(weight >= 0, "each weight", "at least 0", weight)
        }
    }

    private mutating func pack() {
        let isValid = dimensions > 0 && centers.allSatisfy { $0.count == dimensions }
        packed = isValid && !centers.isEmpty ? ClusterCenters(centers) : nil
    }

    // MARK: Updates

    mutating func addCenter(_ center: [Double]) {
        centers.append(center)
        weights.append(0)
        pack()
    }

    /// Applies batches without points. Each one can split a cluster, like any other batch.
    mutating func skip(batches: Int, decay: Double) {
        var remaining = batches
        while remaining > 0 {
            scaleWeights(by: decay)
            remaining -= 1
            // Decay preserves the ratios of the weights, so no later batch would split one.
            if !replaceDyingCluster() { break }
        }
        scaleWeights(by: pow(decay, Double(remaining)))
        pack()
    }

    /// Applies a batch, given the sum and the number of the points in each cluster.
    mutating func add(sums: [Double], counts: [Double], decay: Double) {
        scaleWeights(by: decay)
        for (cluster, count) in counts.enumerated() where count > 0 {
            weights[cluster] += count
            let share = count / max(weights[cluster], 1e-16)
            let kept = 1 - share
            let added = share / count
            let start = cluster * dimensions
            centers[cluster].withUnsafeMutableBufferPointer { center in
                for j in center.indices { center[j] = kept * center[j] + added * sums[start + j] }
            }
        }
        _ = replaceDyingCluster()
        pack()
    }

    private mutating func scaleWeights(by factor: Double) {
        for cluster in weights.indices { weights[cluster] *= factor }
    }

    /// Splits the heaviest cluster in two if the lightest one has almost no weight.
    private mutating func replaceDyingCluster() -> Bool {
        guard let most = weights.max(), let least = weights.min(), least < 1e-8 * most,
            let heaviest = weights.firstIndex(of: most),
            let lightest = weights.firstIndex(of: least)
        else { return false }
        weights[heaviest] = (most + least) / 2
        weights[lightest] = (most + least) / 2
        for j in 0..<dimensions {
            let x = centers[heaviest][j]
            let offset = 1e-14 * max(abs(x), 1)
            centers[heaviest][j] = x + offset
            centers[lightest][j] = x - offset
        }
        return true
    }
}
