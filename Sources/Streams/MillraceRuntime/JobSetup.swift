internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
internal import MillraceStreams

/// The topics that a job reads, as the cluster has them.
struct JobInputs: Equatable, Sendable {
    var partitions: [NamedPartition] = []
    /// A topic that was deleted and made again has another id.
    var topicIDs: [String: String] = [:]
    /// A topic that is not there.
    var missing: String?
}

/// How a job's work is divided.
struct JobLayout: Equatable, Sendable {
    var lanes: Int32
    var inputs: JobInputs
    /// Of the topic with the state; nil: the cluster gives topics no ids.
    var stateID: String?
    /// Of the shuffle topic; nil also if the job has none.
    var shuffleID: String?
    /// The internal topics of the current generation.
    var topics: JobTopics
    /// The value that the plan record in each lane's state must have.
    var planRecord: String
    /// Whether the lanes read no sources, and only process the shuffle records in flight.
    var isDraining = false
    /// How long the state topic keeps tombstones (`delete.retention.ms`).
    var tombstoneRetention: Duration = .seconds(600)
    /// What the output topics accept.
    var outputLimits: [String: TopicLimits] = [:]
    var connectors = ConnectorLayout()
    var resync: JobResync?
    var ownedTopics: [String: String]?

    /// The ids of all topics that lanes read.
    func topicIDs(of topics: JobTopics) -> [String: String] {
        var ids = inputs.topicIDs
        (ids[topics.state], ids[topics.shuffle]) = (stateID, shuffleID)
        return ids
    }

    /// What one lane reads.
    func partitions(of lane: Int32) -> [NamedPartition] {
        inputs.partitions.filter { $0.index % lanes == lane }
    }
}

/// Creates and verifies a job's topics.
struct JobSetup {
    private(set) var plan: Plan
    let manifest: Manifest
    let options: JobOptions
    let admin: Admin
    let log: Log

    init(_ plan: Plan, _ options: JobOptions, admin: Admin, log: Log) {
        (self.plan, self.options, self.admin, self.log) = (plan, options, admin, log)
        manifest = Manifest(plan)
    }

    /// The setup for the lanes and connectors of this claim.
    func running(_ claim: JobClaim) -> JobSetup {
        var setup = self
        setup.plan = plan.running(after: claim.resync, isMonitored: !options.stopsAtEnd)
        return setup
    }

    /// What the job reads.
    /// - Parameter includingJournals: false for a build that has not yet created its journals.
    func inputs(includingJournals: Bool = true) async throws(ClientError) -> JobInputs {
        var inputs = JobInputs()
        let names = plan.inputTopics.filter {
            includingJournals || plan.connectors.source(of: $0) == nil
        }
        guard !names.isEmpty else { return inputs }
        for topic in try await admin.describeTopics(names) {
            let name = topic.name ?? ""
            if ErrorCode(rawValue: topic.errorCode) == .topicAuthorizationFailed {
                throw .refused(.topicAuthorizationFailed, "cannot read topic \(name)")
            }
            guard topic.errorCode == 0, !topic.partitions.isEmpty else {
                inputs.missing = name
                continue
            }
            inputs.partitions += topic.partitions.map { NamedPartition(name, $0.partitionIndex) }
            // Apache Kafka has ids since 2.8.
            if topic.topicId != .zero { inputs.topicIDs[name] = "\(topic.topicId)" }
        }
        inputs.partitions.sort()
        return inputs
    }

    // MARK: starting

    /// Creates the status topic if it is missing.
    func makeStatus() async throws(ClientError) {
        try await createMissing([TopicPolicy.status(JobTopics(plan.job)).newTopic(partitions: 1)])
    }

