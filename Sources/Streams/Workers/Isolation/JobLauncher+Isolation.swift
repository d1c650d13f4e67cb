internal import Glibc
internal import MillraceBase
internal import MillraceNet

/// Separates the jobs of a worker that cannot give them their own users.
extension JobLauncher {
    /// Selects the advice in a job's errors about file permissions.
    private static let isolationVariable = "MILLRACE_JOB_ISOLATION"

    /// Throws if the job would run unprotected beside the jobs of another submitter.
    func requireIsolation(of record: JobRecord) throws(PoolError) {
        guard users == nil, !Landlock.isAvailable, !settings.allowsUnsigned else { return }

        // A link is created in one step, so it is never incomplete. Its target is the subject.
        let link = "\(settings.directory)/submitter"
        let signer = Array((record.signer ?? "").utf8)
        _ = symlink(record.signer ?? "", link)
        guard Array((SystemFiles.target(ofLink: link) ?? "").utf8) != signer else { return }
        throw PoolError(
            "worker \(settings.name) cannot separate jobs, so it serves only the submitter that "
                + "\(link) names; run the worker as root, or on Linux 6.12 or later with Landlock")
    }

    /// Keeps a process away from other jobs and from the worker's credentials.
    /// - Parameter paths: The job's own files in the worker's directory.
    func isolated(_ plan: ChildPlan, allowing paths: [String?]) -> ChildPlan {
        var plan = plan
        if users != nil { plan.environment[Self.isolationVariable] = "user" }
        guard users == nil, Landlock.isAvailable else { return plan }

        // Rules for files also forbid new files beside a hidden directory. A local cluster without
        // signatures has one submitter, whose output is often there.
        let cluster = getenv(OwnerCheck.variable).map { String(cString: $0) }
        let hidden =
            cluster != nil && settings.allowsUnsigned
            ? [] : settings.privatePaths + [cluster].compactMap(\.self)
        if !hidden.isEmpty { plan.environment[Self.isolationVariable] = "landlock" }
        let files = settings.ofJobs
        let allowed = paths + [files.authority, files.certificate, files.key]
        return Landlock(hidden: hidden, allowed: allowed.compactMap(\.self)).confining(plan)
    }
}
