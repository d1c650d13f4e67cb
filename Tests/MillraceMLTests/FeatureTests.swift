import Millrace
import MillraceBase
import MillraceML
import MillraceTestKit
import Testing

/// The expected values come from scikit-learn's `FeatureHasher` and `murmurhash3_32`.
@Suite struct FeatureHasherTests {
    private let tokens = "the cat sat on the mat with größe".split(separator: " ")

    @Test(arguments: [
        ("", 0), ("a", 1_009_084_850), ("ab", -1_681_926_305), ("abc", -1_277_324_294),
        ("abcd", 1_139_631_978), ("hello, world", 345_750_399), ("größe", -472_672_705),
        ("日本語", -1_515_949_417), ("The quick brown fox", 1_621_279_277),
    ])
    func hashMatchesScikitLearn(_ text: String, _ expected: Int) {
        #expect(Int(Array(text.utf8).withUnsafeBytes { Murmur3.hash($0) }) == expected)
    }

    @Test func tokensMatchScikitLearn() throws {
        let large = try FeatureHasher(dimensions: 1000).transform(tokens: tokens)
        #expect(large.size == 1000 && large.indices == [19, 40, 111, 300, 705, 759, 958])
        #expect(large.values == [-1, -1, -1, 1, -1, 1, -2])
        // Two tokens collide at index 7, and cancel if their signs alternate.
        let signed = try FeatureHasher(dimensions: 8).transform(tokens: tokens)
        #expect(signed.indices == [0, 1, 3, 4, 6] && signed.values == [-1, -1, -1, 1, -2])
        let counts = try FeatureHasher(dimensions: 8, alternateSign: false).transform(
            tokens: tokens)
        #expect(counts == [1, 1, 0, 1, 1, 0, 2, 2])
    }

    @Test func fieldsMatchScikitLearn() throws {
        let vector = try FeatureHasher(dimensions: 16).transform(
            numeric: ["age": 41.5, "zero": 0, "debt": -2], categorical: ["city": "Oslo"])
        #expect(vector.indices == [1, 8] && vector.values == [42.5, 2])
    }

    @Test func collidingValuesAreSummedInAFixedOrder() throws {
        let hasher = try FeatureHasher(dimensions: 1, alternateSign: false)
        let sums = (0..<20).map {
            hasher.transform(numeric: ["a\($0)": 1e16, "b\($0)": 1, "c\($0)": -1e16])
        }
        #expect(Set(sums).count == 1)
    }

    @Test(arguments: [0, -1, 1 << 31])
    func rejectsInvalidDimensions(_ dimensions: Int) {
        #expect(throws: VectorError.self) { try FeatureHasher(dimensions: dimensions) }
    }
}

/// The expected values come from scikit-learn's `StandardScaler`.
@Suite struct StandardScalerTests {
    private let sample: [Vector] = [
        [1, 0, 5, 1e9 + 1], [2, 3, 5, 1e9 + 2], [4, 0, 5, 1e9 + 3], [0, -1, 5, 1e9 + 4],
        [8, 0, 5, 1e9 + 6],
    ]

    private func sparse(_ vector: Vector) throws -> Vector {
        let indices = (0..<vector.size).filter { vector[$0] != 0 }
        return try Vector(size: vector.size, indices: indices, values: indices.map { vector[$0] })
    }

    /// The last feature has only 7 significant digits after its mean is subtracted.
    private func isClose(_ actual: [Double], _ expected: [Double]) -> Bool {
        actual.count == 4
            && (0..<4).allSatisfy {
                abs(actual[$0] - expected[$0]) <= ($0 == 3 ? 1e-6 : 1e-14) * abs(expected[$0])
            }
    }

    private func describesSample(_ statistics: FeatureStatistics) -> Bool {
        statistics.count == 5 && isClose(statistics.means, [3, 0.4, 5, 1_000_000_003.2])
            && isClose(statistics.variances, [8, 1.84, 0, 2.96])
    }

