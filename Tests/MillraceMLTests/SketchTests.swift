import Foundation
import MillraceBase
import MillraceML
import Testing

private func encoded(_ value: some Encodable) throws -> Data { try JSONEncoder().encode(value) }

private func decoded<Value: Decodable>(_: Value.Type, _ text: String) throws -> Value {
    try JSONDecoder().decode(Value.self, from: Data(text.utf8))
}

/// Builds sketches of parts of random sizes, encodes and decodes them, and merges them in a random
/// tree.
private func mergedFromParts<Item, Sketch: Codable>(
    _ items: [Item], empty: Sketch, add: (inout Sketch, Item) throws -> Void,
    merge: (inout Sketch, Sketch) -> Void
) throws -> Sketch {
    var random = SeededGenerator(seed: 7)
    var parts = [empty]
    var rest = items[...]
    while !rest.isEmpty {
        let size = Int.random(in: 1...(Bool.random(using: &random) ? 9 : 2000), using: &random)
        var part = empty
        for item in rest.prefix(size) { try add(&part, item) }
        parts.append(try JSONDecoder().decode(Sketch.self, from: try encoded(part)))
        rest = rest.dropFirst(size)
    }
    while parts.count > 1 {
        let part = parts.remove(at: Int.random(in: parts.indices, using: &random))
        merge(&parts[Int.random(in: parts.indices, using: &random)], part)
    }
    return parts[0]
}

/// Integers for which the probability of a value is about proportional to its inverse.
private func skewed(_ count: Int, seed: UInt64) -> [Int] {
    var random = SeededGenerator(seed: seed)
    return (0..<count).map { _ in Int(exp2(Double.random(in: 0..<20, using: &random))) }
}

struct HyperLogLogTests {
    private func sketch(_ items: some Sequence<Int>, _ relativeSD: Double) throws -> HyperLogLog {
        var sketch = try HyperLogLog(relativeSD: relativeSD)
        for item in items { sketch.add(item) }
        return sketch
    }

    @Test func hashEqualsTheReferenceImplementation() {
        let expected: [String: UInt64] = [
            "": 0xef46_db37_51d8_e999, "a": 0xd24e_c4f1_a98c_6e5b, "abc": 0x44bc_2cf5_ad77_0999,
            "Nobody inspects the spammish repetition": 0xfbce_a83c_8a37_8bf1,
            "The quick brown fox jumps over the lazy dog": 0x0b24_2d36_1fda_71bc,
        ]
        for (text, hash) in expected {
            #expect(Array(text.utf8).withUnsafeBytes { XXH64.hash($0) } == hash, "\(text)")
        }
    }

    /// The sizes cover the end of the sparse form and the range in which registers fill up.
    @Test(arguments: [65, 300, 1300, 6000])
    func errorHasTheDocumentedDeviationAndNoBias(size: Int) throws {
        let errors = try (0..<100).map { trial in
            Double(try sketch(trial * size..<(trial + 1) * size, 0.05).estimate) / Double(size) - 1
        }
        #expect((errors.map { $0 * $0 }.reduce(0, +) / 100).squareRoot() < 0.055)
        #expect(abs(errors.reduce(0, +) / 100) < 0.015)
    }

    @Test(arguments: [0.2, 0.05, 0.01, 0.0025])
    func estimateIsWithinTheBoundAndIndependentOfMerging(relativeSD: Double) throws {
        var random = SeededGenerator(seed: 1)
        let inputs = [
            (0..<10_000).map { _ in Int.random(in: 0..<8000, using: &random) },
            skewed(10_000, seed: 2), (0..<10_000).map { $0 << 48 },
            (0..<10_000).map { -$0 * 0x1_0000_0001 }, Array(repeating: 5, count: 1000),
        ]
        for items in inputs {
            let whole = try sketch(items, relativeSD)
            let exact = Double(Set(items).count)
            #expect(whole.relativeSD <= relativeSD)
            #expect(abs(Double(whole.estimate) - exact) <= 3 * whole.relativeSD * exact)
            let merged = try mergedFromParts(
                items.reversed(), empty: try HyperLogLog(relativeSD: relativeSD),
                add: { $0.add($1) }, merge: { $0.merge($1) })
            #expect(merged == whole)
        }
    }

