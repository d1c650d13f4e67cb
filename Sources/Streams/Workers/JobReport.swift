internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore

/// What a worker tells of a job: a record of `__millrace_status`.
package struct JobReport: Codable, Equatable, Sendable {
    package var job: String
    /// `NAME@RUN`, as the group of the workers has it.
    package var worker: String
    package var state: JobHere
    /// When the job was submitted that it tells of, in milliseconds since 1970: an earlier one may
    /// have had its name. Nil: nobody can say.
    package var submitted: Int64?
    /// The last that its processes wrote.
    package var lines: [String]
    /// How many they have written since the worker began.
    package var written: Int
    /// Milliseconds since 1970.
    package var time: Int64
    /// When `state` last changed. Workers before 0.5.0 do not report it.
    package var changedAt: Int64?
    /// The first unexpected exit since the job last ran stably here.
    package var crashedAt: Int64?
    /// True if the job's log topic has `lines` too.
    package var isLogStored: Bool?
    /// Set if a job of an earlier release writes to a directory that the worker deletes.
    package var outputWarning: String?
    /// The step that has held back a PySpark job with several processes.
    package var bottleneck: String?

    /// The worker's name as its settings have it.
    package var workerName: String { String(worker.prefix { $0 != "@" }) }
}

extension JobReport {
    /// Stands for a worker that no longer runs the job.
    package init(job: String, formerWorker: String) {
        self.init(
            job: job, worker: formerWorker,
            state: JobHere(wanted: 0, running: 0, restarts: 0, isRefused: false), lines: [],
            written: 0, time: 0)
    }
}

/// Writes what a worker has to tell, as often as it is good for the cluster.
struct JobReports {
    /// Between two reports about one job that tell of new lines alone.
    static let pause: Duration = .seconds(3)
    /// After it all is told again: a report may have been lost.
    private static let repetition: Duration = .seconds(60)

    private struct Told {
        var state: JobHere
        var submitted: Int64?
        var tail: LogTail.Lines
        var time: Instant
        var changedAt: Int64?
        var crashedAt: Int64?
    }

    private let worker: String
    private var told: [String: Told] = [:]

    init(worker: String) { self.worker = worker }

    /// The records that are due.
    /// - Parameters:
    ///   - submitted: when a job was submitted.
    ///   - lines: what it has written, if there is more.
    mutating func records(
        _ states: [String: JobHere], at now: Instant, _ time: Timestamp,
        submitted: (String) -> Int64?, lines: (String) -> LogTail.Lines?
    ) -> [ProducerRecord] {
        var records: [ProducerRecord] = []
        for (job, state) in states.sorted(by: { $0.key < $1.key }) {
            let (last, submitted) = (told[job], submitted(job))
            let isOther = last?.state != state || last?.submitted != submitted
            let isDue = last.map { now - $0.time >= Self.pause } ?? true
            guard isDue || isOther else { continue }
            let new = lines(job)
            let isOld = last.map { now - $0.time >= Self.repetition } ?? true
            guard new != nil || isOther || isOld else { continue }
            let tail = new ?? last?.tail ?? LogTail.Lines()
            let crashedAt: Int64? =
                state.hasCrashed == true ? last?.crashedAt ?? time.rawValue : nil
            let report = JobReport(
                job: job, worker: worker, state: state, submitted: submitted, lines: tail.last,
                written: tail.count, time: time.rawValue,
                changedAt: isOther ? time.rawValue : last?.changedAt, crashedAt: crashedAt,
                isLogStored: tail.isStored,
                outputWarning: tail.outputWarning, bottleneck: tail.bottleneck)
            told[job] = Told(
                state: state, submitted: submitted, tail: tail, time: now,
                changedAt: report.changedAt, crashedAt: crashedAt)
            // All in it can be written.
            if let bytes = try? PoolJSON.bytes(report) { records.append(record(job, bytes)) }
        }
        for job in told.keys.sorted() where states[job] == nil {
            told[job] = nil
            records.append(record(job, nil))
        }
        return records
    }

    private func record(_ job: String, _ value: [UInt8]?) -> ProducerRecord {
        ProducerRecord(
            topic: PoolTopics.status, partition: 0, key: Array("\(job)/\(worker)".utf8),
            value: value)
    }
}
