package import SQLEngine
internal import SQLValues

extension KernelInput {
    /// `Interaction`: the products of one feature from each input, which is a DOUBLE or a vector.
    /// A feature with a width above 1 is a category, and is one-hot encoded first.
    package static func interact(_ factors: [(input: KernelInput, widths: [Int])])
        -> BoundExpression
    {
        let isVector = factors.map { $0.input.value.type == .vector }
        let starts: [[Int]] = factors.map { factor in
            factor.widths.reduce(into: [0]) { $0.append($0[$0.count - 1] + $1) }
        }

        return BoundExpression(
            kernel: "Interaction", factors.map(\.input.value), type: .vector, acceptsNull: true
        ) {
            let result = VectorSlot()
            let part = VectorSlot()
            var encoded = Features()
            var product = Features()
            return { call in
                result.vector.reset(size: 1, isSparse: true)
                result.vector.append(1, at: 0)

                for index in factors.indices.reversed() {
                    let input = factors[index].input
                    guard !call.isNull(index) else { throw input.nullError }
                    if isVector[index] {
                        try part.read(call.bytes(index), of: input, size: starts[index].count - 1)
                    } else {
                        part.vector.reset(size: 1, isSparse: true)
                        part.vector.append(call.real(index), at: 0)
                    }

                    try input.encode(part.vector, starts: starts[index], into: &encoded)
                    product.setOuterProduct(encoded, result.vector)
                    swap(&product, &result.vector)
                }

                result.vector.compress()
                try result.write(to: call)
            }
        }
    }

    /// As in Spark, a category that a sparse vector omits gets no entry.
    /// - Parameter starts: The first index of each feature in the result, and the result's size.
    private func encode(_ vector: Features, starts: [Int], into result: inout Features) throws {
        result.reset(size: starts[vector.size], isSparse: true)
        for (place, number) in vector.values.enumerated() {
            let feature = vector.index(at: place)
            let width = starts[feature + 1] - starts[feature]
            if width == 1 {
                result.append(number, at: starts[feature])
            } else if let category = Int(exactly: number), (0..<width).contains(category) {
                result.append(1, at: starts[feature] + category)
            } else {
                throw error(
                    "has \(number), which is not one of its \(width) categories; index it with "
                        + "the model of the training")
            }
        }
    }
}

extension Features {
    fileprivate mutating func setOuterProduct(_ left: Features, _ right: Features) {
        reset(size: left.size * right.size, isSparse: true)
        for first in left.values.indices {
            let start = left.index(at: first) * right.size
            for second in right.values.indices {
                append(
                    left.values[first] * right.values[second], at: start + right.index(at: second))
            }
        }
    }
}
