internal import MillraceAuth
package import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// The client's part of `JobOwnership`. The brokers enforce it.
extension JobPool {
    /// Throws if the caller may not see this job, whether it exists or not.
    package func requireAccess(to job: String) async throws(ClientError) {
        guard JobRecord.problem(ofName: job) == nil else { return }
        let topics = try await admin.describeTopics([JobOwnership.status(of: job).name])
        guard topics.first?.errorCode == ErrorCode.topicAuthorizationFailed.rawValue else { return }
        throw Self.denial("job '\(job)' does not exist or belongs to another submitter", job)
    }

    /// Claims the job's name if it is unused, and then runs a submission.
    func asOwner<Result>(
        of job: String, _ submit: () async throws(ClientError) -> Result
    ) async throws(ClientError) -> Result {
        // A refused claim does not matter to an administrator, or to a submitter with a grant.
        let isClaimed = (try? await admin.createAcls([JobOwnership.claim(of: job)])) != nil
        // The brokers learn of the claim a moment after the controller.
        let end = ContinuousClock.now + .seconds(isClaimed ? 5 : 0)
        while true {
            do throws(ClientError) { return try await submit() } catch {
                guard error.isAuthorizationFailure else { throw error }
            }
            guard .now < end else { throw Self.denial("you may not submit job '\(job)'", job) }
            guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { throw .closed }
        }
    }

    private static func denial(_ failure: String, _ job: String) -> ClientError {
        .refused(
            .topicAuthorizationFailed,
            "\(failure); use a name with your job prefix, or ask an administrator to run "
                + "millrace acl grant --job \(job) --submitter User:YOU")
    }
}
