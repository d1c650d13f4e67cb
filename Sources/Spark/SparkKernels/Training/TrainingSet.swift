internal import MillraceBase
package import SQLEngine
internal import SQLValues

/// What a fit may use.
package struct TrainingLimits: Sendable {
    package let memoryBytes: Int
    /// Throws if the request was cancelled.
    package let checkCancellation: @Sendable () throws -> Void
    /// Calls the body with each number below the count, on several threads.
    package let runEach: @Sendable (Int, (Int) -> Void) -> Void

    package init(
        memoryBytes: Int, checkCancellation: @escaping @Sendable () throws -> Void,
        runEach: @escaping @Sendable (Int, (Int) -> Void) -> Void
    ) {
        self.memoryBytes = memoryBytes
        self.checkCancellation = checkCancellation
        self.runEach = runEach
    }

    /// - Parameter subject: The start of the message, such as "the training data".
    func require(bytes: Int, for subject: @autoclosure () -> String) throws {
        guard bytes > memoryBytes else { return }
        throw DataError(
            "\(subject()) exceeds the memory limit of \(memoryBytes >> 20) MiB; use fewer rows "
                + "(DataFrame.sample) or features, or raise spark.millrace.memory")
    }
}

/// The stored result of a query, with the names that errors give for its columns.
package struct InputRows {
    private let rows: any FixedRows
    package let inputs: [KernelInput]
    package let limits: TrainingLimits

    package init(_ rows: any FixedRows, inputs: [KernelInput], limits: TrainingLimits) {
        self.rows = rows
        self.inputs = inputs
        self.limits = limits
    }

    func forEach(_ body: ([Column], _ row: Int) throws -> Void) throws {
        var failure: (any Error)?
        rows.forEachBatch { batch in
            guard failure == nil else { return }
            do {
                try limits.checkCancellation()
                for row in batch.rows { try body(batch.columns, row) }
            } catch { failure = error }
        }
        if let failure { throw failure }
    }

    /// The size of the first vector of the first column.
    package func vectorSize() throws -> Int {
        struct Found: Error { let size: Int }
        do { try forEachVector { vector, _, _ in throw Found(size: vector.size) } } catch let found
            as Found
        {
            return found.size
        }
        return 0
    }

    /// Reads the vectors of the first column, which must have one size.
    func forEachVector(
        mayBeEmpty: Bool = false, _ body: (Features, [Column], _ row: Int) throws -> Void
    ) throws {
        let slot = VectorSlot()
        var size: Int?
        try forEach { columns, row in
            let bytes = columns[0].nulls[row] ? nil : columns[0].strings[row]
            try slot.read(bytes, of: inputs[0], size: size)
            guard slot.vector.size <= Features.denseSizeMax else {
                throw inputs[0].error("exceeds the limit of \(Features.denseSizeMax) features")
            }
            size = slot.vector.size
            try body(slot.vector, columns, row)
        }
        guard size != nil || mayBeEmpty else { throw emptyError }
    }

    var emptyError: DataError {
        DataError("\(inputs[0].stage): the DataFrame has no rows; check its filters and its source")
    }

    /// A finite DOUBLE.
    @inline(__always) func number(_ index: Int, _ columns: [Column], _ row: Int) throws -> Double {
        guard !columns[index].nulls[row] else { throw inputs[index].nullError }
        let value = columns[index].reals[row]
        guard value.isFinite else { throw inputs[index].error("is \(value); remove such rows") }
        return value
    }

    @inline(__always) func weight(_ index: Int, _ columns: [Column], _ row: Int) throws -> Double {
        let weight = try number(index, columns, row)
        guard weight >= 0 else { throw inputs[index].error("is \(weight); use weights from 0") }
        return weight
    }
}

