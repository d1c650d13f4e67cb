import Metadata
import MillraceBase
import MillraceProtocol
import Testing

/// Self-repair with `millrace.repair.after.ms`. Brokers 1 and 4 share a rack, and so do 2 and 5.
@Suite struct RepairTests {
    private static let delay = Duration.seconds(60)

    /// Broker 2 has just been fenced.
    private func cluster(topicOn replicas: [Int32] = [2, 1, 3]) throws -> Term {
        var term = try Term.five(topicOn: replicas)
        try term.step(.rulesChanged(StubRules(repairDelay: Self.delay)))
        try term.die(NodeID(2))
        return term
    }

    @Test func repairIsOffByDefault() throws {
        var term = try Term.five(topicOn: [1, 2, 3])
        try term.die(NodeID(2))
        try term.pass(.seconds(50_000))
        #expect(term.layout()?.replicas == [1, 2, 3] && term.repairs.isEmpty)
    }

    @Test func replacementKeepsTheRackSpread() throws {
        var term = try cluster()
        try term.pass(Self.delay - .seconds(1))
        #expect(term.repairs.isEmpty)
        #expect(term.controller.deadline == term.now.instant + .seconds(1))
        try term.pass(.seconds(1))
        #expect(term.repairs == [.started(NodeID(2), partitions: ["t-0"])])
        try term.sync([1, 3, 5])
        #expect(term.layout() == .init(replicas: [5, 1, 3], isr: [1, 3, 5], leader: 1, epoch: 2))
        #expect(term.image.brokers.contains(NodeID(2)))
    }

    @Test func cordonedBrokersAreNotReplacements() throws {
        var term = try cluster()
        for id in [4, 5] as [Int32] { try term.cordon(id) }
        for _ in 0..<2 { try term.pass(Self.delay) }
        #expect(term.repairs == [.blocked(NodeID(2), partitions: ["t-0"])])
    }

    @Test func partitionWithoutALeaderStays() throws {
        var term = try cluster(topicOn: [2])
        try term.pass(Self.delay)
        #expect(term.layout()?.replicas == [2] && term.unclean.isEmpty)
    }

    @Test func tenPartitionsMoveAtATime() throws {
        var term = try cluster(topicOn: [1])
        let names = (0..<12).map { "t\($0)" }
        for name in names { try term.create(name, on: [NodeID(1), NodeID(2)]) }
        func moving() -> [String] { names.filter { term.layout($0)?.removing == [2] } }
        for _ in 0..<2 { try term.pass(Self.delay) }
        try #require(moving().count == 10)
        let first = moving()[0]
        try term.sync([1] + (term.layout(first)?.adding ?? []), of: first)
        try term.pass(.seconds(1))
        #expect(moving().count == 10 && !moving().contains(first))
    }

    @Test func secondFencedBrokerPausesRepairs() throws {
        var term = try cluster()
        try term.create("other", on: [NodeID(1), NodeID(4)])
        try term.die(NodeID(4))
        try term.pass(Self.delay)
        #expect(term.repairs == [.paused(fenced: [NodeID(2), NodeID(4)])])
        try term.heartbeat(NodeID(4))
        try term.pass(.seconds(1))
        #expect(term.layout()?.adding == [5])
    }

    @Test func repairedBrokerDoesNotPauseLaterRepairs() throws {
        var term = try cluster()
        try term.pass(Self.delay)
        try term.sync([1, 3, 5])
        try term.die(NodeID(3))
        try term.pass(Self.delay - .seconds(1))
        #expect(term.layout()?.adding == [])
        try term.pass(.seconds(1))
        #expect(term.layout()?.adding == [4] && term.layout()?.removing == [3])
    }

    @Test func unusableReplacementIsExchanged() throws {
        var term = try cluster()
        try term.pass(Self.delay)
        try term.cordon(5)
        for _ in 0..<2 { try term.pass(.seconds(1)) }
        #expect(term.layout()?.replicas == [4, 1, 3, 2])
    }

    @Test func returningBrokerCancelsUnfinishedRepairs() throws {
        var term = try cluster()
        try term.pass(Self.delay)
        try term.heartbeat(NodeID(2))
        try term.pass(.seconds(1))
        #expect(term.layout() == .init(replicas: [2, 1, 3], isr: [1, 3], leader: 1, epoch: 2))
        #expect(term.repairs.last == .cancelled(partitions: ["t-0"]))
        // The next outage has its own timer.
        try term.die(NodeID(2))
        try term.pass(Self.delay - .seconds(1))
        #expect(term.layout()?.adding == [])
    }

    @Test func operatorsMoveIsNotCancelled() throws {
        var term = try cluster()
        try term.pass(Self.delay)
        try term.reassign([4, 1, 3])
        try term.heartbeat(NodeID(2))
        try term.pass(.seconds(1))
        #expect(term.layout()?.adding == [4])
    }

    @Test func newControllerRestartsTheTimer() throws {
        var first = try cluster()
        try first.pass(Self.delay - .seconds(1))
        var term = try Term(image: first.image) { $0.sessionTimeout = .seconds(100_000) }
        try term.step(.rulesChanged(StubRules(repairDelay: Self.delay)))
        try term.pass(Self.delay - .seconds(1))
        #expect(term.repairs.isEmpty)
        try term.pass(.seconds(1))
        #expect(term.layout()?.adding == [5])
    }
}
