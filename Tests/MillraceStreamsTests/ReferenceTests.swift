import MillraceBase
import MillraceClientCore
import MillraceProtocol
import MillraceStreamCore
import MillraceStreams
import Synchronization
import TestSupport
import Testing

/// Each operator beside a few plain lines that say the same, on random input: the results are equal
/// whatever the number of lanes and partitions, wherever batches are cut, and if all tasks die,
/// between two batches or within one.
struct ReferenceTests {
    struct Event: Codable, Hashable, Comparable, Sendable {
        var key: String
        var value: Int
        var time: Int64
        var at: Timestamp { Timestamp(time) }
        var line: String { "\(key) \(value) \(time)" }

        static func < (a: Event, b: Event) -> Bool {
            (a.value, a.time, a.key) < (b.value, b.time, b.key)
        }
    }

    /// What a job gets, in order.
    struct Input: Sendable {
        var events: [Event] = []
        var partitions: Int32

        init(_ random: inout SeededGenerator) {
            partitions = Int32.random(in: 1...6, using: &random)
            for index in 0..<400 {
                let time = Int64(index * 20) - Int64.random(in: 0...600, using: &random)
                events.append(
                    Event(
                        key: "k\(Int.random(in: 0..<20, using: &random))",
                        value: Int.random(in: 0..<1000, using: &random), time: time))
            }
        }

        /// The rule that the documentation says: an event counts in a window unless the time of its
        /// partition has passed the window's end.
        /// - Returns: each window's events by its end, and those that are in none.
        func windows(
            size: Int64 = 1000, every: Int64 = 250, lateness: Int64 = 0
        ) -> (events: [Int64: [Event]], late: [Event]) {
            var time: [Int32: Int64] = [:]
            var result: (events: [Int64: [Event]], late: [Event]) = ([:], [])
            for event in events {
                let partition = Array(event.key.utf8)
                    .withUnsafeBytes { Hashes.partition(forKey: $0, count: partitions) }
                let now = time[partition] ?? -1_000_000
                let first = (event.time + 1_000_000) / every * every - 1_000_000 + every
                let ends = stride(from: first, through: event.time + size, by: Int(every))
                    .filter { $0 + lateness > now }
                for end in ends { result.events[end, default: []].append(event) }
                if ends.isEmpty { result.late.append(event) }
                time[partition] = max(now, event.time - 200)
            }
            return result
        }

        /// A line for each key of each window, with what becomes of its events.
        func byWindow(
            size: Int64 = 1000, every: Int64 = 250, lateness: Int64 = 0,
            _ value: ([Event]) -> some CustomStringConvertible
        ) -> [String] {
            windows(size: size, every: every, lateness: lateness).events.flatMap { end, events in
                Dictionary(grouping: events, by: \.key).map { key, events in
                    #"{"start":\#(end - size),"end":\#(end),"key":"\#(key)"} \#(value(events))"#
                }
            }
        }

        /// A line for each key, with what becomes of its events.
        func byKey(
            _ key: (Event) -> String, _ value: ([Event]) -> some CustomStringConvertible
        ) -> [String] {
            Dictionary(grouping: events, by: key).map { "\($0.key) \(value($0.value))" }
        }
    }

    /// A small job that writes to `out`, and the records that it should write, as lines: key and
    /// value. Of a table the last value of each key counts; a window has one.
    struct Operator: Sendable, CustomTestStringConvertible {
        var testDescription: String
        var isTable: Bool
        var job: @Sendable (DataStream<Event>) -> Void
        var plain: @Sendable (Input) -> [String]

        init(
            _ name: String, isTable: Bool = false,
            job: @escaping @Sendable (DataStream<Event>) -> Void,
            plain: @escaping @Sendable (Input) -> [String]
        ) { (testDescription, self.isTable, self.job, self.plain) = (name, isTable, job, plain) }
    }

    /// A format of one's own.
    static let lines = Format<Event>.custom(
        read: { bytes in
            struct NoEvent: Error {}
            let words = String(decoding: bytes, as: UTF8.self).split(separator: " ")
            guard words.count == 3, let value = Int(words[1]), let time = Int64(words[2]) else {
                throw NoEvent()
            }
            return Event(key: String(words[0]), value: value, time: time)
        }, write: { Array($0.line.utf8) })

