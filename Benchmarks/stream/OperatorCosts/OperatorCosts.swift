import MillraceBase
import MillraceClientCore
import MillraceRecords
import MillraceStreamCore
import MillraceStreams

struct Reading: Codable, Sendable {
    var sensor = "sensor-0017"
    var place = "boiler room, third floor"
    var celsius = 21.75
    var at = Timestamp(1_700_000_000_000)
    var isValid = true
    var count = 42
}

/// What operators cost for each record, in one thread without a broker: the least of five rounds.
@main enum OperatorCosts {
    private static let count = 1_000_000

    static func main() throws {
        let words = batches { Array("\($0 &* 2_654_435_761 % 10_000)-key".utf8) }
        let read = try cost(of: words) { $0.filter { _ in false }.to(.topic("out", as: .text)) }
        show("read a record", read)
        let short = try cost(of: words) {
            $0.map { $0.count }.filter { $0 < 0 }.to(.topic("out", as: .json))
        }
        let long = try cost(of: words) {
            $0.map { $0.count }.map { $0 + 1 }.filter { $0 > 0 }.map { $0 - 1 }.filter { $0 < 0 }
                .to(.topic("out", as: .json))
        }
        show("map and filter", (long - short) / 2)
        let counted = try cost(of: words) { $0.countByValue().to(.topic("out", as: .json)) }
        show("countByValue, 10,000 keys", counted - read)
        let json = JSONWriter()
        try json.encode(Reading())
        let reading = json.withBytes { Array($0) }
        let readings = batches { _ in reading }
        let parsed = try cost(of: readings, as: .json(Reading.self)) {
            $0.filter { !$0.isValid }.to(.topic("out", as: .json))
        }
        show("JSON with six fields, read", parsed - read)
        let written = try cost(of: words) {
            $0.map { _ in Reading() }.to(.topic("out", as: .json))
        }
        show("JSON with six fields, written", written - read)
    }

    private static func show(_ name: String, _ cost: Double) {
        let padding = String(repeating: " ", count: max(32 - name.utf8.count, 1))
        print("\(name)\(padding)\(Int(cost.rounded())) ns")
    }

    /// A million records, as a broker gives them.
    private static func batches(_ value: (Int) -> [UInt8]) -> [FetchedRecords] {
        stride(from: 0, to: count, by: 10_000).map { start in
            var batch = BatchBuilder(baseOffset: Offset(Int64(start)))
            for index in start..<start + 10_000 {
                batch.append(timestamp: Timestamp(0), key: nil, value: value(index))
            }
            let next = Offset(Int64(start + 10_000))
            return FetchedRecords(
                partition: NamedPartition("in", 0), from: Offset(Int64(start)), next: next,
                bytes: batch.finish(), highWatermark: next)
        }
    }

    private static func cost(
        of records: [FetchedRecords], _ build: (DataStream<Text>) -> Void
    ) throws -> Double { try cost(of: records, as: .text, build) }

    /// Nanoseconds a record.
    private static func cost<Element: ~Escapable>(
        of records: [FetchedRecords], as format: Format<Element>,
        _ build: (DataStream<Element>) -> Void
    ) throws -> Double {
        let job = Job(name: "costs")
        build(job.topic("in", as: format))
        let plan = try Plan(job)
        var least = Double.infinity
        for _ in 0..<5 {
            let task = StreamTask(
                LaneScope(plan, lane: 0, lanes: 1, partitions: [NamedPartition("in", 0)]))
            let began = ContinuousClock.now
            for (index, batch) in records.enumerated() {
                try task.read(batch)
                // A commit each 100,000 records; what it would write goes with the task.
                if index % 10 == 9 { _ = task.flush() }
            }
            let spent = ContinuousClock.now - began
            least = min(least, spent / .nanoseconds(1) / Double(count))
        }
        return least
    }
}
