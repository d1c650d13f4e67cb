internal import MillraceStreams

/// The topics that a job keeps for itself.
package struct JobTopics: Hashable, Sendable {
    package static let logSuffix = ".job-log"

    package let job: String
    /// Identifies one copy of the state. An upgrade that rewrites the state, a rescale and a
    /// savepoint each create a new generation.
    package let generation: Int

    package init(_ job: String, generation: Int = 0) {
        (self.job, self.generation) = (job, generation)
    }

    private var suffix: String { generation == 0 ? "" : ".\(generation)" }

    /// One partition a lane, compacted: what operators keep, and how far the lane has read.
    package var state: String { "\(job).state\(suffix)" }
    /// One partition a lane: elements on their way to the lanes that own their keys.
    package var shuffle: String { "\(job).shuffle\(suffix)" }
    /// What each lane does: its last word is kept.
    package var status: String { "\(job).status" }
    /// The output of the job's processes.
    package var log: String { job + Self.logSuffix }
    /// Bad records, where they do not stop the job.
    package var errors: String { "\(job).errors" }

    /// Whether the topic holds state or shuffle records of any generation, savepoints included.
    package func owns(_ topic: String) -> Bool { generation(of: topic) != nil }

    /// The generation that a state or shuffle topic of this job belongs to.
    package func generation(of topic: String) -> Int? {
        let number = topic.split(separator: ".").last.flatMap { Int($0) } ?? 0
        let topics = JobTopics(job, generation: number)
        return number >= 0 && (topic == topics.state || topic == topics.shuffle) ? number : nil
    }
}

/// How far a lane has read a partition, as its state says it.
struct Position: Codable, Hashable, Sendable {
    /// The next record.
    var offset: Int64
    /// Nil: the cluster gives topics no ids.
    var topicID: String?
    /// The leader epoch of the record before `offset`; nil if unknown. Version 0.1 does not write
    /// this field and ignores it.
    var leaderEpoch: Int32?
    /// How far time has come in it, by the operators that tell time.
    var times: [String: Int64] = [:]
    /// Earlier versions do not write this field and ignore it.
    var totals: LaneTotals?
}
