extension DeployPlan {
    /// Whether it upgrades a worker whose jobs could still send passwords to unverified databases.
    package var beginsToVerifyDatabases: Bool {
        steps.contains { step in
            guard step.host.nodeID == nil, let old = step.installedVersion,
                let new = step.newVersion
            else { return false }
            return HostChecks.version(old, precedes: "0.6")
                && !HostChecks.version(new, precedes: "0.6")
        }
    }
}
