import MillraceBase
import MillraceClientCore
import MillraceStreamCore
import MillraceStreams
import Testing

struct SilenceTests {
    private func records(_ count: Int, minute: Int64) -> [ProducerRecord] {
        (0..<count).map { _ in
            ProducerRecord(
                topic: "in", value: Array("1".utf8), timestamp: Timestamp(minute * 60_000))
        }
    }

    /// After a silence of all partitions what was sent to all of them comes to one first.
    @Test(arguments: [1, 2, 3] as [Int32]) func whatEndsASilenceIsNotLate(lanes: Int32) throws {
        let job = Job(name: "silent")
        job.topic("in", as: .json(Int.self)).keyBy { $0 }.window(.tumbling(.minutes(1)))
            .countByKey()
            .to(.topic("out", as: .json))
        let run = try LocalRun(try Plan(job), lanes: lanes, partitions: 4)
        // Without a key each goes to the next partition.
        try run.feed("in", records(4, minute: 0))
        try run.commit()
        try run.fallSilent()
        try run.feed("in", records(1, minute: 600))
        try run.commit()
        try run.feed("in", records(3, minute: 500))
        try run.commit()
        try run.endTime()
        #expect(run.counts.late == 0)
        #expect(
            run.records(of: "out").map { String(decoding: $0.value ?? [], as: UTF8.self) }
                == ["4", "3", "1"])
    }
}
