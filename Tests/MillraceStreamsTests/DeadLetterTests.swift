import MillraceBase
import MillraceClientCore
import MillraceRecords
import MillraceStreamCore
import MillraceStreams
import Testing

/// Records and results that cannot be processed or written, with and without dead letters.
struct DeadLetterTests {
    struct Refused: Error {}

    func limits(_ configs: [String: String], of topic: String = "out") -> [String: TopicLimits] {
        [topic: TopicLimits(configs: configs)]
    }

    /// Why the job stops.
    func failure(_ body: () throws -> Void) -> String {
        do { try body() } catch { return "\(error)" }
        return "no failure"
    }

    @Test func inputRecordIsDeadLetteredOnce() throws {
        let test = try RecordRun { job in
            for topic in ["out", "other"] {
                job.topic("in", as: .json([String].self)).flatMap { $0 }
                    .map { text in
                        guard let number = Int(text) else { throw Refused() }
                        return number
                    }.to(.topic(topic, as: .json))
            }
        }
        let bad = #"["1","x","y","2"]"#
        try test.send(bad, bad, "{")
        #expect(test.lines("job.errors").sorted() == ["nil=\(bad)", "nil=\(bad)", "nil={"])
        #expect(test.letters.compactMap { $0["offset"] }.sorted() == ["0", "1", "2"])
        #expect(test.lines("out").count == 4 && test.run.counts.bad == 3)
    }

    func sums(_ job: Job) -> Table<String, Double> {
        job.topic("in", as: .json(KeyValue<String, Double>.self)).keyBy(\.key)
            .aggregateByKey(0.0, add: { $0 += $1.value }, merge: { $0 += $1 })
    }

