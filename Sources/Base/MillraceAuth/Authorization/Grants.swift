/// The ACLs that jobs, workers and submitters need.
package enum Grants {
    /// The prefix of every job's user name.
    package static let jobUserPrefix = "job-"
    private static let poolPrefix = "__millrace_"
    private static let workerGroup = Resource.group("__millrace_workers")

    package static func principal(ofJob name: String) -> Principal {
        Principal(user: jobUserPrefix + name)
    }

    /// Whether the principal is `User:job-PREFIX*`, which stands for all jobs with that prefix.
    static func isJobPattern(_ principal: String) -> Bool {
        principal.hasPrefix("User:\(jobUserPrefix)") && principal.hasSuffix("*")
    }

    /// A job owns the topics that start with `NAME.`, its group and its transactional ids.
    package static func job(_ name: String, inputs: [String], outputs: [String]) -> [Acl] {
        let job = principal(ofJob: name)
        let own: [AclOperation] = [.create, .read, .write, .delete, .alterConfigs]
        return allow(job, own, .topic("\(name)."), .prefixed)
            + allow(job, [.read], .group(name))
            + allow(job, [.write], .transactionalID("\(name)/"), .prefixed)
            + inputs.flatMap { allow(job, [.read], .topic($0)) }
            + outputs.flatMap { allow(job, [.create, .write, .describeConfigs], .topic($0)) }
    }

    /// What a submitter needs to describe, upgrade, rescale and delete one job.
    package static func manager(_ principal: Principal, ofJob name: String) -> [Acl] {
        allow(principal, [.read, .write, .delete], .topic("\(name)."), .prefixed)
            + allow(principal, [.describe, .delete], .group(name))
    }

    package static func worker(_ worker: Principal) -> [Acl] {
        allow(worker, [.create, .read], .topic(poolPrefix), .prefixed)
            + allow(worker, [.write], .topic("__millrace_status"))
            + allow(worker, [.write], .topic("__millrace_executables"))
            // A worker records there that a job has finished.
            + allow(worker, [.write], .topic("__millrace_jobs"))
            + allow(worker, [.write], .transactionalID("__millrace_jobs/"), .prefixed)
            + allow(worker, [.read], workerGroup)
            + allow(worker, [.createTokens], Resource(.user, "User:\(jobUserPrefix)"), .prefixed)
    }

    /// Lets a principal submit jobs under the unused names that start with the prefix.
    package static func submitter(_ submitter: Principal, prefix: String = "") -> [Acl] {
        allow(submitter, [.create, .read, .write], .topic(poolPrefix), .prefixed)
            + allow(submitter, [.write], JobOwnership.changes(of: prefix), .prefixed)
            + allow(submitter, [.describe], workerGroup)
    }

    /// Gives a team and its jobs all jobs, topics, groups and transactional ids with the prefix.
    package static func team(_ member: Principal, prefix: String) -> [Acl] {
        submitter(member, prefix: prefix)
            + [member, principal(ofJob: "\(prefix)*")].flatMap {
                allow(
                    $0, [.create, .read, .write, .delete, .alterConfigs], .topic(prefix), .prefixed)
                    + allow($0, [.read, .delete], .group(prefix), .prefixed)
                    + allow($0, [.write], .transactionalID(prefix), .prefixed)
            }
    }

    private static func allow(
        _ principal: Principal, _ operations: [AclOperation], _ resource: Resource,
        _ pattern: PatternType = .literal
    ) -> [Acl] {
        operations.map { Acl(.allow, principal.description, $0, on: resource, pattern: pattern) }
    }
}
