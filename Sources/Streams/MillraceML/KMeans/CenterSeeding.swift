internal import Glibc

/// One lane's part of k-means++, which draws one center per step.
///
/// Each row gets an exponentially distributed key whose rate is its squared distance to the nearest
/// center. The row with the smallest key in any lane wins, which selects it with a probability
/// proportional to that distance. The random numbers depend on the seed and on the row's time and
/// values, but not on its lane.
struct CenterSeeding {
    /// A lane's proposal for the next center.
    struct Candidate: Codable, Sendable {
        var key: Double
        /// Breaks ties between keys.
        var random: UInt64
        var center: [Double]

        func precedes(_ other: Candidate) -> Bool { (key, random) < (other.key, other.random) }
    }

    private let hashes: [UInt64]
    /// Each row's squared distance to the nearest of the first `measured` centers.
    private var distances: [Double]
    private var measured = 0

    init(_ rows: RowBatch, times: [Int64], seed: UInt64) {
        hashes = (0..<rows.count).map { index in
            let row = rows[index]
            let indices = row.indices
            let time = index < times.count ? times[index] : 0
            var hash = Self.mix(Self.mix(seed) ^ UInt64(bitPattern: time))
            // Zeros are left out, so that dense and sparse forms have the same hash.
            for (position, value) in row.values.enumerated() where value != 0 {
                let column = indices.map { UInt64($0[position]) } ?? UInt64(position)
                hash = Self.mix(Self.mix(hash ^ column) ^ value.bitPattern)
            }
            return hash
        }
        distances = Array(repeating: .infinity, count: rows.count)
    }

    /// Returns the lane's best row, or nil if every row equals a center.
    mutating func candidate(in rows: RowBatch, centers: [[Double]]) -> Candidate? {
        if measured < centers.count {
            let added = rows.nearest(ClusterCenters(Array(centers[measured...]))).squaredDistances
            for row in added.indices { distances[row] = min(distances[row], added[row]) }
            measured = centers.count
        }
        let round = Self.mix(UInt64(centers.count))
        var best: (key: Double, random: UInt64, row: Int)?
        for (row, distance) in distances.enumerated() where distance > 0 {
            let random = Self.mix(hashes[row] ^ round)
            // Without centers all keys are 0, and the tie-breaker makes a uniform choice.
            let key = -log(Double(random >> 11 + 1) * 0x1p-53) / distance
            if let best, (best.key, best.random) <= (key, random) { continue }
            best = (key, random, row)
        }
        return best.map {
            Candidate(key: $0.key, random: $0.random, center: rows[$0.row].denseValues)
        }
    }

    /// One step of SplitMix64.
    private static func mix(_ value: UInt64) -> UInt64 {
        var z = value &+ 0x9E37_79B9_7F4A_7C15
        z = (z ^ z >> 30) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ z >> 27) &* 0x94D0_49BB_1331_11EB
        return z ^ z >> 31
    }
}
