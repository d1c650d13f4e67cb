internal import MillraceBase
internal import MillraceProtocol

// A failed login or a denied topic fails the waiting records at once. The producer does not retry
// by itself; the next record starts a new attempt, so that corrected credentials or ACLs apply.
extension ProducerCore {
    /// Fails the records of topics that the last Metadata response denied.
    mutating func failDeniedTopics(at now: Instant, into effects: inout [Effect]) {
        for topic in metadata.deniedTopics {
            fail(topic, .refused(.topicAuthorizationFailed, topic), at: now, into: &effects)
        }
    }

    /// Fails the records of all topics.
    mutating func failAllTopics(
        _ error: ClientError, at now: Instant, into effects: inout [Effect]
    ) {
        for topic in metadata.wantedTopics { fail(topic, error, at: now, into: &effects) }
    }

    /// Explains a failed InitProducerId. The broker denies it if no topic is writable.
    func idError(_ code: ErrorCode) -> ClientError {
        let topics = metadata.wantedTopics.prefix(5).joined(separator: ", ")
        let remedy = code == .clusterAuthorizationFailed ? "; grant Write on \(topics)" : ""
        return .refused(code, "cannot get a producer id\(remedy)")
    }

    private mutating func fail(
        _ topic: String, _ error: ClientError, at now: Instant, into effects: inout [Effect]
    ) {
        if let batch = unplaced.removeValue(forKey: topic) {
            settle(
                NamedPartition(topic, -1), batch.tickets, batch.byteCount, now - batch.since,
                .failure(error), into: &effects)
        }
        let places = queues.indices.filter { queues[$0].name.topic == topic }
        for place in places where !queues[place].isInFlight {
            while queues[place].first != nil { giveUp(place, error, at: now, into: &effects) }
        }
        // A batch in flight may be retried, which needs the topic's metadata.
        if !places.contains(where: { queues[$0].isInFlight }) { metadata.forget(topic) }
    }
}
