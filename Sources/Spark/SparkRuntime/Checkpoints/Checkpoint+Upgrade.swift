internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
internal import QueryHost
internal import SparkWire

extension Checkpoint {
    /// Compares a plan with a checkpoint, without disturbing the query that runs from it.
    /// - Parameter layout: As in `ContextOptions`.
    /// - Returns: how the plan would continue, for people.
    static func check(
        _ query: CompiledQuery, layout: [String], at location: CheckpointLocation,
        settings: StreamingSettings, client: TopicClient
    ) throws -> String {
        guard let stored = try storedClaim(at: location, client: client) else {
            return "has no checkpoint yet, and starts at its starting offsets"
        }
        let context = try client.newestValues(of: location.topics.triggers)[ContextState.layoutKey]
        let next = try stored.continued(
            by: query, lanes: stored.lanes, at: location, settings: settings)
        let added = try ContextState.compare(layout, with: context, at: location)
        let changes = next.changes + added.map { "new state starts empty: \($0)" }
        return (["continues from its checkpoint"] + changes).joined(separator: "; ")
    }

    /// Reads the claim without fencing its run; nil if there is no checkpoint yet.
    static func storedClaim(
        at location: CheckpointLocation, client: TopicClient
    ) throws -> QueryClaim? {
        let topic = location.topics.triggers
        guard let json = try client.newestValues(of: topic)[claimKey] else { return nil }
        try checkVersion(of: json, in: "topic \(topic)")
        return try QueryClaim.read(json)
    }

    /// Copies the state to a new topic for another number of lanes. The checkpoint refers to the
    /// old topic until the changed claim is committed, so the process may die at any point.
    func copyState(to lanes: Int32, _ compatibility: Compatibility) throws {
        let old = claim
        let sources = (0..<old.lanes).map {
            NamedPartition(old.stateTopics(at: location).state, $0)
        }
        var ends = try mark(sources)
        // The acknowledgement of a repeated write can lack its offset.
        while ends.contains(where: { $0 < 0 }) { ends = try mark(sources) }

        claim.lanes = lanes
        claim.stateTopicID = nil
        try prepareStateTopic(exists: false)
        let copier = StateCopier(
            compatibility, oldLanes: old.lanes, to: claim.stateTopics(at: location), lanes: lanes)
        for (source, end) in zip(sources, ends) {
            try read(source, to: end) { fetched in
                var records: [(key: [UInt8]?, value: [UInt8]?)] = []
                _ = try Cluster.forEachRecord(in: fetched) { _, key, value in
                    records.append((key.map { Array($0) }, value.map { Array($0) }))
                    return true
                }
                for (key, value) in records {
                    try copier.copyState(key: key, value: value, lane: source.index)
                }
                let copies = copier.takeOutput()
                if !copies.isEmpty { try commit(copies) }
            }
        }
        try copier.finish()
        guard old.lanes != lanes else { return }
        client.cluster.warn(
            "copied the state of the checkpoint \(location.name) from "
                + "\(counted(Int(old.lanes), "lane")) to \(lanes)")
    }

    /// Deletes the topics that rescales have replaced or abandoned. A failure only wastes space.
    func deleteEarlierStateTopics() {
        guard let generation = claim.generation else { return }
        let own = JobTopics(location.topics.job)
        do {
            try client.call { admin in
                for topic in try await admin.listTopics().compactMap(\.name)
                where own.generation(of: topic) ?? generation < generation {
                    try await admin.deleteTopic(topic)
                }
            }
        } catch {
            client.cluster.warn("cannot delete an unused state topic of \(own.job): \(error)")
        }
    }
}

extension TopicClient {
    /// The committed value of each key in a compacted topic of one partition, except the chunks
    /// of a `ContextState`.
    func newestValues(of topic: String) throws -> [[UInt8]: [UInt8]] {
        let ends = try offsets(of: [NamedPartition(topic, 0)], at: .latest, .readCommitted)
        var values: [[UInt8]: [UInt8]] = [:]
        let reader = RangeReader(ends.mapValues { 0..<$0 }, self, isolation: .readCommitted) {
            throw SparkError(.runtime, "cannot read topic \(topic): \($0)")
        }
        try reader.read { fetched, _ in
            try Cluster.forEachRecord(in: fetched) { _, key, value in
                if let key, ContextState.isChunk(key) { return true }
                values[key.map { Array($0) } ?? []] = value.map { Array($0) }
                return true
            }
        }
        return values
    }
}
