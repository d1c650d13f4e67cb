internal import MillraceBase
internal import MillraceClientCore

/// Whose a job's state is. It is said once for all lanes, before any of them runs: a lane knows its
/// own state only, which may be empty yet while others have counted.
package struct JobClaim: StatusRecord, Equatable, Sendable {
    /// What comes of a start.
    package enum Verdict: Equatable, Sendable {
        case goOn
        /// Nobody has claimed the job yet.
        case claim
        /// One line: why not, and what to do.
        case refuse(String)
    }

    /// The plan's fingerprint.
    package var plan: String
    /// Of the topic with the state; nil: the cluster gives topics no ids.
    package var stateID: String?
    /// How many lanes it has, and the state partitions; nil: an older version did not say.
    package var lanes: Int32?

    package init(plan: String, stateID: String?, lanes: Int32? = nil) {
        (self.plan, self.stateID, self.lanes) = (plan, stateID, lanes)
    }

    /// Where claims stand among what lanes tell of themselves. Each has a key of its own, so that
    /// compaction leaves the first one, which holds.
    package static let keyPrefix = "plan/"

    /// Whether a build may run the job.
    /// - Parameter holding: the claim that holds; nil: there is none.
    package func verdict(on job: String, holding: JobClaim?) -> Verdict {
        guard let holding else { return .claim }
        if let before = holding.stateID, let stateID, before != stateID {
            return .refuse(Self.stateIsLost(of: job))
        }
        guard holding.plan == plan else {
            return .refuse(Self.isOfAnotherPlan(job, holding.plan, not: plan))
        }
        guard let before = holding.lanes, let lanes, before != lanes else { return .goOn }
        let topic = JobTopics(job).state
        return .refuse(
            "job '\(job)' has \(before) lanes, but \(topic) now has \(lanes) partitions; the "
                + "number of lanes cannot be changed, so run the job under a new --name")
    }

    package static func stateIsLost(of job: String) -> String {
        "the state topic \(JobTopics(job).state) was deleted; \(howToReset(job))"
    }

    package static func shuffleIsLost(of job: String) -> String {
        "the shuffle topic \(JobTopics(job).shuffle) was deleted, possibly with unprocessed "
            + "records; \(howToReset(job))"
    }

    static func stateStartIsLost(
        of job: String, in partition: NamedPartition, before start: Offset
    ) -> String {
        "the job's state is incomplete: records before offset \(start.rawValue) of \(partition) "
            + "were deleted by retention or DeleteRecords; \(howToReset(job))"
    }

    private static func howToReset(_ job: String) -> String {
        let topics = JobTopics(job)
        return "to start over, stop the job and delete the topics \(topics.state), "
            + "\(topics.shuffle) and \(topics.status), or run it under a new --name"
    }

    static func isOfAnotherPlan(_ job: String, _ theirs: String, not own: String) -> String {
        "the state of job '\(job)' belongs to plan \(theirs), but this build has plan \(own); "
            + "run the build that wrote the state, or run this build under a new --name"
    }
}
