/// The features of one example, stored densely or sparsely.
///
/// In JSON, a dense vector is an array of numbers, and a sparse vector is
/// `{"size":5,"indices":[0,3],"values":[1.5,2]}`. A dense and a sparse vector with the same
/// elements are equal.
///
/// Declare a field as `Vector` rather than `[Double]`, because the JSON reader has a faster path
/// for it.
public struct Vector: Sendable {
    /// The number of elements, including zeros that are not stored.
    public let size: Int
    /// The stored elements: all of a dense vector, or one for each of `indices`.
    public let values: [Double]
    /// The positions of `values` in ascending order, or nil if the vector is dense.
    public let indices: [Int32]?

    /// Creates a dense vector.
    public init(_ values: [Double]) { self.init(size: values.count, checked: nil, values: values) }

    /// Creates a sparse vector. The indices may have any order.
    /// - Throws: If an index is out of range or repeated, or the two arrays differ in length.
    public init(size: Int, indices: [Int], values: [Double]) throws(VectorError) {
        try Self.check(size: size)
        if let index = indices.first(where: { Int32(exactly: $0) == nil }) {
            throw .outOfRange(index, size: size)
        }
        try self.init(size: size, unchecked: indices.map { Int32($0) }, values: values)
    }

    init(size: Int, unchecked indices: [Int32], values: [Double]) throws(VectorError) {
        try Self.check(size: size)
        guard indices.count == values.count else {
            throw VectorError(
                "the sparse vector has \(indices.count) indices and \(values.count) values; "
                    + "give one value for each index")
        }
        var previous = Int32(-1)
        var isAscending = true
        for index in indices {
            guard index >= 0, index < size else { throw .outOfRange(Int(index), size: size) }
            if index <= previous { isAscending = false }
            previous = index
        }
        if isAscending {
            self.init(size: size, checked: indices, values: values)
            return
        }
        let entries = zip(indices, values).sorted { $0.0 < $1.0 }
        if let pair = zip(entries, entries.dropFirst()).first(where: { $0.0.0 == $0.1.0 }) {
            throw VectorError(
                "the sparse vector has the index \(pair.0.0) more than once; combine its values")
        }
        self.init(size: size, checked: entries.map(\.0), values: entries.map(\.1))
    }

    /// Requires ascending indices below `size`, and one value for each.
    init(size: Int, checked indices: [Int32]?, values: [Double]) {
        self.size = size
        self.indices = indices
        self.values = values
    }

    private static func check(size: Int) throws(VectorError) {
        guard size >= 0, size <= Int32.max else {
            throw VectorError("the vector's size is \(size); it must be from 0 to \(Int32.max)")
        }
    }

    /// Whether the vector stores only the elements at `indices`.
    public var isSparse: Bool { indices != nil }

    /// All elements, including zeros.
    public var denseValues: [Double] {
        guard let indices else { return values }
        var elements = [Double](repeating: 0, count: size)
        for (index, value) in zip(indices, values) { elements[Int(index)] = value }
        return elements
    }

    /// The element at a position in `0..<size`.
    public subscript(position: Int) -> Double {
        precondition(position >= 0 && position < size, "Vector index out of range")
        guard let indices else { return values[position] }
        let place = indices.firstIndex(notBelow: Int32(position))
        return place < indices.count && indices[place] == position ? values[place] : 0
    }

    /// Checks that the vector has the size that a model expects, and only finite elements.
    public func validate(dimensions: Int) throws(VectorError) {
        guard size == dimensions else { throw .wrongSize(size, expected: dimensions) }
        if let place = values.firstIndex(where: { !$0.isFinite }) {
            throw .notFinite(values[place], at: indices.map { Int($0[place]) } ?? place)
        }
    }

    /// The dot product with the first `size` elements of `weights`.
    public func dot(_ weights: [Double]) -> Double {
        precondition(weights.count >= size, "Vector.dot requires a weight for each element")
        var sum = 0.0
        if let indices {
            for place in values.indices { sum += values[place] * weights[Int(indices[place])] }
        } else {
            for place in values.indices { sum += values[place] * weights[place] }
        }
        return sum
    }
}

extension Vector: ExpressibleByArrayLiteral {
    /// Creates a dense vector.
    public init(arrayLiteral elements: Double...) { self.init(elements) }
}

extension Vector: Hashable {
    private var nonZeros: some Sequence<(index: Int, value: Double)> {
        values.indices.lazy.filter { values[$0] != 0 }.map { place in
            (index: indices.map { Int($0[place]) } ?? place, value: values[place])
        }
    }

    /// Compares the elements, regardless of how they are stored.
    public static func == (left: Vector, right: Vector) -> Bool {
        left.size == right.size && left.nonZeros.elementsEqual(right.nonZeros) { $0 == $1 }
    }

    /// Hashes the size and the elements that are not zero.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(size)
        for (index, value) in nonZeros {
            hasher.combine(index)
            hasher.combine(value)
        }
    }
}

extension Vector: CustomStringConvertible {
    /// `[1.0, 2.0]` for a dense vector, and `(5, [0, 3], [1.0, 2.0])` for a sparse one.
    public var description: String {
        indices.map { "(\(size), \($0), \(values))" } ?? "\(values)"
    }
}

/// The reason why a vector is invalid, or does not fit a model.
public struct VectorError: Error, Hashable, CustomStringConvertible {
    /// The cause and the fix.
    public let description: String

    @usableFromInline package init(_ description: String) { self.description = description }

    static func wrongSize(_ size: Int, expected: Int) -> VectorError {
        VectorError("the vector has size \(size), but the model requires size \(expected)")
    }

    static func notFinite(_ value: Double, at index: Int) -> VectorError {
        VectorError("the feature at index \(index) is \(value); features must be finite")
    }

    static func outOfRange(_ index: Int, size: Int) -> VectorError {
        VectorError(
            "the sparse vector has the index \(index); indices must be at least 0 and less than "
                + "its size, \(size)")
    }
}
