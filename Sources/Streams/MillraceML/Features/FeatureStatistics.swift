/// The mean and variance of each feature in a set of vectors.
///
/// Statistics can be merged, so they can be the state of `aggregateByKey`. They use Welford's
/// method, which stays accurate when the mean is much larger than the deviation.
public struct FeatureStatistics: Sendable, Equatable {
    /// The number of vectors that the statistics describe.
    public private(set) var count = 0
    /// The number of vectors left out because of a wrong size or a feature that is not finite.
    public private(set) var skippedCount = 0

    // These describe only the values other than zero, so a sparse vector costs only its entries.
    private var nonZeroCounts: [Double]
    private var nonZeroMeans: [Double]
    private var squaredDeviations: [Double]

    /// Creates the statistics of no vectors.
    public init(dimensions: Int) {
        let zeros = [Double](repeating: 0, count: max(dimensions, 0))
        nonZeroCounts = zeros
        nonZeroMeans = zeros
        squaredDeviations = zeros
    }

    /// The size of the vectors.
    public var dimensions: Int { nonZeroCounts.count }

    /// The mean of each feature; zeros if there are no vectors.
    public var means: [Double] {
        zip(nonZeroMeans, nonZeroCounts).map { $0 * ($1 / Double(max(count, 1))) }
    }

    /// The population variance of each feature, which divides by `count`.
    public var variances: [Double] {
        let total = Double(max(count, 1))
        return nonZeroCounts.indices.map { index in
            let mean = nonZeroMeans[index]
            let share = nonZeroCounts[index] / total
            return squaredDeviations[index] / total + (mean * share) * (mean * (1 - share))
        }
    }

    /// Includes a vector, or counts it in `skippedCount` if it is invalid.
    public mutating func add(_ vector: Vector) {
        guard vector.size == dimensions, vector.values.allSatisfy(\.isFinite) else {
            skippedCount += 1
            return
        }
        count += 1
        for (place, value) in vector.values.enumerated() {
            add(value, to: vector.indices.map { Int($0[place]) } ?? place)
        }
    }

    /// Includes all rows of a batch, or counts them in `skippedCount` if their size differs.
    public mutating func add(contentsOf rows: RowBatch) {
        guard rows.dimensions == dimensions else {
            skippedCount += rows.count
            return
        }
        count += rows.count
        let isSparse = rows.isSparse
        for (place, value) in rows.values.enumerated() {
            add(value, to: isSparse ? Int(rows.indices[place]) : place % rows.dimensions)
        }
    }

    private mutating func add(_ value: Double, to index: Int) {
        guard value != 0 else { return }
        let difference = value - nonZeroMeans[index]
        nonZeroCounts[index] += 1
        nonZeroMeans[index] += difference / nonZeroCounts[index]
        squaredDeviations[index] += difference * (value - nonZeroMeans[index])
    }

    /// Includes the vectors of other statistics, or counts them as skipped if their size differs.
    public mutating func merge(_ other: FeatureStatistics) {
        skippedCount += other.skippedCount
        guard other.dimensions == dimensions else {
            skippedCount += other.count
            return
        }
        count += other.count
        for index in nonZeroCounts.indices where other.nonZeroCounts[index] > 0 {
            let own = nonZeroCounts[index]
            let added = other.nonZeroCounts[index]
            let difference = other.nonZeroMeans[index] - nonZeroMeans[index]
            let shift = difference * (added / (own + added))
            nonZeroCounts[index] = own + added
            nonZeroMeans[index] += shift
            squaredDeviations[index] += other.squaredDeviations[index] + shift * own * difference
        }
    }
}

extension FeatureStatistics: Codable {
    /// Decodes statistics, and checks that their parts agree.
    public init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        count = try fields.decode(Int.self, forKey: .count)
        skippedCount = try fields.decode(Int.self, forKey: .skippedCount)
        nonZeroCounts = try fields.decode([Double].self, forKey: .nonZeroCounts)
        nonZeroMeans = try fields.decode([Double].self, forKey: .nonZeroMeans)
        squaredDeviations = try fields.decode([Double].self, forKey: .squaredDeviations)
        guard nonZeroMeans.count == dimensions, squaredDeviations.count == dimensions,
            0..<1 << 53 ~= count, 0..<1 << 53 ~= skippedCount
        else {
            let reason =
                "feature statistics require three arrays of one length, and counts from 0 to 2^53"
            throw DecodingError.dataCorrupted(
                .init(codingPath: decoder.codingPath, debugDescription: reason))
        }
    }
}