    @Test func smallSetsAreExactAndLargeSetsHaveABoundedSize() throws {
        for size in 0...64 { #expect(try sketch(0..<size, 0.05).estimate == size) }
        #expect(try encoded(sketch(0..<3, 0.0025)).count < 64)
        var large = try HyperLogLog()
        for number in 0..<50_000 { large.add("https://example.com/a/long/common/prefix/\(number)") }
        #expect(abs(large.estimate - 50_000) < 7000)
        #expect(try encoded(large).count < 600)
    }

    @Test(arguments: [10, 200, 5000], [10, 200, 5000])
    func mergeHasTheLowerPrecision(fineSize: Int, coarseSize: Int) throws {
        let fine = try sketch(0..<fineSize, 0.01)
        let coarse = try sketch(-coarseSize..<0, 0.05)
        var first = fine
        var second = coarse
        first.merge(coarse)
        second.merge(fine)
        #expect(try first == sketch(-coarseSize..<fineSize, 0.05))
        #expect(first == second)
    }

    @Test(arguments: [
        #"{"precision":40}"#, #"{"precision":7,"registers":"$$"}"#,
        #"{"precision":7,"sparse":[65,0]}"#, #"{"precision":7,"sparse":[64]}"#,
        #"{"precision":7,"sparse":[65,4294967295]}"#,
    ])
    func invalidEncodingIsRejected(text: String) {
        #expect(throws: DecodingError.self) { try decoded(HyperLogLog.self, text) }
    }
}

struct QuantileSketchTests {
    private func sketch(_ values: [Double], _ empty: QuantileSketch) throws -> QuantileSketch {
        var sketch = empty
        for value in values { try sketch.add(value) }
        return sketch
    }

