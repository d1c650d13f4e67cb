import BrokerProtocol
import Coordinators
import MillraceBase
import MillraceProtocol
import Testing

/// The short sessions of job processes.
@Suite struct JobSessionTests {
    /// A stable group of one job process, in generation 1.
    private func job(session: Int32 = 2_000) throws -> (GroupHarness, member: String) {
        let group = GroupHarness(GroupSettings())
        let token = group.join(version: 3, type: "millrace", session: session)
        let member = try #require(group.joined(token)).memberId
        #expect(group.synced(group.sync(member, 1, [member: [1]])) != nil)
        return (group, member)
    }

    private func expectRemoval(from group: GroupHarness, afterMs time: Int32) {
        group.pass(.milliseconds(time - 1))
        #expect(group.describe()?.groupState == "Stable")
        group.pass(.milliseconds(1))
        #expect(group.describe()?.groupState == "Empty")
    }

    @Test func onlyJobsMayGoBelowTheMinimum() {
        func isRefused(_ type: String, _ session: Int32) -> Bool {
            let group = GroupHarness(GroupSettings())
            return group.joined(group.join(type: type, session: session))?.errorCode
                == ErrorCode.invalidSessionTimeout.rawValue
        }
        #expect(!isRefused("millrace", 1_000) && isRefused("millrace", 999))
        #expect(isRefused("millrace", 1_800_001))
        #expect(!isRefused("consumer", 6_000) && isRefused("consumer", 5_999))
    }

    @Test(arguments: [1_000, 2_000, 10_000] as [Int32])
    func silentProcessIsRemovedAfterItsSession(session: Int32) throws {
        let (group, member) = try job(session: session)
        group.pass(.milliseconds(session - 1))
        #expect(group.heartbeat(member, 1) == ErrorCode.none)
        expectRemoval(from: group, afterMs: session)
    }

    @Test(arguments: [1_600, 2_000, 2_100, 60_000])
    func stalledCoordinatorReadsHeartbeatsBeforeItRemovesAProcess(stallMs: Int) throws {
        let (group, member) = try job()
        group.stall(.milliseconds(stallMs))
        group.pass(.milliseconds(400))
        #expect(group.heartbeat(member, 1) == ErrorCode.none)
        expectRemoval(from: group, afterMs: 2_000)
    }

    @Test func longStallExtendsTheSessionOnce() throws {
        let (group, _) = try job()
        group.stall(.seconds(3))
        expectRemoval(from: group, afterMs: 6_000)
    }

    @Test func newCoordinatorWaitsLongerForTheFirstHeartbeat() throws {
        let (group, member) = try job()
        group.loseLeadership()
        group.pass(.milliseconds(5_900))
        #expect(group.heartbeat(member, 1) == ErrorCode.none)
        expectRemoval(from: group, afterMs: 2_000)
        let (silent, _) = try job()
        silent.loseLeadership()
        expectRemoval(from: silent, afterMs: 6_000)
    }
}
