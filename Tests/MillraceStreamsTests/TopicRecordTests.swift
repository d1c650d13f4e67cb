import MillraceBase
import MillraceClientCore
import MillraceRecords
import MillraceStreamCore
import MillraceStreams
import Testing

/// Keys, headers, tombstones and positions of the records that a job reads and writes.
struct TopicRecordTests {
    let input = [
        ProducerRecord(
            topic: "in", key: [0xFF], value: Array(" 1 ".utf8),
            headers: [
                RecordHeader(key: "trace", value: [1]), RecordHeader(key: "none", value: nil),
                RecordHeader(key: "", value: []),
                RecordHeader(key: "trace", value: Array(repeating: 0x61, count: 200)),
            ], timestamp: Timestamp(5)),
        ProducerRecord(topic: "in", key: [0xFF], value: nil, timestamp: Timestamp(6)),
        ProducerRecord(topic: "in", key: [], value: [0x32], timestamp: Timestamp(7)),
        ProducerRecord(topic: "in", key: nil, value: [0x33], timestamp: Timestamp(8)),
    ]

    func copies(_ records: [ProducerRecord]) -> [ProducerRecord] {
        records.map { record in
            var copy = record
            copy.topic = "out"
            return copy
        }
    }

    @Test func copyKeepsKeysHeadersTimestampsAndTombstones() throws {
        let test = try RecordRun { $0.records("in", as: .bytes).to(.records("out", as: .bytes)) }
        try test.send(input)
        try test.send(input)
        #expect(test.run.records(of: "out") == copies(input + input))
    }

    @Test func recordsHaveTheirPositions() throws {
        let test = try RecordRun {
            $0.records("in", as: .json(Int.self)).map {
                "\($0.topic)-\($0.partition)@\($0.offset) \($0.timestamp.rawValue) "
                    + "\($0.isTombstone) \($0.header("trace")?.text?.count ?? 0)"
            }.to(.topic("out", as: .string))
        }
        try test.send(Array(input.prefix(2)))
        #expect(test.lines("out") == ["nil=in-0@0 5 false 200", "nil=in-0@1 6 true 0"])
    }

    @Test func keyThatDoesNotFitItsFormatIsABadRecord() throws {
        let test = try RecordRun {
            $0.records("in", key: .bigEndian, as: .json(Int.self))
                .map { TopicRecord(key: "\(($0.key ?? 0) + 1)", value: $0.value) }
                .to(.records("out", key: .string, as: .json))
        }
        let valid = ProducerRecord(topic: "in", key: [0, 0, 0, 0, 0, 0, 1, 0], value: nil)
        try test.send([input[0], valid])
        #expect(test.lines("out") == ["257=nil"])
        #expect(test.letters.map { $0["cause"]?.hasPrefix("invalid key: ") } == [true])
        #expect(test.run.records(of: "job.errors")[0].headers.starts(with: input[0].headers))
    }

    @Test func sinkTakesKeysFromAFunction() throws {
        let test = try RecordRun {
            let words = $0.topic("in", as: .string)
            words.to(.topic("out", as: .string, key: { String($0.prefix(1)) }))
            words.countByValue().to(.topic("counts", as: .json, key: { "n\($0)" }))
        }
        try test.send("ab", "ab")
        #expect(test.lines("out") == ["a=ab", "a=ab"] && test.lines("counts") == ["n2=2"])
    }

    @Test func originalIsCopiedOnlyBeforeAShuffle() throws {
        let test = try RecordRun {
            let numbers = $0.topic("in", as: .json(Int.self)).map { $0 * 10 }
            numbers.to(.topic("out", originalOr: .json))
            numbers.keyBy { _ in "sum" }.reduceByKey(+).to(.topic("sums", originalOr: .json))
        }
        try test.send(input)
        #expect(test.run.records(of: "out") == copies(input.filter { $0.value != nil }))
        #expect(test.lines("sums") == ["sum=60"])
    }

    @Test func schemaRegistrySinkRequiresAnID() {
        let error = #expect(throws: Plan.Invalid.self) {
            try RecordRun {
                $0.topic("in", as: .string).to(.topic("out", as: .schemaRegistry(.json)))
            }
        }
        #expect(error?.description.contains("requires a schema ID") == true)
    }

    @Test func sourcesPassOnTheirStartingPoints() {
        let job = Job(name: "job")
        _ = job.topic("a", as: .text, from: .latest)
        _ = job.records("b", as: .bytes, from: .offsets([0: 3]))
        _ = job.topic("b", as: .bytes)
        #expect(job.startingPoints == ["a": .latest, "b": .offsets([0: 3])])
    }
}
