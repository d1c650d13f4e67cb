internal import MillraceAuth
internal import MillraceBase
package import MillraceProtocol

extension CreateAclsRequest {
    /// The job whose name the request claims; see `JobOwnership.claim`.
    package var claimedJob: String? {
        creations.count == 1 ? creations[0].acl.flatMap(JobOwnership.job(claimedBy:)) : nil
    }

    /// The ACLs that give the caller a job name.
    /// - Throws: if the name has an owner, or a job has already run under it.
    static func acls(claiming job: String, in context: AdminContext) throws(Refusal) -> [Acl] {
        let acls = JobOwnership.acls(of: context.caller.principal, job: job)
        guard !JobOwnership.isGranted(job, in: context.image.acls),
            acls.allSatisfy({ context.image.topic(named: $0.resource.name) == nil })
        else { throw Refusal(.policyViolation, "The job name \(job) is in use.") }
        return acls
    }
}
