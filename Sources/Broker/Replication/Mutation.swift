/// A rule that can be switched off at run time, to prove that breaking it is noticed. The names
/// say what is done wrong.
package enum Mutation: UInt8, CaseIterable, Sendable {
    // Followers
    /// KIP-101: a follower of a new epoch cuts its log at its own high watermark.
    case truncateToHighWatermark
    /// KIP-320: an answer of an earlier leader or epoch is appended. In whole nodes none comes so
    /// far: the fetchers ask anew for each position, and pass over answers to earlier requests.
    case appendStaleAnswers
    // Leaders
    /// KIP-207: a new leader takes all of its log for committed.
    case exposeOwnEnd
    /// KIP-207: ListOffsets is answered before the epoch's start is committed.
    case listUnproved
    /// KIP-497: replicas that are joining the ISR do not hold the high watermark.
    case joinersDoNotHold
    /// Replicas that are leaving do not hold the high watermark any more.
    case leaversDoNotHold
    /// KIP-966: the high watermark moves below `min.insync.replicas`.
    case advanceBelowMinimum
    /// A replica joins at the high watermark, also below the start of the epoch.
    case joinBelowEpochStart
    /// KIP-903: the leader counts fetches of a broker's earlier life. That hardly ever does harm in
    /// whole nodes: who joins has all that is committed, so that a late fetch must come where the
    /// commits have stood still since, and in the round trip before the next one. The simulator
    /// looks at what the leader counts.
    case countEarlierLives
    /// KIP-841: fenced and shutting-down brokers enter the ISR.
    case admitFenced
    /// KIP-903: the broker epochs of those who join are not compared.
    case ignoreBrokerEpochs
    /// A producer without state may begin at any sequence (as Kafka allows).
    case unknownProducerAtAnySequence
    /// A new leader knows nothing of the producers whose records it has copied.
    case leadWithoutProducers
    // Both
    /// A log is cleaned up to its end: what may yet be undone takes the place of what is committed.
    case cleanUndecided
    /// A replica forgets tombstones and markers once they are old enough, as Kafka's do, while
    /// another may never have seen them. The simulator looks at who is in sync then: few outages
    /// are long enough for harm.
    case dropDeletionsAlone
    /// What is known of producers speaks of records that were cut.
    case keepProducersOfCut
    /// The replica of a partition that is deleted goes on.
    case keepRemoved
    /// Records are acknowledged and replicated before the sync that `flush.messages` requires.
    case acknowledgeUnsynced
    /// A follower fetches ahead of its disk, and does not report its synced offset.
    case reportUnsynced
    /// The high watermark does not wait for the leader's own sync.
    case exposeUnsynced
    /// A log that became shorter is trusted because the boot id is unchanged.
    case trustBootID
    /// A hole in a compacted log is kept instead of being refilled from the leader.
    case keepCompactedHoles
    /// Local segments of a tiered log are deleted before the remote store has them.
    case dropUncovered
    /// A record with `acks=1` is acknowledged before the followers have it.
    case acknowledgeAtLeader
    /// A topic with `millrace.committed.only` serves aborted records.
    case exposeAborted
    /// Stored batches are sent without verification.
    case skipVerification
}

/// The rules that are switched off: none, outside a simulation.
package struct Mutations: Hashable, Sendable {
    private var bits: UInt64 = 0

    package init(_ mutations: [Mutation] = []) {
        for mutation in mutations { bits |= 1 << UInt64(mutation.rawValue) }
    }

    package func contains(_ mutation: Mutation) -> Bool {
        bits & (1 << UInt64(mutation.rawValue)) != 0
    }
}