    @Test func matchesScikitLearn() throws {
        for rows in [sample, try sample.map(sparse)] {
            let scaler = try StandardScaler(fitting: rows)
            #expect(describesSample(scaler.statistics))
            let expected = [-0.7071067811865475, -0.2948839123097942, 0, -1.278724053897609]
            #expect(isClose(try scaler.transform(rows[0]).values, expected))
            let scaled = try StandardScaler(fitting: rows, withMean: false).transform(rows[1])
            #expect(scaled.isSparse == rows[1].isSparse)
            #expect(
                isClose(scaled.values, [0.7071067811865475, 2.2116293423234565, 5, 581238194.88]))
            let centered = try StandardScaler(fitting: rows, withStd: false).transform(rows[0])
            #expect(isClose(centered.values, [-2, -0.4, 0, -2.2]))
        }
    }

    @Test(arguments: 0...5)
    func mergedPartsEqualTheWhole(_ split: Int) throws {
        var first = FeatureStatistics(dimensions: 4)
        var second = FeatureStatistics(dimensions: 4)
        var rows = RowBatch(dimensions: 4)
        for vector in sample[..<split] { first.add(vector) }
        for vector in sample[split...] { try rows.append(split % 2 == 0 ? vector : sparse(vector)) }
        second.add(contentsOf: rows)
        first.merge(second)
        #expect(describesSample(first))
    }

    @Test func rejectsInvalidInput() throws {
        let samples: [[Vector]] = [[], [[1], [1, 2]], [[.nan]], [[1e200], [-1e200]]]
        for sample in samples {
            #expect(throws: VectorError.self) { try StandardScaler(fitting: sample) }
        }
        let scaler = try StandardScaler(fitting: sample)
        #expect(throws: VectorError.self) { try scaler.transform([1]) }
        let text = """
            {"count":1,"skippedCount":0,"nonZeroCounts":[1,1],"nonZeroMeans":[1],
             "squaredDeviations":[0,0]}
            """
        #expect(throws: JSONError.self) {
            try Array(text.utf8).withUnsafeBufferPointer(StateCodec<FeatureStatistics>().decode)
        }
    }

    private func last<Value: Codable>(_ test: JobTest, as _: Value.Type) throws -> Value {
        let text = try #require(test.records("out").last?.value)
        return try Array(text.utf8).withUnsafeBufferPointer(StateCodec<Value>().decode)
    }

    private struct Aggregate: StreamJob {
        func build(_ job: Job) {
            job.topic("in", as: .vector).keyBy { _ in "all" }
                .aggregateByKey(
                    FeatureStatistics(dimensions: 4), add: { $0.add($1) }, merge: { $0.merge($1) }
                )
                .to(.topic("out", as: .json))
        }
    }

    @Test func statisticsAreAnAggregation() throws {
        let test = try JobTest(Aggregate())
        try test.send(Array(sample[..<3]) + [[1], [1, 2, .nan, 4]], to: "in", as: .vector)
        try test.restart()
        try test.send(Array(sample[3...]), to: "in", as: .vector)
        let statistics = try last(test, as: FeatureStatistics.self)
        #expect(describesSample(statistics) && statistics.skippedCount == 2)
    }

    private struct Point: Codable {
        var time: Timestamp
        var features: Vector
    }

    private struct Fit: StreamJob {
        var dimensions = 4

        func build(_ job: Job) {
            job.topic("in", as: .json(Point.self)).eventTime { $0.time }
                .train(
                    StreamingStandardScaler(dimensions: dimensions), every: .seconds(1),
                    example: { $0.features }
                )
                .versions.to(.topic("out", as: .json))
        }
    }

    @Test(arguments: [1, 2, 5])
    func learnerFitsAllBatches(_ lanes: Int) throws {
        let test = try JobTest(Fit(), partitions: 5, lanes: lanes)
        // The batch with the huge features overflows and is discarded.
        let huge: [Vector] = [[1e200, 0, 0, 0], [-1e200, 0, 0, 0]]
        for (second, rows) in [sample[..<3], huge[...], sample[3...]].enumerated() {
            let time = Timestamp(Int64(second) * 1000)
            try test.send(rows.map { Point(time: time, features: $0) }, to: "in")
            try test.restart()
        }
        try test.endTime()
        let version = try last(test, as: ModelVersion<StandardScaler>.self)
        #expect(version.version == 3000 && version.divergedBatches == 1)
        #expect(describesSample(version.model.statistics))
    }

    @Test(arguments: [0, Int.max])
    func invalidDimensionsFailThePlan(_ dimensions: Int) {
        let error = #expect(throws: (any Error).self) { try JobTest(Fit(dimensions: dimensions)) }
        #expect(String(describing: error).contains("dimensions must be from 1 to"))
    }
}