    static let sliding = Window.sliding(.milliseconds(1000), every: .milliseconds(250))

    static func timed(_ events: DataStream<Event>) -> KeyedStream<String, Event> {
        events.eventTime(\.at, outOfOrderness: .milliseconds(200)).keyBy(\.key)
    }

    static let streams = [
        Operator("filter and map") {
            $0.filter { $0.value % 3 > 0 }.map(\.line).to(.topic("out", as: .string))
        } plain: {
            $0.events.filter { $0.value % 3 > 0 }.map(\.line)
        },
        Operator("flatMap") {
            $0.flatMap { Array(repeating: $0.line, count: $0.value % 4) }
                .to(.topic("out", as: .string))
        } plain: {
            $0.events.flatMap { Array(repeating: $0.line, count: $0.value % 4) }
        },
        Operator("branch, union, and formats of one's own") {
            // The job's second topic.
            let all = $0.union($0.job.topic("lines", as: lines))
            let (small, large) = all.branch { $0.value < 300 }
            small.union(large.filter { $0.value > 600 }).to(.topic("out", as: lines))
        } plain: {
            $0.events.filter { $0.value < 300 || $0.value > 600 }.map(\.line)
        },
    ]

    // Keys are text, numbers, and JSON.
    static let tables = [
        Operator("countByValue", isTable: true) {
            $0.map(\.key).countByValue().to(.topic("out", as: .json))
        } plain: {
            $0.byKey(\.key) { $0.count }
        },
        Operator("countByKey", isTable: true) {
            $0.keyBy { [$0.value % 3, $0.value % 2] }.countByKey().to(.topic("out", as: .json))
        } plain: {
            $0.byKey({ "[\($0.value % 3),\($0.value % 2)]" }) { $0.count }
        },
        Operator("mapValues and aggregateByKey", isTable: true) {
            $0.keyBy(\.key).mapValues { $0.value * 2 }
                .aggregateByKey(0, add: { $0 += $1.value }, merge: { $0 += $1 })
                .to(.topic("out", as: .json))
        } plain: {
            $0.byKey(\.key) { $0.reduce(0) { $0 + $1.value * 2 } }
        },
        Operator("reduceByKey", isTable: true) {
            $0.keyBy { $0.value % 7 }.reduceByKey { max($0, $1) }.to(.topic("out", as: lines))
        } plain: {
            // A number's eight bytes.
            $0.byKey({ "\0\0\0\0\0\0\0\(Unicode.Scalar(UInt8($0.value % 7)))" }) {
                $0.max()?.line ?? ""
            }
        },
    ]