    /// Checks the bound at many positions, and that order and merging have no effect.
    private func checked(_ values: [Double], _ empty: QuantileSketch) throws -> QuantileSketch {
        let whole = try sketch(values, empty)
        let sorted = values.sorted()
        for step in 0...200 {
            let probability = Double(step) / 200
            let exact = sorted[Int(probability * Double(sorted.count - 1))]
            let error = abs(try #require(whole.quantile(probability)) - exact)
            #expect(error <= (whole.relativeError + 1e-12) * abs(exact), "\(probability)")
        }
        #expect(whole.quantile(0) == sorted.first && whole.quantile(1) == sorted.last)
        let merged = try mergedFromParts(
            sorted, empty: empty, add: { try $0.add($1) }, merge: { $0.merge($1) })
        #expect(merged == whole)
        #expect(whole.count == values.count)
        return whole
    }

    @Test(arguments: [0.5, 0.01, 0.0001])
    func quantilesAreWithinTheRequestedError(relativeError: Double) throws {
        var random = SeededGenerator(seed: 3)
        let boundaries = (-300..<300).map { exp2(Double($0) / 64) }
        let inputs: [[Double]] = [
            (0..<5000).map { _ in Double.random(in: -1000...1000, using: &random) },
            skewed(5000, seed: 4).map { Double($0 - 3) },
            boundaries.flatMap { [$0, $0.nextDown, -$0, -$0.nextUp] },
            [0, -0.0, 0, -0.0], [42], [-7, -7, -7, -7, -7],
            [Double.greatestFiniteMagnitude, .leastNormalMagnitude].flatMap {
                [$0, $0, $0, -$0, -$0, -$0]
            },
        ]
        let empty = try QuantileSketch(relativeError: relativeError, maxBuckets: 8192)
        for values in inputs { #expect(try checked(values, empty).relativeError <= relativeError) }
    }

    @Test(arguments: [10.0, 1000])
    func collapsingBoundsTheSizeAndReportsTheError(exponents: Double) throws {
        var random = SeededGenerator(seed: 5)
        let values = (0..<5000).map { number in
            exp2(Double.random(in: -exponents...exponents, using: &random))
                * (number % 2 == 0 ? 1 : -1)
        }
        let whole = try checked(values, try QuantileSketch(maxBuckets: 128))
        #expect(whole.relativeError > 0.01)
        #expect(try encoded(whole).count < 1000)
    }

    @Test func defaultsCoverNineOrdersOfMagnitude() throws {
        let values = (0...9000).map { pow(10, Double($0) / 1000) }
        #expect(try checked(values, try QuantileSketch()).relativeError < 0.01)
    }

    @Test func mergeHasTheCoarserParameters() throws {
        let coarse = try QuantileSketch(relativeError: 0.05, maxBuckets: 128)
        let low = (1...500).map(Double.init)
        let high = (501...900).map(Double.init)
        var merged = try sketch(low, try QuantileSketch(relativeError: 0.001))
        merged.merge(try sketch(high, coarse))
        #expect(try merged == sketch(low + high, coarse))
    }

    @Test func invalidArgumentsChangeNothing() throws {
        var sketch = try QuantileSketch()
        for value in [Double.nan, .infinity, -.infinity] {
            #expect(throws: SketchError.self) { try sketch.add(value) }
        }
        #expect(sketch.count == 0 && sketch.quantile(0.5) == nil)
        try sketch.add(1)
        #expect([-0.1, 1.1, .nan].compactMap(sketch.quantile).isEmpty)
    }

    @Test func invalidEncodingIsRejected() throws {
        let valid = """
            {"scale":6,"maxBuckets":128,"zeros":0,"negative":[],"positive":[0,1,64,2],\
            "minimum":1,"maximum":2}
            """
        #expect(try decoded(QuantileSketch.self, valid).count == 3)
        let changes = [
            (":6,", ":99,"), ("128", "0"), (":0,", ":-1,"), ("64,2", "64"), ("64,2", "0,2"),
            ("64,2", "64,0"), ("64,2", "9999999,2"), (":2}", ":0}"), (":2}", ":null}"),
        ]
        for (old, new) in changes {
            #expect(throws: DecodingError.self) {
                try decoded(QuantileSketch.self, valid.replacing(old, with: new))
            }
        }
    }
}

struct HeavyHittersTests {
    private func check(_ sketch: HeavyHitters<Int>, against items: [Int]) {
        let exact = Dictionary(items.map { ($0, 1) }, uniquingKeysWith: +)
        let top = sketch.top()
        let threshold = items.count / (sketch.capacity + 1)
        #expect(sketch.count == items.count && sketch.maxError <= threshold)
        #expect(top.count <= sketch.capacity)
        #expect(exact.allSatisfy { sketch.bounds(of: $0.key).contains($0.value) })
        #expect(top.allSatisfy { sketch.bounds(of: $0.item) == $0.lowerBound...$0.upperBound })
        #expect(Set(exact.filter { $0.value > threshold }.keys).isSubset(of: top.map(\.item)))
        #expect(top.map(\.lowerBound) == top.map(\.lowerBound).sorted(by: >))
        if exact.count <= sketch.capacity { #expect(sketch.maxError == 0) }
    }

    @Test(arguments: [1, 10, 100])
    func boundsHoldForAdditionsAndMerges(capacity: Int) throws {
        var random = SeededGenerator(seed: 6)
        let burst = Array(repeating: -1, count: 5000 / capacity + 1)
        let inputs: [[Int]] = [
            (0..<5000).map { _ in Int.random(in: 0..<300, using: &random) }, skewed(5000, seed: 8),
            (0..<5000).map { $0 % (capacity + 1) }, (0..<5000).map { $0 % capacity },
            burst + Array(0..<5000), Array(0..<5000) + burst,
        ]
        for items in inputs {
            let empty = try HeavyHitters<Int>(capacity: capacity)
            check(items.reduce(into: empty) { $0.add($1) }, against: items)
            check(
                try mergedFromParts(
                    items, empty: empty, add: { $0.add($1) }, merge: { $0.merge($1) }),
                against: items)
        }
    }

    @Test func mergeHasTheLowerCapacity() throws {
        let first = skewed(2000, seed: 9)
        let second = skewed(2000, seed: 10)
        var merged = first.reduce(into: try HeavyHitters<Int>(capacity: 200)) { $0.add($1) }
        merged.merge(second.reduce(into: try HeavyHitters<Int>(capacity: 30)) { $0.add($1) })
        #expect(merged.capacity == 30)
        check(merged, against: first + second)
    }

    @Test(arguments: [
        #"{"capacity":0,"count":0,"maxError":0,"items":[],"counters":[]}"#,
        #"{"capacity":1,"count":1,"maxError":-1,"items":[],"counters":[]}"#,
        #"{"capacity":1,"count":1,"maxError":0,"items":[1],"counters":[]}"#,
        #"{"capacity":1,"count":1,"maxError":0,"items":[1],"counters":[2]}"#,
        #"{"capacity":1,"count":2,"maxError":0,"items":[1,2],"counters":[1,1]}"#,
    ])
    func invalidEncodingIsRejected(text: String) {
        #expect(throws: DecodingError.self) { try decoded(HeavyHitters<Int>.self, text) }
    }
}
