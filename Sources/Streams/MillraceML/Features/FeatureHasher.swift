internal import MillraceBase

/// Converts named features to a sparse vector of a fixed size, without a vocabulary.
///
/// A feature's index is derived from the 32-bit MurmurHash3 of its name in UTF-8. The result is the
/// same in every process, and equal to that of scikit-learn's `FeatureHasher`.
///
/// The seed is 0, and Spark's is 42, so the indices differ from Spark's. Features with the same
/// index are added.
public struct FeatureHasher: Sendable, Hashable {
    /// The size of the vectors.
    public let dimensions: Int
    /// Whether a negative hash negates the value, so that collisions tend to cancel.
    public let alternateSign: Bool

    /// - Throws: If `dimensions` is not from 1 to `Int32.max`.
    public init(dimensions: Int, alternateSign: Bool = true) throws(VectorError) {
        guard dimensions >= 1, dimensions <= Int32.max else {
            throw VectorError(
                "FeatureHasher: dimensions must be from 1 to \(Int32.max), but is \(dimensions)")
        }
        self.dimensions = dimensions
        self.alternateSign = alternateSign
    }

    /// Counts tokens: each occurrence adds the feature with the value 1.
    public func transform(tokens: some Sequence<some StringProtocol>) -> Vector {
        vector(summing: tokens.map { entry(String($0), 1) })
    }

    /// Hashes the fields of a record.
    /// - Parameters:
    ///   - numeric: Values by feature name.
    ///   - categorical: Categories by field name. Each is the feature `name=category` with value 1.
    public func transform(
        numeric: [String: Double] = [:], categorical: [String: String] = [:]
    ) -> Vector {
        vector(
            summing: numeric.map { entry($0.key, $0.value) }
                + categorical.map { entry($0.key + "=" + $0.value, 1) })
    }

    private typealias Entry = (index: Int32, value: Double)

    private func entry(_ name: String, _ value: Double) -> Entry {
        var name = name
        let hash = name.withUTF8 { Murmur3.hash(UnsafeRawBufferPointer($0)) }
        return (
            Int32(hash.magnitude % UInt32(dimensions)), alternateSign && hash < 0 ? -value : value
        )
    }

    private func vector(summing entries: consuming [Entry]) -> Vector {
        // A dictionary's order differs between processes, so colliding values are sorted too.
        entries.sort { ($0.index, $0.value.bitPattern) < ($1.index, $1.value.bitPattern) }
        var indices = [Int32]()
        var values = [Double]()
        indices.reserveCapacity(entries.count)
        values.reserveCapacity(entries.count)
        var sum = 0.0
        for place in entries.indices {
            let (index, value) = entries[place]
            sum += value
            if place + 1 < entries.count, entries[place + 1].index == index { continue }
            if sum != 0 {
                indices.append(index)
                values.append(sum)
            }
            sum = 0
        }
        return Vector(size: dimensions, checked: indices, values: values)
    }
}