    static let windows = [
        Operator("late") {
            timed($0).window(sliding, allowedLateness: .milliseconds(100)).late
                .to(.topic("out", as: lines))
        } plain: {
            $0.windows(lateness: 100).late.map(\.line)
        },
        Operator("countByKey in windows that wait") {
            timed($0).window(sliding, allowedLateness: .milliseconds(100)).countByKey()
                .to(.topic("out", as: .json))
        } plain: {
            $0.byWindow(lateness: 100) { $0.count }
        },
        Operator("aggregateByKey in windows") {
            timed($0).window(sliding)
                .aggregateByKey(0, add: { $0 += $1.value }, merge: { $0 += $1 })
                .to(.topic("out", as: .json))
        } plain: {
            $0.byWindow { $0.reduce(0) { $0 + $1.value } }
        },
        Operator("reduceByKey in windows") {
            timed($0).window(sliding).reduceByKey { max($0, $1) }.to(.topic("out", as: lines))
        } plain: {
            $0.byWindow { $0.max()?.line ?? "" }
        },
        Operator("reduceByKeyAndWindow") {
            timed($0).reduceByKeyAndWindow(.tumbling(.milliseconds(500))) { min($0, $1) }
                .to(.topic("out", as: lines))
        } plain: {
            $0.byWindow(size: 500, every: 500) { $0.min()?.line ?? "" }
        },
        Operator("countByWindow") {
            timed($0).stream.countByWindow(sliding).to(.topic("out", as: .json))
        } plain: {
            $0.windows().events.map { end, events in
                #"{"start":\#(end - 1000),"end":\#(end)} \#(events.count)"#
            }
        },
        Operator("topK") {
            timed($0).window(sliding).countByKey().topK(3).to(.topic("out", as: .json))
        } plain: {
            $0.windows().events.map { end, events in
                let counts = Dictionary(grouping: events, by: \.key).mapValues(\.count)
                // Of equal counts the smaller key comes first.
                let top = counts.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.prefix(3)
                    .map { #"{"key":"\#($0.key)","value":\#($0.value)}"# }.joined(separator: ",")
                return #"{"start":\#(end - 1000),"end":\#(end)} [\#(top)]"#
            }
        },
    ]

    @Test(
        arguments: streams + tables + windows,
        Cases.divided(1...8 as ClosedRange<UInt64>, quick: 4))
    func anOperatorAgreesWithPlainLines(_ tested: Operator, seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let input = Input(&random)
        var records = try run(tested.job, input, &random).records(of: "out")
        if tested.isTable {
            records = Array(Dictionary(records.map { ($0.key, $0) }) { $1 }.values)
        }
        let lines = records.map { record in
            [record.key, record.value].compactMap(\.self)
                .map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
        }
        #expect(lines.sorted() == tested.plain(input).sorted())
    }

    /// Gives a job its input in portions. Between them come commits and deaths of all tasks, in
    /// random order.
    func run(
        _ build: (DataStream<Event>) -> Void, _ input: Input, _ random: inout SeededGenerator
    ) throws -> LocalRun {
        let job = Job(name: "reference")
        build(job.topic("events", as: .json))
        let run = try LocalRun(
            try Plan(job), lanes: Int32.random(in: 1...4, using: &random),
            partitions: input.partitions)
        var rest = input.events[...]
        var (isDown, isOver) = (false, false)
        while !isOver {
            do {
                switch isDown ? 0 : Int.random(in: 0..<5, using: &random) {
                case 0: try run.restart()
                case 1: try run.commit()
                case _ where rest.isEmpty:
                    try run.endTime()
                    isOver = true
                default:
                    let part = rest.prefix(Int.random(in: 1...60, using: &random))
                    rest = rest.dropFirst(part.count)
                    try feed(part, to: run)
                }
                isDown = false
            } catch LaneFailure.client(.unreachable) {
                // A function of the job has refused a batch: other tasks try again.
                isDown = true
            }
        }
        return run
    }

    /// Each event goes to one of the topics that the job reads.
    func feed(_ events: ArraySlice<Event>, to run: LocalRun) throws {
        let topics = run.plan.inputTopics
        for (number, topic) in topics.enumerated() {
            let write = (topic == "lines" ? Self.lines : .json).writer()
            var records: [ProducerRecord] = []
            for event in events where event.value % topics.count == number {
                // The partition goes by the key, so that no time depends on batches.
                try write(event) {
                    records.append(
                        ProducerRecord(topic: topic, key: Array(event.key.utf8), value: Array($0)))
                }
            }
            try run.feed(topic, records)
        }
    }

    /// A database that cannot be reached now and then: before it has a batch, or when it has it.
    final class Database: Sendable {
        struct Unreachable: Error {}
        let seen = Mutex<Set<Event>>([])
        let batches = Mutex<[BatchID: [Event]]>([:])
        private let random: Mutex<SeededGenerator>

        init(seed: UInt64) { random = Mutex(SeededGenerator(seed: seed)) }

        func insert(_ events: [Event], _ id: BatchID) throws {
            let luck = random.withLock { Int.random(in: 0..<10, using: &$0) }
            if luck == 0 { throw Unreachable() }
            let known = batches.withLock { $0.updateValue(events, forKey: id) }
            #expect(known == nil || known == events, "what comes again is the same")
            if luck == 1 { throw Unreachable() }
        }
    }

    @Test(arguments: 1...20) func eachBatchLeavesUnderOneName(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let (input, database) = (Input(&random), Database(seed: seed))
        _ = try run(
            {
                $0.peek { event in database.seen.withLock { _ = $0.insert(event) } }
                    .foreachBatch { try database.insert($0, $1) }
            }, input, &random)
        #expect(database.seen.withLock { $0 } == Set(input.events))
        let batches = database.batches.withLock { $0 }
        #expect(batches.values.joined().map(\.line).sorted() == input.events.map(\.line).sorted())
        for ids in Dictionary(grouping: batches.keys, by: \.lane).values {
            #expect(ids.map(\.number).sorted() == Array(1...Int64(ids.count)))
        }
    }
}
