import MillraceStreamCore
import Testing

struct JobClaimTests {
    private let own = JobClaim(plan: "aa", stateID: "1")

    private func refusal(holding: JobClaim) -> String? {
        guard case .refuse(let why) = own.verdict(on: "job", holding: holding) else { return nil }
        return why
    }

    @Test func whoComesFirstClaimsTheJobAndGoesOn() {
        #expect(own.verdict(on: "job", holding: nil) == .claim)
        #expect(own.verdict(on: "job", holding: own) == .goOn)
    }

    @Test func anotherPlanIsRefused() throws {
        let why = try #require(refusal(holding: JobClaim(plan: "bb", stateID: "1")))
        #expect(why.contains("belongs to plan bb, but this build has plan aa"))
    }

    @Test(arguments: ["aa", "bb"])
    func aStateThatWasDeletedIsNotBegunAnewUnseen(plan: String) throws {
        let why = try #require(refusal(holding: JobClaim(plan: plan, stateID: "2")))
        #expect(why.contains("was deleted"))
        #expect(why.contains("job.state, job.shuffle and job.status"))
    }

    /// Half of the keys would begin anew in other lanes, and partitions be read again.
    @Test func anotherNumberOfLanesIsRefused() {
        let own = JobClaim(plan: "aa", stateID: "1", lanes: 16)
        let before = JobClaim(plan: "aa", stateID: "1", lanes: 8)
        guard case .refuse(let why) = own.verdict(on: "job", holding: before) else {
            Issue.record("it goes on")
            return
        }
        #expect(why.contains("has 8 lanes, but job.state now has 16 partitions"))
        #expect(own.verdict(on: "job", holding: self.own) == .goOn, "an older version did not say")
    }

    @Test func withoutIDsThePlanDecides() {
        #expect(own.verdict(on: "job", holding: JobClaim(plan: "aa", stateID: nil)) == .goOn)
        #expect(JobClaim(plan: "aa", stateID: nil).verdict(on: "job", holding: own) == .goOn)
        #expect(refusal(holding: JobClaim(plan: "bb", stateID: nil)) != nil)
    }

    @Test func itIsNoLanesStatus() throws {
        for claim in [own, JobClaim(plan: "aa", stateID: nil)] {
            #expect(try JobClaim.read(claim.json) == claim)
            #expect(throws: (any Error).self) { try LaneStatus.read(claim.json) }
        }
        #expect(throws: (any Error).self) { try JobClaim.read(LaneStatus(lane: 0).json) }
    }
}
