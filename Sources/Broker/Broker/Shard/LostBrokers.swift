internal import Metadata
internal import MillraceBase

/// Brokers that went a moment ago. What clients are told of them decides how soon they go on.
struct LostBrokers {
    private var serving: Set<NodeID> = []
    private var fencedAt: [NodeID: Instant] = [:]

    /// How long clients are still told where a fenced broker was: as long as Apache Kafka takes to
    /// fence it. librdkafka drops one that is not named, and waits in vain for a coordinator that
    /// was restarted meanwhile.
    private static let namedFor = Duration.seconds(10)

    /// - Returns: whether a broker has just been fenced.
    mutating func learn(_ image: ClusterImage, at now: Instant) -> Bool {
        var hasLost = false
        for (node, broker) in image.brokers {
            if !broker.isFenced {
                serving.insert(node)
                fencedAt[node] = nil
            } else if serving.remove(node) != nil {
                fencedAt[node] = now
                hasLost = true
            }
        }
        return hasLost
    }

    /// Whom to name though they are fenced.
    func named(at now: Instant) -> Set<NodeID> {
        Set(fencedAt.filter { $0.value + Self.namedFor > now }.keys)
    }
}