    @Test func nanResultIsDeadLetteredWithItsKey() throws {
        let test = try RecordRun { sums($0).to(.topic("out", as: .json)) }
        try test.send(#"{"key":"a","value":NaN}"#, #"{"key":"b","value":1}"#)
        #expect(test.lines("out") == ["b=1.0"] && test.lines("job.errors") == ["a=nil"])
        #expect(test.letters.map { $0["output-topic"] } == ["out"])

        let stopping = try RecordRun(.stop) { sums($0).to(.topic("out", as: .json)) }
        let why = failure { try stopping.send(#"{"key":"a","value":NaN}"#) }
        #expect(
            why.hasPrefix("to failed on the result with key 'a': cannot write to topic out: NaN"))
    }

    @Test func functionThatThrowsAfterAnAggregationKeepsTheState() throws {
        let test = try RecordRun {
            sums($0).changes.map { entry in
                if entry.value < 0 { throw Refused() }
                return entry.value
            }.to(.topic("out", as: .json))
        }
        try test.send(#"{"key":"a","value":-1}"#)
        try test.run.restart()
        try test.send(#"{"key":"a","value":3}"#)
        #expect(test.lines("job.errors") == ["a=nil"] && test.lines("out") == ["nil=2.0"])
    }

    @Test func stateThatCannotBeEncodedStopsTheLane() throws {
        struct Unwritable: Codable {
            func encode(to _: any Encoder) throws { throw Refused() }
        }
        for isWindowed in [false, true] {
            let test = try RecordRun {
                let keyed = $0.topic("in", as: .string).map { _ in Unwritable() }.keyBy { _ in 1 }
                if isWindowed {
                    keyed.window(.tumbling(.seconds(1))).reduceByKey { first, _ in first }
                        .to(.topic("out", as: .json))
                } else {
                    keyed.reduceByKey { first, _ in first }.to(.topic("out", as: .json))
                }
            }
            #expect(failure { try test.send("a") }.contains("Refused"))
        }
    }

    @Test func sizeEqualsThatOfAnEncodedBatch() {
        for length in [0, 1, 50, 57, 58, 63, 64, 8180, 8191, 8192, 1 << 20] {
            let bytes = [UInt8](repeating: 1, count: length)
            for (key, headers) in [(nil, 0), (bytes, 1), ([], 64)] as [([UInt8]?, Int)] {
                var batch = BatchBuilder()
                let value = Array(bytes.prefix(64))
                batch.append(
                    timestamp: Timestamp(5), key: key, value: bytes,
                    headers: Array(repeating: RecordHeader(key: "é", value: value), count: headers))
                let actual = batch.finish().count
                let size = TopicLimits.batchBytes(
                    key: key?.count, value: length,
                    headers: Array(repeating: TopicHeader("é", value: value), count: headers))
                #expect(size == actual)
            }
        }
    }

    func repeated(_ job: Job) {
        job.topic("in", as: .json(Int.self)).map { String(repeating: "x", count: $0) }
            .to(.topic("out", as: .string))
    }

    @Test func oversizedResultNamesItsInputRecord() throws {
        let limits = limits(["max.message.bytes": "1000"])
        let test = try RecordRun(limits: limits, repeated)
        try test.send("930", "931", "1")
        #expect(test.run.records(of: "out").map { $0.value?.count } == [930, 1])
        #expect(test.lines("job.errors") == ["nil=931"])

        let why = failure { try RecordRun(.stop, limits: limits, repeated).send("1", "931") }
        #expect(why.contains("offset 1 of in-0: cannot write to topic out: the record takes 1001"))
    }

    @Test func oversizedAggregateIsDeadLetteredWithKeyAndValue() throws {
        let long = String(repeating: "x", count: 2000)
        func job(_ job: Job) {
            job.topic("in", as: .string).keyBy(\.count).reduceByKey(+).to(
                .topic("out", as: .string))
        }
        let limit = limits(["max.message.bytes": "1000"])
        let test = try RecordRun(limits: limit, job)
        try test.send(long, "y")
        let letter = try #require(test.run.records(of: "job.errors").first)
        #expect(letter.key == [0, 0, 0, 0, 0, 0, 7, 0xD0] && letter.value == Array(long.utf8))
        #expect(test.lines("out").count == 1)
        let why = failure { try RecordRun(.stop, limits: limit, job).send(long) }
        #expect(why.contains("key 0x00000000000007d0: cannot write to topic out"))
    }

    @Test func deadLetterFitsTheErrorsTopic() throws {
        let limits = limits(["max.message.bytes": "1000"], of: "job.errors")
        let test = try RecordRun(limits: limits, repeated)
        let long = [UInt8](repeating: 0x78, count: 2000)
        try test.send([[0x6B], long].map { ProducerRecord(topic: "in", key: $0, value: long) })
        #expect(test.lines("job.errors") == ["k=nil", "nil=nil"])
        #expect(test.letters.allSatisfy { Int($0["omitted-bytes"] ?? "") ?? 0 > 2000 })
    }

    @Test func compactedTopicRequiresAKey() throws {
        let test = try RecordRun(limits: limits(["cleanup.policy": "delete, compact"])) {
            $0.records("in", as: .bytes).to(.records("out", as: .bytes))
        }
        try test.send([[0x6B], nil].map { ProducerRecord(topic: "in", key: $0, value: [0x76]) })
        #expect(test.lines("out") == ["k=v"] && test.lines("job.errors") == ["nil=v"])
        #expect(test.letters[0]["cause"]?.contains("topic out: the topic is compacted") == true)
    }

    /// Runs a job at time 10,000 that writes each time as a record's timestamp.
    func stamped(_ configs: [String: String], _ times: [Int]) throws -> RecordRun {
        let test = try RecordRun(limits: limits(configs)) {
            $0.topic("in", as: .json(Timestamp.self)).eventTime { $0 }.to(.topic("out", as: .json))
        }
        try test.run.advance(by: .seconds(10))
        try test.send(times.map { ProducerRecord(topic: "in", value: Array("\($0)".utf8)) })
        return test
    }

    @Test func timestampsOutsideTheTopicsLimitsAreDeadLettered() throws {
        var configs = [
            "message.timestamp.after.max.ms": "1000", "message.timestamp.before.max.ms": "2000",
        ]
        let times = [7999, 8000, 11_000, 11_001]
        let test = try stamped(configs, times)
        #expect(test.lines("out") == ["nil=8000", "nil=11000"])
        #expect(test.letters.map { $0["cause"]?.hasSuffix("after.max.ms") } == [false, true])
        configs["message.timestamp.type"] = "LogAppendTime"
        #expect(try stamped(configs, times).lines("out").count == 4)
    }

    @Test func resultsOlderThanTheRetentionWarn() throws {
        var configs = ["cleanup.policy": "delete", "retention.ms": "5000"]
        #expect(try stamped(configs, [5000]).run.warnings.isEmpty)
        let test = try stamped(configs, [1, 2])
        #expect(test.run.warnings.map { $0.contains("topic out are older than") } == [true])
        #expect(test.lines("out").count == 2)
        configs["retention.ms"] = "-1"
        #expect(try stamped(configs, [1]).run.warnings.isEmpty)
    }
}
