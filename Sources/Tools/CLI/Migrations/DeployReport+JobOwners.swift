internal import CommandIO
internal import Deployment
internal import MillraceAuth
internal import MillraceClient
internal import MillraceProtocol
internal import Workers

extension DeployReport {
    /// Before 0.6.0, any submitter could manage any job. This gives each job to its signer.
    func giveJobsToTheirSigners() {
        guard survey.plan?.upgradesNodeToJobOwners == true else { return }
        do throws(CLIError) {
            let administrator = ClusterTarget.administrator(of: cluster, invocation)
            let admin = try administrator.connect()
            var filter = AclFilter()
            filter.resourceType = .topic
            let existing = try blocking { [filter] () async throws(ClientError) -> [Acl] in
                do throws(ClientError) { return try await admin.describeAcls(filter) } catch {
                    guard case .refused(.securityDisabled, _) = error else { throw error }
                    return []
                }
            }
            // A signer without ACLs is an administrator, has left, or logs in under another name.
            let users = Set(existing.map(\.principal))
            let acls = try JobView.jobs(administrator).flatMap { job -> [Acl] in
                let signer = (try? job.record.get())?.signer ?? ""
                let owner = Principal(user: String(signer.trimmingPrefix("CN=")))
                return users.contains(owner.description)
                    ? JobOwnership.acls(of: owner, job: job.name) : []
            }
            guard !acls.isEmpty else { return }
            try blocking { () async throws(ClientError) in try await admin.createAcls(acls) }
        } catch {
            Terminal.warning(
                "cannot give the existing jobs to their submitters (\(error.message)); after the "
                    + "upgrade, run millrace acl grant --job JOB --submitter User:NAME for each")
        }
    }
}
