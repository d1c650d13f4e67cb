import MillraceBase
import MillraceClientCore
import MillraceRecords
import MillraceStreamCore
import MillraceStreams

/// Runs a job that reads the topic `in`, for tests that look at whole records.
struct RecordRun {
    let run: LocalRun

    init(
        _ badRecords: BadRecords = .deadLetter, limits: [String: TopicLimits] = [:],
        _ build: (Job) -> Void
    ) throws {
        let job = Job(name: "job")
        job.badRecords = badRecords
        build(job)
        run = try LocalRun(Plan(job), lanes: 2, partitions: 1, outputLimits: limits)
    }

    func send(_ records: [ProducerRecord]) throws {
        try run.feed("in", records)
        try run.commit()
    }

    func send(_ values: String..., time: Int64 = 0) throws {
        try send(
            values.map {
                ProducerRecord(topic: "in", value: Array($0.utf8), timestamp: Timestamp(time))
            })
    }

    /// A topic's records as `key=value`, with `nil` for a missing part.
    func lines(_ topic: String) -> [String] {
        func text(_ bytes: [UInt8]?) -> String {
            bytes.map { String(decoding: $0, as: UTF8.self) } ?? "nil"
        }
        return run.records(of: topic).map { "\(text($0.key))=\(text($0.value))" }
    }

    /// The headers of each dead letter.
    var letters: [[String: String]] {
        run.records(of: "job.errors").map { record in
            let headers = record.headers.map {
                ($0.key, String(decoding: $0.value ?? [], as: UTF8.self))
            }
            return Dictionary(headers) { $1 }
        }
    }
}