    /// Creates the missing shuffle and output topics, and verifies the internal ones.
    /// - Parameter claim: the job's current claim, which must be for this build.
    /// - Throws: also if the job's state is incomplete.
    func prepare(_ inputs: JobInputs, _ claim: JobClaim) async throws(ClientError) -> JobLayout {
        let topics = claim.topics(of: plan.job)
        let (lanes, stateID) = try await stateTopic(of: claim)
        var layout = JobLayout(
            lanes: lanes, inputs: inputs, stateID: stateID, topics: topics,
            planRecord: claim.planRecord)
        (layout.resync, layout.ownedTopics) = (claim.resync, claim.ownedTopics)
        if plan.state.provider != nil {
            layout.tombstoneRetention = await admin.tombstoneRetention(of: topics.state)
        }
        if hasShuffle(layout) { layout.shuffleID = try await prepareShuffle(topics, lanes) }
        layout.connectors = try await prepareOutboxes(lanes: lanes)
        try await createMissing(sinks)
        try await checkDashboardTopic()
        layout.outputLimits = await OutputTopics.limits(of: plan, admin: admin)
        for policy in policies(layout) {
            do throws(ClientError) { try await enforce(policy) } catch {
                if case .settings = error { throw error }
                // Upkeep retries, and lanes stop if state or shuffle records are missing.
                log.warn(
                    "cannot verify the configuration of topic \(policy.topic)",
                    ["required": "\(policy.requirement)", "cause": "\(error)"])
            }
        }
        return layout
    }

    /// Creates the shuffle topic of a new job, and checks that an existing one matches the state.
    ///
    /// The shuffle topic exists before any lane writes state, and a lane writes state before it
    /// writes to the shuffle topic. Each check reads the later fact first, so that another process
    /// that is starting the same job cannot make it fail.
    /// - Returns: the topic's id.
    func prepareShuffle(
        _ topics: JobTopics, _ lanes: Int32
    ) async throws(ClientError) -> String? {
        if try await admin.isMissing(topics.shuffle) {
            if await wasWritten(topics.state, lanes) == true,
                try await wasDeleted(topics.shuffle, id: nil)
            {
                throw .settings(JobClaim.shuffleIsLost(of: topics))
            }
            try await createMissing([TopicPolicy.shuffle(topics).newTopic(partitions: lanes)])
        }
        let (partitions, id) = try await awaitTopic(topics.shuffle)
        if await wasWritten(topics.shuffle, partitions) == true,
            await wasWritten(topics.state, lanes) == false
        {
            throw .settings(JobClaim.stateIsLost(of: topics))
        }
        guard partitions >= lanes else {
            throw .settings(
                "topic \(topics.shuffle) has \(partitions) partitions, but job '\(plan.job)' has "
                    + "\(lanes) lanes; increase the topic's partition count to \(lanes)")
        }
        return id
    }

    /// Whether any record was ever written to the topic; nil if a partition's leader did not say.
    private func wasWritten(_ topic: String, _ partitions: Int32) async -> Bool? {
        var wanted: [NamedPartition: StartPosition] = [:]
        for index in 0..<partitions { wanted[NamedPartition(topic, index)] = .latest }
        guard let results = try? await admin.listOffsets(wanted) else { return nil }
        let ends = results.values.compactMap { try? $0.get() }
        if ends.contains(where: { $0 > .zero }) { return true }
        return ends.count == wanted.count ? false : nil
    }

    /// The partition count and id of a topic that may have been created a moment ago.
    func awaitTopic(_ topic: String) async throws(ClientError) -> (partitions: Int32, id: String?) {
        for _ in 0..<50 {
            let found = try await admin.describeTopics([topic]).first
            if let found, found.errorCode == 0, !found.partitions.isEmpty {
                let id = found.topicId == .zero ? nil : "\(found.topicId)"
                return (Int32(clamping: found.partitions.count), id)
            }
            // The broker's metadata may lag behind the controller's.
            try? await Task.sleep(for: .milliseconds(100))
        }
        throw .refused(.unknownTopicOrPartition, topic)
    }

    // MARK: running

    /// Why the job must stop, if its state or shuffle topic was deleted since the lanes started.
    func lostTopic(of layout: JobLayout) async throws(ClientError) -> String? {
        let topics = layout.topics
        if try await wasDeleted(topics.state, id: layout.stateID) {
            return JobClaim.stateIsLost(of: topics)
        }
        if let why = try await lostConnectorTopic(of: layout) { return why }
        if let why = try await problem(withOwnedTopics: layout.ownedTopics) { return why }
        guard hasShuffle(layout), try await wasDeleted(topics.shuffle, id: layout.shuffleID) else {
            return nil
        }
        return JobClaim.shuffleIsLost(of: topics)
    }

