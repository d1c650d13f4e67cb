internal import MillraceRuntime
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLValues

extension JobScript {
    /// The passes with which a validated script continues the state of a job of 0.5.0 or earlier.
    /// After `job cancel` or with `job upgrade --reset`, there is no bundle to take them from.
    /// - Returns: nil unless the job has state that only those passes explain.
    func passes(forUnpinnedStateOf job: String, in cluster: Cluster) -> [OptimizerPass]? {
        var unpinned = bundle
        unpinned.pins.passes = OptimizerPass.ofUnpinnedScripts
        guard let new = manifest,
            let old = try? JobScript(unpinned, directory: directory).validatedManifest(),
            old.states != new.states || old.updatePaths != new.updatePaths,
            // Without the claim, the worker refuses a plan that does not fit the state.
            let claim = try? storedClaim(of: job, in: cluster)
        else { return nil }

        let hasOldState = claim.manifest?.states.contains {
            old.states.contains($0) && !new.states.contains($0)
        }
        let hasOldPath = claim.manifest?.updatePaths?.contains {
            old.updatePaths?.contains($0) == true && new.updatePaths?.contains($0) != true
        }
        let isUnpinned = hasOldState == true || hasOldPath == true || claim.plan == old.plan
        return isUnpinned ? unpinned.pins.passes : nil
    }

    private func validatedManifest() throws(HostError) -> Manifest? {
        _ = try validate()
        return manifest
    }

    private func storedClaim(of job: String, in cluster: Cluster) throws(HostError) -> JobClaim? {
        let client = try cluster.connect().settings
        return try cluster.call { admin in
            guard try await !admin.readableTopics([JobTopics(job).status]).isEmpty else {
                return nil
            }
            return try await JobClaim.stored(of: job, client, admin)
        }
    }
}
