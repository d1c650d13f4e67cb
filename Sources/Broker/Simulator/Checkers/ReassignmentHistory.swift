internal import Metadata
internal import MillraceBase

/// Checks the rules of reassignment (KIP-455) on consecutive states of a partition.
final class ReassignmentHistory {
    private unowned let world: World
    /// Moves that added a replica and completed.
    private(set) var completed = 0
    /// Moves that lost an adding replica, because they were cancelled or replaced.
    private(set) var abandoned = 0

    init(_ world: World) { self.world = world }

    func check(_ partition: PartitionImage, after last: PartitionImage, _ name: String) {
        func require(_ condition: Bool, _ invariant: String) {
            if !condition { world.violated(invariant, "\(name): \(last) became \(partition)") }
        }
        let replicas = Set(partition.replicas)
        let lists = [
            partition.isr, partition.eligibleLeaders, partition.lastKnownEligibleLeaders,
            partition.addingReplicas, partition.removingReplicas,
        ]
        require(lists.allSatisfy(replicas.isSuperset), "a removed replica is in no replica list")
        require(
            partition.directories.count == replicas.count, "each replica has one log directory")
        require(
            replicas.subtracting(last.replicas).isSubset(of: partition.addingReplicas),
            "a new replica starts as an adding replica")
        require(
            !partition.isReassigning || !replicas.isSubset(of: partition.isr),
            "a reassignment completes when all replicas are in sync")
        if !replicas.isSuperset(of: last.replicas) {
            require(
                partition.leaderEpoch > last.leaderEpoch,
                "removing a replica raises the leader epoch")
            require(
                last.leader == .none || partition.leader != .none,
                "removing a replica leaves a leader")
        }
        let added = replicas.intersection(last.addingReplicas).subtracting(partition.addingReplicas)
        require(added.isSubset(of: partition.isr), "a replica is adding until it is in sync")
        if !added.isEmpty { completed += 1 }
        if !replicas.isSuperset(of: last.addingReplicas) { abandoned += 1 }
    }
}