    /// Recreates deleted output topics and restores the policies of the internal topics.
    /// - Throws: `.settings` if the job must stop.
    func maintain(_ layout: JobLayout) async throws(ClientError) {
        let topics = layout.topics
        for policy in policies(layout) {
            do throws(ClientError) {
                try await enforce(policy)
            } catch .refused(.topicAuthorizationFailed, _) {
                // This was reported at the start.
            } catch .refused(.unknownTopicOrPartition, _) {
                guard policy.topic == topics.status else { continue }
                log.warn(
                    "topic \(topics.status) does not exist, so the job's progress is not "
                        + "published; restart the job to recreate it", about: topics.status)
            }
        }
        try await createMissing(sinks)
    }

    /// Whether the topic is gone, or no longer has the given id.
    func wasDeleted(_ topic: String, id: String?) async throws(ClientError) -> Bool {
        for _ in 0..<3 {
            guard let found = try await admin.describeTopics([topic]).first else { return false }
            guard ErrorCode(rawValue: found.errorCode) == .unknownTopicOrPartition else {
                guard let id, found.errorCode == 0, found.topicId != .zero else { return false }
                return "\(found.topicId)" != id
            }
            // One broker's metadata may be stale.
            try? await Task.sleep(for: .seconds(1))
        }
        return true
    }

    // MARK: topics

    private func hasShuffle(_ layout: JobLayout) -> Bool { layout.lanes > 1 && plan.hasShuffle }

    private func policies(_ layout: JobLayout) -> [TopicPolicy] {
        let topics = layout.topics
        var policies = [TopicPolicy.state(topics), TopicPolicy.status(topics)]
        if hasShuffle(layout) { policies.append(.shuffle(topics)) }
        if plan.hasErrorsTopic { policies.append(.errors(topics)) }
        if let topic = plan.dashboardTopic { policies.append(.dashboard(topic)) }
        return policies + connectorPolicies
    }

    /// The topics that the job writes and never reads back.
    private var sinks: [NewTopic] {
        let outputs = plan.outputTopics.filter { plan.connectors.sink(of: $0) == nil }.map {
            $0 == plan.dashboardTopic
                ? TopicPolicy.dashboard($0).newTopic(partitions: 1)
                : OutputTopics.newTopic(
                    $0, isCompacted: options.compactedTopics.contains($0),
                    holdsTable: plan.tableOutputs.contains($0))
        }
        guard plan.hasErrorsTopic else { return outputs }
        return [TopicPolicy.errors(JobTopics(plan.job)).newTopic(partitions: 1)] + outputs
    }

    private func enforce(_ policy: TopicPolicy) async throws(ClientError) {
        let wrong = try await policy.enforce(with: admin).joined(separator: ", ")
        guard !wrong.isEmpty else { return }
        log.warn(
            "corrected the configuration of topic \(policy.topic), which could have deleted "
                + "records that the job needs", code: "job.topic.policy",
            ["found": "\(wrong)", "required": "\(policy.requirement)"])
    }

    /// Describes the topics first: Kafka checks the Create permission before it checks whether a
    /// topic exists.
    func createMissing(_ wanted: [NewTopic]) async throws(ClientError) {
        guard !wanted.isEmpty else { return }
        let existing = try await admin.describeTopics(wanted.map(\.name)).filter {
            [ErrorCode.none, .leaderNotAvailable].contains(ErrorCode(rawValue: $0.errorCode))
        }.map(\.name)
        for topic in wanted where !existing.contains(topic.name) {
            do throws(ClientError) {
                try await OutputTopics.create(topic, with: admin)
            } catch .refused(let code, let message) {
                guard code != .topicAlreadyExists else { continue }
                var why = "cannot create topic \(topic.name)"
                if !message.isEmpty { why += ": \(message)" }
                if code == .topicAuthorizationFailed {
                    why += "; create it and grant the job access, or grant the Create permission"
                }
                throw .refused(code, why)
            }
        }
    }
}
