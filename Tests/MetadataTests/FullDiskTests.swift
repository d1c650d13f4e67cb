import BrokerProtocol
import Metadata
import MillraceBase
import Testing

/// How the controller treats brokers that report a full disk.
@Suite struct FullDiskTests {
    private func cluster(topicOn replicas: [Int32], full: [Int32]) throws -> Term {
        var term = try Term { $0.sessionTimeout = .seconds(100_000) }
        for id in 1...3 as ClosedRange<Int32> { try term.serve(NodeID(id)) }
        try term.create("t", on: replicas.map(NodeID.init(_:)))

        for id in full { try term.heartbeat(NodeID(id)) { $0.isDiskFull = true } }
        return term
    }

    @Test func fullLeaderHandsOverAndReturns() throws {
        var term = try cluster(topicOn: [1, 2, 3], full: [1])
        #expect(term.layout() == .init(replicas: [1, 2, 3], isr: [2, 3], leader: 2, epoch: 1))
        #expect(term.replayed.fullBrokers == [NodeID(1)])

        try term.heartbeat(NodeID(1))
        try term.sync([1, 2, 3])
        try term.pass(.seconds(6))
        #expect(term.layout()?.leader == 1)
        #expect(term.replayed.fullBrokers.isEmpty)
    }

    @Test func fullBrokerStaysInAnISRThatNeedsItButDoesNotLead() throws {
        var term = try cluster(topicOn: [1, 2], full: [1])
        try term.pass(.seconds(600))
        #expect(term.layout() == .init(replicas: [1, 2], isr: [1, 2], leader: 2, epoch: 1))
    }

    @Test func fullClusterKeepsALeaderAndItsMinimumISR() throws {
        var term = try cluster(topicOn: [1, 2, 3], full: [1, 2, 3])
        #expect(term.layout() == .init(replicas: [1, 2, 3], isr: [2, 3], leader: 3, epoch: 2))

        try term.heartbeat(NodeID(2))
        #expect(term.layout()?.leader == 2)
    }

    @Test func onlyReplicaKeepsLeading() throws {
        #expect(try cluster(topicOn: [1], full: [1]).layout()?.leader == 1)
    }

    @Test func newPartitionLeavesAFullBroker() throws {
        var term = try cluster(topicOn: [2], full: [1])
        try term.pass(.seconds(6))

        try term.create("new", on: [1, 2, 3].map(NodeID.init(_:)))
        try term.pass(.seconds(6))
        #expect(term.layout("new")?.isr == [2, 3])
    }
}
