package import MillraceBase

// The state of a reassignment (KIP-455). During one, `replicas` holds the target followed by the
// removing replicas. A replica is both adding and removing if a replaced reassignment added it and
// it still holds committed records.
extension PartitionImage {
    package var isReassigning: Bool { !addingReplicas.isEmpty || !removingReplicas.isEmpty }

    /// The replicas after the running reassignment, if any, completes.
    package var targetReplicas: [NodeID] { replicas.filter { !removingReplicas.contains($0) } }

    /// The replicas after the running reassignment, if any, is cancelled.
    package var originalReplicas: [NodeID] { replicas.filter { !addingReplicas.contains($0) } }

    /// The number of replicas, without adding replicas that are not in the ISR. It caps
    /// `min.insync.replicas`, and a smaller ISR is under-replicated (KIP-352).
    package var countedReplicas: Int { replicas.count - addingReplicas.count { !isr.contains($0) } }

    /// Whether the ISR is large enough to commit records.
    package func hasEnoughInSync(minInSync: Int) -> Bool {
        isr.count >= min(minInSync, countedReplicas)
    }

    /// Whether the running reassignment can complete with the current ISR.
    var canCompleteReassignment: Bool {
        guard isReassigning else { return false }
        let target = targetReplicas
        // A lower replication factor must not shrink the ISR below the target (KAFKA-15665).
        let isShrinking = target.count < originalReplicas.count
        let required = isShrinking ? target : target.filter(addingReplicas.contains)
        return required.allSatisfy(isr.contains) && target.contains(where: isr.contains)
    }

    /// Whether a cancellation may discard the only copy of committed records.
    var dependsOnAddingReplicas: Bool {
        let complete = isr.isEmpty ? eligibleLeaders : isr
        guard complete.isEmpty else { return complete.allSatisfy(addingReplicas.contains) }
        return lastKnownEligibleLeaders.contains(where: addingReplicas.contains)
    }
}

/// The replicas of a partition, and which of them a reassignment adds or removes.
struct ReplicaSet {
    var replicas: [NodeID]
    var adding: [NodeID] = []
    var removing: [NodeID] = []
}

extension ReplicaSet {
    /// Starts a reassignment, or replaces the running one.
    init(moving partition: PartitionImage, to target: [NodeID]) {
        let original = partition.originalReplicas
        let holders =
            partition.isr + partition.eligibleLeaders + partition.lastKnownEligibleLeaders
        // An unfinished copy for the replaced target is dropped at once.
        let removing = partition.replicas.filter {
            !target.contains($0) && (original.contains($0) || holders.contains($0))
        }
        let replicas = target + removing
        self.init(
            replicas: replicas, adding: replicas.filter { !original.contains($0) },
            removing: removing)
    }
}
