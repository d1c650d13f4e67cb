package import Coordinators
package import Metadata
package import Raft
package import Replication
package import Storage

/// A rule of a node around its partitions that can be switched off at run time, to prove that
/// breaking it is noticed. The names say what is done wrong.
package enum NodeMutation: String, CaseIterable, Sendable {
    /// KAFKA-14616: folders are judged, and logs opened, by metadata that is older than this life.
    case openEarly
    /// A coordinator serves while records of its log may be committed that it has not read.
    case coordinateEarly
    /// Shards are told that they know the latest metadata while no controller is heard: replicas
    /// that have left since they take for in sync, and forget deletions that those never saw.
    case trustOldMetadata
    /// What a link has not delivered that is given up arrives yet, after it was sent again: markers
    /// of transactions too (`PeerChannel.takesBack`).
    case deliverGivenUp
    /// A follower assumes that metadata batches with equal epochs and offsets are equal, which is
    /// false after the controllers were restored from a backup.
    case trustEpochs
}

/// Rules that a simulation breaks on purpose, to prove that it notices. None in a process.
package struct BrokenRules: Sendable {
    package var quorum: Raft.Mutation?
    package var controller = ControllerMutations()
    package var replicas = Replication.Mutations()
    package var journal: JournalMutation?
    package var node: NodeMutation?
    /// Of transactions: they are noticed where clients write some.
    package var transactions = CoordinatorMutations()
    package var groups: ConsumerGroupMutation?
    /// A share group's acknowledgement is confirmed before its state is stored.
    var confirmsSharesEarly = false
    private static let earlyConfirmation = "groups.confirmUnsaved"

    package init() {}

    /// Breaks one, by its name in `names`.
    package init?(_ name: String) {
        if let rule = Raft.Mutation.allCases.first(where: { "quorum.\($0)" == name }) {
            quorum = rule
        } else if let rule = ControllerMutation.allCases.first(where: {
            "controller.\($0)" == name
        }) {
            controller = ControllerMutations([rule])
        } else if let rule = Replication.Mutation.allCases.first(where: {
            "replicas.\($0)" == name
        }) {
            replicas = Replication.Mutations([rule])
        } else if let rule = JournalMutation.allCases.first(where: { "journal.\($0)" == name }) {
            journal = rule
        } else if let rule = NodeMutation.allCases.first(where: { "node.\($0)" == name }) {
            node = rule
        } else if let rule = CoordinatorMutation.allCases.first(where: {
            "transactions.\($0)" == name
        }) {
            transactions = CoordinatorMutations([rule])
        } else if let rule = ConsumerGroupMutation.allCases.first(where: {
            "groups.\($0)" == name
        }) {
            groups = rule
        } else if name == Self.earlyConfirmation {
            confirmsSharesEarly = true
        } else {
            return nil
        }
    }

    package static var names: [String] {
        Raft.Mutation.allCases.map { "quorum.\($0)" }
            + ControllerMutation.allCases.map { "controller.\($0)" }
            + Replication.Mutation.allCases.map { "replicas.\($0)" }
            + JournalMutation.allCases.map { "journal.\($0)" }
            + NodeMutation.allCases.map { "node.\($0)" }
            + CoordinatorMutation.allCases.map { "transactions.\($0)" }
            + ConsumerGroupMutation.allCases.map { "groups.\($0)" } + [earlyConfirmation]
    }
}
