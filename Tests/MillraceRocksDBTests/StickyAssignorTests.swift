import MillraceBase
import MillraceClientCore
import Testing

struct StickyAssignorTests {
    private func assign(_ lanes: Int32, _ members: [String: LaneHoldings]) -> [String: [Int32]] {
        StickyAssignor.assign(lanes: lanes, to: members).mapValues(\.active)
    }

    /// What a process reports once its lanes and standbys are current.
    private func holdings(_ assignment: LaneAssignment, standbys: Int) -> LaneHoldings {
        let copies = (assignment.active + assignment.standbys).map { ($0, 100 as Int64) }
        return LaneHoldings(
            active: assignment.active, generation: 1,
            copies: Dictionary(uniqueKeysWithValues: copies), standbys: standbys)
    }

    @Test(arguments: Int32(1)...5, 1...6)
    func firstLaneStaysWhenProcessesJoin(lanes: Int32, joining: Int) {
        var members = ["owner": LaneHoldings(active: Array(0..<lanes), generation: 1)]
        for index in 0..<joining { members["new-\(index)"] = LaneHoldings(copies: [0: 10]) }
        let result = StickyAssignor.assign(lanes: lanes, to: members, keepsFirstLane: true)
        #expect(result["owner"]?.active.first == 0)
        #expect(result.values.flatMap(\.active).sorted() == Array(0..<lanes))
        let counts = result.values.map(\.active.count)
        #expect((counts.max() ?? 0) - (counts.min() ?? 0) <= 1)
    }

    @Test func orphanedLaneGoesToTheNewestCopy() {
        let members = [
            "a": LaneHoldings(active: [0], copies: [2: 10, 3: 90]),
            "b": LaneHoldings(active: [1], copies: [2: 50, 3: 20]),
        ]
        #expect(assign(4, members) == ["a": [0, 3], "b": [1, 2]])
    }

    @Test func restartedProcessGetsTheLanesThatItHasCopiesOf() {
        let members = [
            "a": LaneHoldings(active: [0, 1, 2, 3], copies: [0: 90, 1: 90, 2: 90, 3: 90]),
            "b": LaneHoldings(copies: [1: 80, 3: 70]),
        ]
        #expect(assign(4, members) == ["a": [0, 2], "b": [1, 3]])
    }

    @Test func claimOfAnOlderGenerationLoses() {
        let members = [
            "a": LaneHoldings(active: [0], generation: 3),
            "b": LaneHoldings(active: [0, 99, -1], generation: 4, copies: [99: 5, -1: 5]),
        ]
        #expect(assign(2, members) == ["a": [1], "b": [0]])
    }

    @Test func rebalancesAreEvenMoveFewLanesAndUseStandbys() {
        var random = SeededGenerator(seed: 1)
        for _ in 0..<200 {
            let lanes = Int.random(in: 1...12, using: &random)
            let standbys = Int.random(in: 0...2, using: &random)
            var members: [String: LaneHoldings] = [:]
            for _ in 0..<12 {
                let name = "m\(Int.random(in: 0..<6, using: &random))"
                members[name] = members[name] == nil ? LaneHoldings(standbys: standbys) : nil
                guard !members.isEmpty else { continue }
                members = checkRebalance(members, lanes: lanes, standbys: standbys)
            }
        }
    }

    private func checkRebalance(
        _ members: [String: LaneHoldings], lanes: Int, standbys: Int
    ) -> [String: LaneHoldings] {
        let result = StickyAssignor.assign(lanes: Int32(lanes), to: members)
        let (share, extras) = lanes.quotientAndRemainder(dividingBy: members.count)
        #expect(result.values.flatMap(\.active).sorted() == Array(0..<Int32(lanes)))
        #expect(result.values.allSatisfy { (share...share + 1).contains($0.active.count) })

        let before = members.values.map(\.active.count)
        let mostKept =
            before.map { min($0, share) }.reduce(0, +) + min(before.count { $0 > share }, extras)
        let kept = members.map { Set($1.active).intersection(result[$0]?.active ?? []).count }
        #expect(kept.reduce(0, +) == mostKept)

        #expect(result.values.flatMap(\.standbys).count == lanes * min(standbys, members.count - 1))
        #expect(result.values.allSatisfy { Set($0.active).isDisjoint(with: $0.standbys) })
        let next = result.mapValues { holdings($0, standbys: standbys) }
        #expect(assign(Int32(lanes), next) == result.mapValues(\.active))
        guard standbys == 1, members.count > 1 else { return next }
        #expect(StickyAssignor.assign(lanes: Int32(lanes), to: next) == result)
        for failed in next.keys {
            for (name, active) in assign(Int32(lanes), next.filter { $0.key != failed }) {
                #expect(active.allSatisfy { next[name]?.copies[$0] != nil }, "no standby was used")
            }
        }
        return next
    }

    @Test func truncatedHoldingsCountAsEmpty() {
        let holdings = LaneHoldings(
            active: [1, 4], generation: 9, copies: [1: 5, 2: 6], standbys: 2)
        let bytes = StickyMembership.encode(holdings)
        #expect(StickyMembership.decode(bytes + [1, 2, 3, 4, 5, 6, 7, 8]) == holdings)
        for count in bytes.indices {
            #expect(StickyMembership.decode(Array(bytes[..<count])) == LaneHoldings())
        }
    }
}
