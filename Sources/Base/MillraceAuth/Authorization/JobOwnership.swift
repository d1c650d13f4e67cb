/// Decides who may read and change a job's records in the topics that all jobs share.
///
/// The permissions on the topic `JOB.status` stand for the job, so that ownership is a set of
/// ordinary ACLs. A worker needs none, because it can log in as any job.
package enum JobOwnership {
    /// A shared topic. Each of its keys names a job.
    package enum Topic: String, Sendable {
        /// `JOB` or `JOB+check`.
        case jobs = "__millrace_jobs"
        /// A key of `jobs`, a slash and a worker.
        case status = "__millrace_status"
        /// `SHA-256/POSITION/JOB`.
        case executables = "__millrace_executables"

        /// Nil if the key names no job.
        package func job(ofKey key: some Collection<UInt8>) -> String? {
            let parts = key.split(
                separator: UInt8(ascii: "/"), maxSplits: 2, omittingEmptySubsequences: false)
            let place = self == .executables ? 2 : 0
            guard place < parts.count else { return nil }

            let name = parts[place].prefix { $0 != UInt8(ascii: "+") }
            return isName(name) ? String(decoding: name, as: UTF8.self) : nil
        }
    }

    /// The header in which a record of `Topic.jobs` names its command for the audit trail.
    package static let actionHeader = "action"
    /// The principal of a claim. Kafka and earlier versions reject it, because it has no type.
    private static let claimant = "self"
    private static let changePrefix = "\(Topic.jobs.rawValue)/"

    /// The resource whose permissions decide about the job.
    package static func status(of job: String) -> Resource { .topic("\(job).status") }

    /// The transactional id under which the job's definition is changed.
    package static func changes(of job: String) -> Resource { .transactionalID(changePrefix + job) }

    /// The entry of a CreateAcls request that asks for an unused job name.
    package static func claim(of job: String) -> Acl {
        Acl(.allow, claimant, .all, on: changes(of: job))
    }

    /// Nil unless the ACL is a claim.
    package static func job(claimedBy acl: Acl) -> String? {
        let job = String(acl.resource.name.dropFirst(changePrefix.count))
        return isName(job.utf8) && acl == claim(of: job) ? job : nil
    }

    /// The ACLs that a claim creates.
    package static func acls(of owner: Principal, job: String) -> [Acl] {
        [
            Acl(.allow, owner.description, .read, on: status(of: job)),
            Acl(.allow, owner.description, .write, on: status(of: job)),
            Acl(.allow, owner.description, .read, on: .topic("\(job).job-log")),
        ]
    }

    /// Whether a grant gives the job to a principal other than a job.
    package static func isGranted(_ job: String, in acls: AclSet) -> Bool {
        var filter = AclFilter()
        filter.resourceType = .topic
        filter.resourceName = status(of: job).name
        filter.pattern = .match
        filter.permission = .allow
        return acls.matching(filter).contains { _, acl in
            [.write, .all].contains(acl.operation) && acl.resource.name != "*"
                && !acl.principal.hasPrefix(Grants.principal(ofJob: "").description)
        }
    }

    private static func isName(_ name: some Collection<UInt8>) -> Bool {
        (1...200).contains(name.count) && !name.starts(with: "__".utf8)
            && name.allSatisfy { byte in
                let character = Character(Unicode.Scalar(byte))
                return character.isASCII
                    && (character.isLetter || character.isNumber || "._-".contains(character))
            }
    }
}

extension Authorizer {
    /// Whether the caller is an administrator or a worker of all jobs.
    package func allowsEveryJob(_ caller: Caller) -> Bool { mayRun("\0", caller) }

    /// Whether the caller may read or write the records of a job.
    /// - Parameter job: Nil for a key without a job, which only those who may read all jobs get.
    package func allows(_ caller: Caller, _ operation: AclOperation, job: String?) -> Bool {
        guard let job else { return allowsEveryJob(caller) }
        if mayRun(job, caller) { return true }
        return allows(caller, operation, on: JobOwnership.status(of: job))
            && (operation == .read || allows(caller, .write, on: JobOwnership.changes(of: job)))
    }

    private func mayRun(_ job: String, _ caller: Caller) -> Bool {
        allows(caller, .createTokens, on: Resource(.user, Grants.principal(ofJob: job).description))
    }
}
