internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
internal import MillraceStreams
internal import Workers

// Which job keeps a topic for itself.
extension ClusterOperations {
    /// All topics, and the job of each topic that belongs to one. It takes one Metadata request.
    package func topicCatalog() async throws(OperationError) -> JSONValue {
        let list = try await listTopics(includingInternal: true)
        let names = list.topics.map(\.name)
        let all = Set(names)
        // A name alone does not make a job: `orders.status` may be anyone's topic.
        var jobs = Set(names.compactMap { QueryTopics(owning: $0)?.name })
        for name in names {
            let owners = Self.possibleOwners(of: name).map { JobTopics($0) }
            jobs.formUnion(
                owners.filter { $0.owns(name) && all.contains($0.status) || $0.log == name }.map(
                    \.job))
        }
        let owners = names.compactMap { name in
            Self.possibleOwners(of: name).last(where: jobs.contains).map {
                (name, JSONValue.text($0))
            }
        }
        return .object([("topics", list.json), ("jobs", .object(owners))])
    }

    /// Explains why a topic should not be deleted, if a submitted or running job owns it. Jobs that
    /// the caller may not see are skipped.
    package func deletionRisk(of topic: String) async throws(OperationError) -> String? {
        for job in Self.possibleOwners(of: topic) {
            let pool = try await jobPool()
            let isSubmitted = try await Self.unlessDenied { () async throws(ClientError) in
                if case .found = try await pool.find(job) { return true }
                return false
            }
            let subject =
                "topic \(topic) belongs to job \(job), which can fail or lose data without it"
            if isSubmitted {
                return "\(subject); cancel the job first, then use millrace job delete \(job)"
            }
            let isRunning = try await Self.unlessDenied { () async throws(ClientError) in
                guard try await admin.describeGroup(job)?.members.isEmpty == false else {
                    return false
                }
                return try await pool.lanes(of: job)?.isEmpty == false
            }
            if isRunning { return "\(subject); stop the job's processes first" }
        }
        return nil
    }

    private static func unlessDenied(
        _ check: @escaping () async throws(ClientError) -> Bool
    ) async throws(OperationError) -> Bool {
        do throws(OperationError) { return try await request(nil, check) } catch {
            guard error.kind == .denied else { throw error }
            return false
        }
    }

    static func possibleOwners(of topic: String) -> [String] {
        topic.indices.filter { topic[$0] == "." }.map { String(topic[..<$0]) }
            .filter { !$0.isEmpty && isInternal(topic, ofJob: $0) }
    }

    static func isInternal(_ topic: String, ofJob job: String) -> Bool {
        let own = JobTopics(job)
        let fixed = [
            own.status, own.log, own.errors, "\(job).connectors", job + DashboardRecord.topicSuffix,
            "\(job).exchange",
        ]
        return own.owns(topic) || fixed.contains(topic) || QueryTopics(owning: topic)?.name == job
            || ["in", "out", "savepoint"].contains { topic.hasPrefix("\(job).\($0).") }
    }
}
