internal import MillraceBase
internal import SQLConnectors
internal import SQLEngine
internal import SparkRuntime
internal import SparkWire

/// The position of a rate source: two named integers.
private struct RatePosition {
    var count: Int64
    var time: Int64

    init(count: Int64, time: Int64) {
        self.count = count
        self.time = time
    }

    init(_ json: String, _ names: (String, String)) throws(SparkError) {
        let tree = JSONTree(Array(json.utf8)[...], depthMax: 2)
        guard let count = tree?[names.0]?.integer, let time = tree?[names.1]?.integer, count >= 0
        else {
            throw SparkError(
                .runtime,
                "the checkpoint has the invalid rate position \(json); use a new checkpointLocation"
            )
        }
        self.init(count: Int64(count), time: Int64(time))
    }

    func json(_ names: (String, String)) -> String {
        "{\"\(names.0)\":\(count),\"\(names.1)\":\(time)}"
    }
}

/// Reads the columns `timestamp` and `value`.
private final class RateReader: RowReader {
    private var values: Range<Int64>
    private let isValue: [Bool]
    private let milliseconds: (Int64) -> Int64

    init(_ values: Range<Int64>, columns: [[Int]], milliseconds: @escaping (Int64) -> Int64) {
        self.values = values
        isValue = columns.map { $0 == [1] }
        self.milliseconds = milliseconds
    }

    func read(into output: BatchBuilder) -> Bool {
        for _ in 0..<Batch.capacity {
            guard let value = values.popFirst() else { return false }
            let row = output.addRow(RowDetails())
            for (column, isValue) in zip(output.columns, isValue) {
                column.set(row, integer: isValue ? value : milliseconds(value) &* 1000)
            }
        }
        return true
    }
}

private func overflow(of option: String) -> SparkError {
    SparkError(.runtime, "the rate source's values overflow; reduce the option \(option)")
}

/// The source `rate`: consecutive numbers, at a fixed rate since the query's first start.
final class RateSource: StreamSource {
    private static let names = ("seconds", "startTime")

    let name = "RateStreamV2"
    let pollInterval = 0.05
    private let rowsPerSecond, rampUpSeconds: Int128
    private var now: Int64 = 0

    init(_ options: ConnectorOptions, _ cluster: SparkCluster) throws(SparkError) {
        let values = try options.read(RateOptions.table, cluster)
        rowsPerSecond = Int128(values.number(RateOptions.rowsPerSecond) ?? 1)
        let units: [Substring: Int128] = ["": 1, "s": 1, "m": 60, "min": 60, "h": 3600, "d": 86400]
        let text = values[RateOptions.rampUpTime]?.lowercased() ?? "0"
        guard let match = text.wholeMatch(of: /([0-9]{1,9})([a-z]*)/), let count = Int128(match.1),
            let seconds = match.2 == "ms" ? count / 1000 : units[match.2].map({ $0 * count })
        else { throw options.invalid("rampUpTime", "a duration such as 10s") }
        rampUpSeconds = seconds
    }

    func open(at position: String?, _ context: SourceContext) -> String {
        position ?? RatePosition(count: 0, time: SystemClock.milliseconds()).json(Self.names)
    }

    func refresh() { now = SystemClock.milliseconds() }

    func end(after start: String, isLimited: Bool) throws -> String {
        var position = try RatePosition(start, Self.names)
        position.count = max(position.count, (now &- position.time) / 1000)
        return position.json(Self.names)
    }

    func reader(from start: String, to end: String, columns: [[Int]]) throws -> any RowReader {
        let first = try RatePosition(start, Self.names)
        let last = try RatePosition(end, Self.names)
        let lower = try rowCount(after: first.count)
        let values = lower..<max(lower, try rowCount(after: last.count))
        // The rows of a batch are spread evenly over its seconds.
        let step = Double(last.count - first.count) * 1000 / Double(max(values.count, 1))
        let origin = first.time &+ first.count &* 1000
        return RateReader(values, columns: columns) {
            origin &+ Int64((Double($0 - lower) * step).rounded())
        }
    }

    /// While ramping up, each second has the same number of rows more than the one before.
    private func rowCount(after seconds: Int64) throws(SparkError) -> Int64 {
        let rising = min(Int128(seconds), rampUpSeconds)
        let ramp = rowsPerSecond / (rampUpSeconds + 1) * (rising * (rising + 1) / 2)
        guard let count = Int64(exactly: ramp + (Int128(seconds) - rising) * rowsPerSecond) else {
            throw overflow(of: "rowsPerSecond")
        }
        return count
    }
}

/// The source `rate-micro-batch`: the same number of rows in every trigger.
final class BatchRateSource: StreamSource {
    private static let names = ("offset", "timestamp")

    let name = "RatePerMicroBatchStream"
    private let rowsPerBatch, startTime, step: Int64
    /// `availableNow` refreshes once, and so runs one trigger.
    private var hasBatch = false

    init(_ options: ConnectorOptions, _ cluster: SparkCluster) throws(SparkError) {
        let values = try options.read(RateOptions.batchTable, cluster)
        rowsPerBatch = Int64(values.number(RateOptions.rowsPerBatch) ?? 1)
        startTime = Int64(values.number(RateOptions.startTime) ?? 0)
        step = Int64(values.number(RateOptions.step) ?? 0)
    }

    func open(at position: String?, _ context: SourceContext) -> String {
        position ?? RatePosition(count: 0, time: startTime).json(Self.names)
    }

    func refresh() { hasBatch = true }

    var hasBacklog: Bool { true }

    func end(after start: String, isLimited: Bool) throws -> String {
        guard hasBatch else { return start }
        hasBatch = false
        let position = try RatePosition(start, Self.names)
        guard position.count <= .max - rowsPerBatch else { throw overflow(of: "rowsPerBatch") }
        guard position.time <= RateOptions.millisecondsMax else {
            throw overflow(of: "advanceMillisPerBatch")
        }
        return RatePosition(count: position.count + rowsPerBatch, time: position.time + step)
            .json(Self.names)
    }

    func reader(from start: String, to end: String, columns: [[Int]]) throws -> any RowReader {
        let first = try RatePosition(start, Self.names)
        let last = try RatePosition(end, Self.names)
        // A repeated trigger counts as the one that `availableNow` runs.
        hasBatch = false
        return RateReader(first.count..<max(first.count, last.count), columns: columns) { _ in
            first.time
        }
    }
}
