internal import CMillraceKernels

/// Cluster centers, arranged for fast searches by Euclidean distance.
///
/// Creating the value copies the centers, so create it once for each model. If several centers are
/// equally near, a search returns the lowest index.
///
/// A search costs centers × dimensions operations per row, even for a sparse row. The kernels use
/// AVX2 and FMA where available, so their rounding depends on the kind of CPU.
public struct ClusterCenters: Sendable {
    /// The number of centers.
    public let count: Int
    /// The size of each center.
    public let dimensions: Int
    private let packed: [Double]
    private let instructions: InstructionSet

    /// Requires at least one center, and the same positive size for all.
    public init(_ centers: [[Double]]) {
        let dimensions = centers.first?.count ?? 0
        precondition(
            centers.allSatisfy { $0.count == dimensions }, "ClusterCenters requires equal sizes")
        self.init(rowMajor: Array(centers.joined()), dimensions: dimensions)
    }

    /// Requires the coordinates of at least one center, one center after another.
    public init(rowMajor: [Double], dimensions: Int) {
        self.init(rowMajor: rowMajor, dimensions: dimensions, using: .best)
    }

    package init(rowMajor: [Double], dimensions: Int, using instructions: InstructionSet) {
        precondition(
            dimensions > 0 && !rowMajor.isEmpty && rowMajor.count % dimensions == 0,
            "ClusterCenters requires at least one center, and `dimensions` values for each")
        let (count, block) = (rowMajor.count / dimensions, Int(MR_CENTER_BLOCK))
        var packed = [Double](repeating: 0, count: (count + block - 1) / block * block * dimensions)
        mr_pack_centers(rowMajor, Int64(count), Int64(dimensions), &packed)
        (self.count, self.dimensions) = (count, dimensions)
        (self.packed, self.instructions) = (packed, instructions)
    }

    /// Finds the center nearest to a point that passed `validate(dimensions:)`.
    public func nearest(to point: Vector) -> (cluster: Int, squaredDistance: Double) {
        var (cluster, distance) = (Int32(0), 0.0)
        precondition(point.size == dimensions, "the point and the centers differ in size")
        point.denseValues.withUnsafeBufferPointer { values in
            let row = mr_rows(
                count: 1, dimensions: Int64(dimensions), values: values.baseAddress, offsets: nil,
                indices: nil)
            _ = assign(row, clusters: &cluster, distances: &distance)
        }
        return (Int(cluster), distance)
    }

    fileprivate func assign(
        _ rows: mr_rows, clusters: UnsafeMutablePointer<Int32>? = nil,
        distances: UnsafeMutablePointer<Double>? = nil, sums: UnsafeMutablePointer<Double>? = nil,
        counts: UnsafeMutablePointer<Double>? = nil
    ) -> Double {
        precondition(rows.dimensions == dimensions, "the rows and the centers differ in size")
        let output = mr_assignment(
            clusters: clusters, distances: distances, sums: sums, counts: counts)
        guard rows.offsets != nil else {
            return mr_assign_clusters(instructions.isAVX2, rows, packed, Int64(count), output, nil)
        }
        var scratch = [Double](repeating: 0, count: Int(MR_ROW_TILE) * dimensions)
        return mr_assign_clusters(instructions.isAVX2, rows, packed, Int64(count), output, &scratch)
    }
}

extension RowBatch {
    /// Adds each row to the sum of its nearest center, and counts it.
    /// - Parameters:
    ///   - centers: Centers of the batch's size.
    ///   - sums: `dimensions` values for each center, one center after another.
    ///   - counts: One value for each center.
    /// - Returns: The sum of the squared distances.
    @discardableResult
    public func addClusterSums(
        _ centers: ClusterCenters, sums: inout [Double], counts: inout [Double]
    ) -> Double {
        precondition(
            sums.count >= centers.count * dimensions && counts.count >= centers.count,
            "addClusterSums requires sums and a count for each center")
        return withRows { centers.assign($0, sums: &sums, counts: &counts) }
    }

    /// Finds the nearest center of each row.
    public func nearest(
        _ centers: ClusterCenters
    ) -> (clusters: [Int32], squaredDistances: [Double]) {
        var clusters = [Int32](repeating: 0, count: count)
        var distances = [Double](repeating: 0, count: count)
        _ = withRows { centers.assign($0, clusters: &clusters, distances: &distances) }
        return (clusters, distances)
    }
}
