internal import MillraceStreamCore
internal import SparkWire

// Releases before 0.5.0 numbered a job's queries by position. The query's first claim stores the
// owner that is found here.
extension NumberedCheckpoints {
    /// The names of the queries, from the job's status.
    static func queryNames(
        of ownerless: [Int: CheckpointLocation], job: String, client: TopicClient
    ) throws -> [Int: String?] {
        // The status topic also has records of other types.
        let status = ownerless.isEmpty ? [:] : try client.newestValues(of: JobTopics(job).status)
        let queries = status.values.compactMap { (try? LaneStatus.read($0))?.query }
        return ownerless.mapValues { location in
            let own = queries.first { $0.checkpoint == location.topics.job }
            return own?.name == location.name ? nil : own?.name
        }
    }

    func ownerlessNumber(for query: QueryOwner, isCheck: Bool) throws(SparkError) -> Int? {
        let left = ownerless.filter { taken[$0.key] == nil }
        let named = left.filter { query.name != nil && $0.value == query.name }
        if let number = named.keys.min() { return number }

        let position = taken.count + 1
        let unnamed = left.filter { $0.value == nil }.keys.sorted()
        guard isCheck || stored.values.contains(where: { $0.program != query.program }) else {
            return left.keys.contains(position) ? position : unnamed.first
        }

        // The program may have been edited, so its positions prove nothing.
        if stored.isEmpty, unnamed.count == 1, query.name == nil { return unnamed[0] }
        guard left.isEmpty else { throw Self.ambiguity(of: query, among: left.keys.sorted()) }
        return nil
    }
}