/// Finite vectors of one size, with their labels and weights. Rows of weight 0 are included.
/// With a `team`, it has one process's part of them.
package struct TrainingSet: Sendable {
    package private(set) var size = 0
    package internal(set) var labels: [Double] = []
    private(set) var weights: [Double] = []
    private(set) var values: [Double] = []
    /// The features of the sparse rows.
    private var indices: [Int32] = []
    /// Where each row starts in `values` and in `indices`, and where the last one ends.
    private var starts = [(value: 0, index: 0)]
    let inputs: [KernelInput]
    let limits: TrainingLimits
    let team: (any FitTeam)?
    /// The rows of the processes before this one.
    private(set) var firstRow = 0
    /// The totals over all processes.
    private(set) var totalCount = 0
    private(set) var totalWeight = 0.0
    private(set) var totalValues = 0
    /// For each process, its highest label and its first that is not a class.
    private var extremeLabels: [Double] = []

    /// - Parameter rows: Vectors, labels and weights.
    package init(_ rows: InputRows, team: (any FitTeam)? = nil) throws {
        self.team = team
        inputs = rows.inputs
        limits = rows.limits
        try rows.forEachVector(mayBeEmpty: true) { vector, columns, row in
            if let value = vector.values.first(where: { !$0.isFinite }) {
                throw inputs[0].error(
                    "has the value \(value); remove such rows, or replace NaN with an Imputer")
            }
            size = vector.size
            labels.append(try rows.number(1, columns, row))
            weights.append(try rows.weight(2, columns, row))
            values += vector.values
            indices += vector.indices
            starts.append((values.count, indices.count))
            try limits.require(bytes: byteCount, for: "\(inputs[0].stage): the training data")
        }
        try addTotals()
        guard totalCount > 0 else { throw rows.emptyError }
        guard size > 0 else { throw inputs[0].error("has empty vectors; assemble a feature") }
        guard totalWeight > 0 else { throw inputs[2].error("has only zeros; use a higher weight") }
    }

    /// Weighted points in this process alone, with the size and the limits of another set.
    init(points: [[Double]], weights: [Double], like other: TrainingSet) throws {
        team = nil
        inputs = other.inputs
        limits = other.limits
        size = other.size
        self.weights = weights
        labels = weights.map { _ in 0 }
        values = Array(points.joined())
        starts = (0...points.count).map { (value: $0 * other.size, index: 0) }
        try addTotals()
    }

    private mutating func addTotals() throws {
        let extremes = [labels.max() ?? 0, labels.first { $0 < 0 || $0 != $0.rounded() } ?? 0]
        let parts = try gather(
            [Double(count), Double(size), Double(values.count), weights.reduce(0, +)] + extremes)
        for (rank, part) in parts.enumerated() where part[0] > 0 {
            guard totalCount == 0 || Int(part[1]) == size else {
                throw inputs[0].sizeError(Int(part[1]), expected: size)
            }
            size = Int(part[1])
            if rank < team?.rank ?? 0 { firstRow += Int(part[0]) }
            totalCount += Int(part[0])
            totalValues += Int(part[2])
            totalWeight += part[3]
            extremeLabels += part[4...]
        }
    }

    package var count: Int { labels.count }
    var isDense: Bool { totalValues == totalCount * size }

    /// A number from 0 to below 1 that depends only on the seed and on the row's place among all.
    @inline(__always) func draw(forRow row: Int, seed: UInt64) -> Double {
        var generator = SeededGenerator(
            seed: seed &+ UInt64(truncatingIfNeeded: firstRow &+ row) &* 0x9E37_79B9_7F4A_7C15)
        return Double(Int64(truncatingIfNeeded: generator.next() >> 11)) * 0x1p-53
    }

    /// Includes the bins of trees, and the numbers that learners keep for each row.
    var byteCount: Int { 12 * values.count + 4 * indices.count + 64 * labels.count }

    /// Requires memory for a model's numbers beside the data.
    func require(numbers: Int) throws {
        try limits.require(
            bytes: byteCount + 8 * numbers, for: "\(inputs[0].stage): the data with the model")
    }

    /// The rows in borrowed memory.
    struct Rows {
        fileprivate let values: UnsafeBufferPointer<Double>
        fileprivate let indices: UnsafeBufferPointer<Int32>
        fileprivate let starts: UnsafeBufferPointer<(value: Int, index: Int)>

        @inline(__always) subscript(row: Int) -> Row {
            let start = starts[row]
            let end = starts[row + 1]
            return Row(
                indices: .init(rebasing: indices[start.index..<end.index]),
                values: .init(rebasing: values[start.value..<end.value]))
        }
    }

    @inline(__always) func withRows<Result>(_ body: (Rows) throws -> Result) rethrows -> Result {
        try values.withUnsafeBufferPointer { values in
            try indices.withUnsafeBufferPointer { indices in
                try starts.withUnsafeBufferPointer {
                    try body(Rows(values: values, indices: indices, starts: $0))
                }
            }
        }
    }

    func moments() throws -> Moments {
        var moments = Moments(size: size)
        withRows { rows in for row in 0..<count { moments.add(rows[row], weight: weights[row]) } }
        return try combined(moments)
    }

    /// Checks that the labels are the numbers of classes.
    /// - Parameter declared: The number of classes in the label's metadata.
    package func classCount(declared: Int?, atMost limit: Int) throws -> Int {
        let count = declared ?? limit
        func isInvalid(_ label: Double) -> Bool {
            label < 0 || label != label.rounded() || label >= Double(count)
        }
        if extremeLabels.contains(where: isInvalid),
            let label = labels.first(where: isInvalid) ?? extremeLabels.first(where: isInvalid)
        {
            throw inputs[1].error(
                "has the label \(label), but requires whole numbers from 0 to \(count - 1); "
                    + "convert the labels with a StringIndexer, or use a regressor")
        }
        return declared ?? Int(extremeLabels.max() ?? 0) + 1
    }
}
