extension DeployPlan {
    /// Whether it upgrades a worker whose jobs could still send passwords to unverified databases.
    package var beginsToVerifyDatabases: Bool { hostsBefore06.contains { $0.nodeID == nil } }

    /// Whether it upgrades a node that lets submitters manage each other's jobs.
    package var upgradesNodeToJobOwners: Bool { hostsBefore06.contains { $0.nodeID != nil } }

    /// The hosts that it upgrades from a version before 0.6 to 0.6 or later.
    private var hostsBefore06: [ClusterInventory.Host] {
        steps.filter { step in
            guard let old = step.installedVersion, let new = step.newVersion else { return false }
            return HostChecks.version(old, precedes: "0.6")
                && !HostChecks.version(new, precedes: "0.6")
        }.map(\.host)
    }
}
