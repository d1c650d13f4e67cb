import MillraceClient
import MillraceClientCore
import MillraceProtocol
import Operations
import Testing

/// The decisions of `cluster roll`.
struct RollCheckTests {
    @Test func ordersDownNodesFirstAndTheActiveControllerLast() throws {
        let check = try RollCheck(ClusterState(brokers: [4, 5, 6], voters: [2, 1, 3]).fencing(6))
        #expect(check.nodes.map(\.id) == [6, 4, 5, 1, 3, 2])
        #expect(check.nodes.map(\.host) == ["h6", "h4", "h5", "c1", "c3", "c2"])
    }

    @Test func refusesToLoseTheQuorum() throws {
        for voters: [Int32] in [[1], [1, 2]] {
            let check = try RollCheck(ClusterState(voters: voters))
            #expect(check.obstacle(to: 1)?.contains("cluster grow") == true)
            #expect(check.obstacle(to: 3) == nil)
        }
        for state in [ClusterState(lagging: [3]), ClusterState().fencing(3)] {
            let check = try RollCheck(state)
            #expect(check.obstacle(to: 2)?.contains("bring back node 3") == true)
            #expect(check.obstacle(to: 3) == nil)
            #expect(check.obstacle(to: 2, after: [3]) == nil)
        }
        let five = try RollCheck(ClusterState(voters: [1, 2, 3, 4, 5], lagging: [5]))
        #expect(five.obstacle(to: 2) == nil)
        #expect(throws: OperationError.self) {
            try RollCheck(ClusterState(quorum: .failure(.closed)))
        }
    }

    @Test func refusesToFallBelowTheMinimumISR() throws {
        let behind = try RollCheck(
            ClusterState().with("a", replicas: [1, 2, 3], isr: [1, 2], minimum: 2))
        #expect(behind.obstacle(to: 2)?.hasPrefix("a-0 would have fewer") == true)
        #expect(behind.obstacle(to: 3) == nil)
        #expect(behind.obstacle(to: 2, after: [3]) == nil)
        let pair = try RollCheck(ClusterState().with("a", replicas: [1, 2], minimum: 2))
        #expect(pair.obstacle(to: 1, after: [2, 3]) != nil)
    }

    @Test func suggestsOnlyRemediesThatCanWork() throws {
        func remedy(replicas: [Int32], isr: [Int32], minimum: Int) throws -> Substring? {
            let state = ClusterState().with("a", replicas: replicas, isr: isr, minimum: minimum)
            return try RollCheck(state).obstacle(to: 1)?.split(separator: "; ").last
        }
        #expect(
            try remedy(replicas: [1, 2, 3], isr: [1, 2, 3], minimum: 3)
                == "run millrace config set topic a min.insync.replicas=2")
        #expect(
            try remedy(replicas: [1, 2], isr: [1, 2], minimum: 2)?
                .hasSuffix("=1, or millrace topic alter a --replication-factor 3") == true)
        #expect(
            try remedy(replicas: [1, 2, 3], isr: [1, 2], minimum: 2)?.hasPrefix("wait") == true)
        let both = ClusterState().with("a", replicas: [1, 2, 3], isr: [1, 2, 3], minimum: 3)
            .with("b", replicas: [1, 2], isr: [1, 2], minimum: 2)
        let advice = try #require(try RollCheck(both).obstacle(to: 1))
        #expect(advice.contains("a min.insync.replicas=2"))
        #expect(advice.contains("b min.insync.replicas=1"))
    }

    @Test func listsSingleReplicaPartitionsWithoutRefusing() throws {
        let check = try RollCheck(ClusterState().with("a", replicas: [2], minimum: 2))
        #expect(check.obstacle(to: 2) == nil)
        #expect(check.singleReplicaPartitions(on: [2, 3]) == [NamedPartition("a", 0)])
        #expect(check.singleReplicaPartitions(on: [1, 3]).isEmpty)
    }

    @Test func waitsForTheISRButNotForAnAddingReplica() throws {
        var state = ClusterState().with("a", replicas: [1, 2, 3], isr: [1, 2])
        #expect(try RollCheck(state).lag(of: 3) == "it is not in the ISR of a-0")
        state.adding = [NamedPartition("a", 0): [3]]
        #expect(try RollCheck(state).lag(of: 3) == nil)
        #expect(try RollCheck(state.fencing(3)).lag(of: 3) == "it is not serving")
        #expect(try RollCheck(ClusterState(lagging: [2])).lag(of: 2) != nil)
    }

    @Test func detectsARestartOnlyWhenAllBrokersHaveSeenIt() {
        func seen(_ first: String?, _ second: String?) -> Incarnation {
            Incarnation(of: 2, [1: first.map { [2: $0] }, 2: second.map { [2: $0] }])
        }
        #expect(!seen("7", "7").follows(seen("7", "7")))
        #expect(!seen("7", "9").follows(seen("7", "7")))
        #expect(seen("9", "9").follows(seen("7", "7")))
        // Nil is a release without a status: an upgrade, a downgrade and no change.
        #expect(seen(nil, "9").follows(seen(nil, nil)))
        #expect(seen(nil, nil).follows(seen(nil, "7")))
        #expect(!seen(nil, nil).follows(seen(nil, nil)))
        #expect(seen(nil, nil).isUndetectable && !seen("7", nil).isUndetectable)
    }

    @Test func callsAVersionUnchangedOnlyIfTheBuildIsTheSame() {
        var status = NodeStatus()
        let earlier = NodeVersion(status)
        status.version = "0.4.0.1"
        let first = NodeVersion(status)
        #expect(first.description(since: first) == "version 0.4.0.1, unchanged")
        #expect(first.description(since: earlier) == "version 0.4.0.1")
        #expect(NodeVersion.reported("0.4.0.2").description(since: first) == "version 0.4.0.2")
        #expect(earlier.description(since: earlier) == "version unknown")
        #expect(NodeVersion(nil).description(since: .unknown) == "version unknown")
    }

    @Test func substitutesOnlyPlainHosts() throws {
        let command = try RestartCommand("ssh {host} restart {id}")
        #expect(try command.text(id: 2, host: "a-1.example") == "ssh a-1.example restart 2")
        #expect(try command.text(id: 2, host: "fd00::1") == "ssh fd00::1 restart 2")
        for host in ["", "-v", "a b", "a;b", "$a", "a'", "a\n", "é"] {
            #expect(throws: OperationError.self) { try command.text(id: 2, host: host) }
        }
        #expect(try RestartCommand("restart {id}").text(id: 2, host: "") == "restart 2")
        #expect(throws: OperationError.self) { try RestartCommand("restart") }
    }
}
