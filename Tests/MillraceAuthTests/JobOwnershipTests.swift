import MillraceAuth
import MillraceBase
import Testing

struct JobOwnershipTests {
    private let authorizer: Authorizer

    init() {
        let grants =
            Grants.team(Principal(user: "ops"), prefix: "ops-")
            + Grants.worker(Principal(user: "worker")) + Grants.submitter(Principal(user: "ann"))
            + JobOwnership.acls(of: Principal(user: "ann"), job: "app")
            + Grants.job("granted", inputs: [], outputs: [])
            + [Acl(.allow, "User:ops", .all, on: .topic("fin-"), pattern: .prefixed)]
        var acls = AclSet()
        for (number, acl) in grants.enumerated() {
            acls.insert(acl, id: Uuid(high: 0, low: UInt64(number)))
        }
        var policy = AuthorizationPolicy()
        policy.isEnabled = true
        authorizer = Authorizer(policy: policy, acls: acls)
    }

    private func caller(_ name: String) -> Caller { Caller(Principal(user: name), host: "::1") }

    @Test(arguments: [
        ("ops", "ops-a", true), ("ops", "app", false), ("ops", "fin-a", false),
        ("ann", "app", true), ("ann", "app2", false), ("worker", "app", true),
        ("job-ops-a", "ops-a", false),
    ])
    func onlyOwnersAndWorkersChangeAJob(user: String, job: String, isAllowed: Bool) {
        #expect(authorizer.allows(caller(user), .write, job: job) == isAllowed)
    }

    @Test(arguments: [("job-ops-a", true), ("job-ops", false), ("job-fin-a", false)])
    func prefixGrantCoversOnlyItsJobs(user: String, isAllowed: Bool) {
        #expect(authorizer.allows(caller(user), .read, on: .topic("ops-in")) == isAllowed)
    }

    @Test func nameIsTakenByAGrantToAUserButNotToTheJob() {
        let names = ["ops-a", "app", "granted", "unused"]
        #expect(
            names.filter { JobOwnership.isGranted($0, in: authorizer.acls) } == ["ops-a", "app"])
    }

    @Test func keysNameTheirJobs() {
        #expect(JobOwnership.Topic.jobs.job(ofKey: "a+check".utf8) == "a")
        #expect(JobOwnership.Topic.status.job(ofKey: "a/+cancelled".utf8) == "a")
        #expect(JobOwnership.Topic.executables.job(ofKey: "ff/0/a".utf8) == "a")
        for key in ["ff/0", "ff/0/", "ff/0/a/b", "ff/0/__millrace", "ff/0/\u{212A}"] {
            #expect(JobOwnership.Topic.executables.job(ofKey: key.utf8) == nil)
        }
    }
}
