/// A rule of the controller that can be switched off at run time, to prove in a simulation that
/// breaking it is noticed. The names say what is done wrong.
package enum ControllerMutation: UInt8, CaseIterable, Sendable {
    /// KIP-841: fenced and shutting-down brokers enter the ISR.
    case admitFenced
    /// KIP-903: the broker epochs of those who join are not compared.
    case ignoreBrokerEpochs
    /// AlterPartition without compare-and-set.
    case ignorePartitionEpoch
    /// Whoever lost un-synced pages stays eligible.
    case keepAfterLoss
    /// KIP-966: those who left the ISR stay eligible after it is large enough again.
    case keepEligible
    /// With the ISR gone and the eligible away, any replica leads.
    case electAnybody
    /// A registration stands in the log before the leaderships that it ends. That does no harm to
    /// whole nodes, so that the simulator looks at the metadata itself: a broker that takes itself
    /// for a leader meanwhile listens only once it has taken up its own unfencing, which is behind
    /// both, and what it asks of the controller is decided by the staged image, which has both.
    case registrationFirst
    /// A registration ends nothing: a restarted leader goes on in its epoch.
    case lifeKeepsLeadership
    /// Only the very last broker epoch is a proof, though its answer may have come after the
    /// process was dead.
    case compareLastEpochOnly
    /// After a refusal an earlier copy of the question may still be granted.
    case declineIsFinal
    /// Another process may register a living broker's id.
    case replaceLiving
}

/// The rules that are switched off: none, outside a simulation.
package struct ControllerMutations: Hashable, Sendable {
    private var bits: UInt64 = 0

    package init(_ mutations: [ControllerMutation] = []) {
        for mutation in mutations { bits |= 1 << UInt64(mutation.rawValue) }
    }

    package func contains(_ mutation: ControllerMutation) -> Bool {
        bits & (1 << UInt64(mutation.rawValue)) != 0
    }
}
