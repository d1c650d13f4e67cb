import BrokerProtocol
import Metadata
import MillraceBase
import MillraceProtocol
import Testing

extension Term {
    /// AlterPartition of the leader, with the brokers' epochs; the codes of its partitions, or of
    /// all.
    mutating func alter(
        _ name: String, isr: [NodeID], _ body: (inout AlterPartitionRequest) -> Void = { _ in }
    ) throws -> [Int16] {
        guard let topic = image.topic(named: name) else { return [] }
        var proposal = AlterPartitionRequest.Topic.Partition()
        proposal.leaderEpoch = topic.partitions[0].leaderEpoch.rawValue
        proposal.partitionEpoch = topic.partitions[0].partitionEpoch
        proposal.newIsrWithEpochs = isr.map { node in
            var member = AlterPartitionRequest.Topic.Partition.NewIsrWithEpoch()
            (member.brokerId, member.brokerEpoch) = (node.rawValue, epoch(of: node))
            return member
        }
        var asked = AlterPartitionRequest.Topic()
        (asked.topicId, asked.partitions) = (topic.id.uuid, [proposal])
        var request = AlterPartitionRequest()
        request.brokerId = topic.partitions[0].leader.rawValue
        request.brokerEpoch = epoch(of: topic.partitions[0].leader)
        request.topics = [asked]
        body(&request)
        guard case .alterPartition(let response) = try ask(.alterPartition(request)) else {
            return []
        }
        if response.errorCode != 0 { return [response.errorCode] }
        return response.topics.flatMap { $0.partitions.map(\.errorCode) }
    }

    mutating func elect(_ name: String, isUnclean: Bool = false) throws -> Int16? {
        var topic = ElectLeadersRequest.TopicPartition()
        (topic.topic, topic.partitions) = (name, [0])
        var request = ElectLeadersRequest()
        (request.electionType, request.topicPartitions) = (isUnclean ? 1 : 0, [topic])
        guard case .electLeaders(let response) = try ask(.electLeaders(request)) else { return nil }
        return response.replicaElectionResults.first?.partitionResult.first?.errorCode
    }

    mutating func unregister(_ node: NodeID) throws -> Int16? {
        var request = UnregisterBrokerRequest()
        request.brokerId = node.rawValue
        guard case .unregisterBroker(let response) = try ask(.unregisterBroker(request)) else {
            return nil
        }
        return response.errorCode
    }

    mutating func update(_ levels: [(String, Int16)], type: Int8 = 1) throws -> Int16? {
        var request = UpdateFeaturesRequest()
        request.featureUpdates = levels.map { name, level in
            var update = UpdateFeaturesRequest.FeatureUpdate()
            (update.feature, update.maxVersionLevel, update.upgradeType) = (name, level, type)
            return update
        }
        guard case .updateFeatures(let response) = try ask(.updateFeatures(request)) else {
            return nil
        }
        return response.errorCode
    }
}

@Suite struct ActiveControllerTests {
    let nodes = [NodeID(0), NodeID(1), NodeID(2)]

    func cluster(_ mutations: [ControllerMutation] = []) throws -> Term {
        var term = try Term {
            $0.restoresPreferred = false
            $0.mutations = ControllerMutations(mutations)
        }
        for node in nodes { try term.serve(node) }
        try term.create("a", on: nodes)
        return term
    }

    private func named(_ name: String) -> CreateTopicsRequest {
        ControllerSettings(clusterID: "c").request(forMissing: [name])
    }

    // MARK: The term

    @Test func requestsWaitForTheActivationAndAnswersForTheCommit() throws {
        var term = try Term(isHeld: true)
        #expect(term.batches.count == 1 && term.image.featureLevel("metadata.version") == 30)
        #expect(try term.register(nodes[0]) == -1)
        #expect(term.batches.count == 1, "it waits for the activation")
        #expect(term.controller.waitingTickets == [ControllerTicket(1)])
        try term.step(.connectionClosed(1000))
        let activated = term.end
        try term.step(.committed(to: activated))
        #expect(term.batches.count == 2 && term.replies.isEmpty)
        try term.ask(.createTopics(CreateTopicsRequest()))
        #expect(term.replies.isEmpty, "it changes nothing, and could tell of what is not committed")
        #expect(term.controller.waitingTickets.count == 2)
        try term.step(.committed(to: term.end))
        #expect(term.replies.map(\.ticket.rawValue) == [1, 2])
        #expect(term.controller.waitingTickets.isEmpty)
        #expect(term.image.brokers.contains(nodes[0]))
    }

    @Test func noMoreRequestsWaitThanMay() throws {
        var term = try Term(isHeld: true)
        for _ in 0..<ActiveController.waitingMax { try term.ask(.createTopics(named("a"))) }
        guard case .createTopics(let response) = try term.ask(.createTopics(named("a"))) else {
            Issue.record("it waits")
            return
        }
        #expect(response.topics.map(\.errorCode) == [ErrorCode.notController.rawValue])
        #expect(try term.register(nodes[0]) == -1, "a node's does")
    }

    @Test func aNewControllerDoubtsAllWhoServe() throws {
        let earlier = try cluster()
        var term = try Term(image: earlier.image)
        #expect(term.dials == nodes && term.batches.isEmpty)
        for _ in 0..<2 {
            try term.step(.dialed(nodes[0], epoch: term.epoch(of: nodes[0]), isRefused: true))
        }
        #expect(term.partition("a")?.leader == nodes[1])
        let duplicate = ErrorCode.duplicateBrokerRegistration.rawValue
        #expect(try term.register(nodes[1]) == duplicate, "it may have a copy of its disk")
        try term.pass(.milliseconds(500))
        #expect(try term.register(nodes[1]) == 0)
        try term.pass(.seconds(3))
        #expect(term.image.brokers.allSatisfy { $0.value.isFenced })
    }

    @Test func aPredecessorsSilenceCountsFromWhenItBegan() throws {
        let earlier = try cluster()
        var term = try Term(image: earlier.image, predecessor: (nodes[0], .seconds(2)))
        try term.heartbeat(nodes[1])
        try term.pass(.milliseconds(900))
        #expect(term.partition("a")?.leader == nodes[0])
        try term.pass(.milliseconds(100))
        #expect(term.partition("a")?.leader == nodes[1])
        #expect(term.image.brokers[nodes[2]]?.isFenced == false, "it has a session's time")
        term = try Term(image: earlier.image, predecessor: (nodes[0], .seconds(60)))
        try term.pass(.milliseconds(400))
        #expect(term.partition("a")?.leader == nodes[0], "it has a moment to speak")
        try term.pass(.milliseconds(100))
        #expect(term.partition("a")?.leader == nodes[1])
    }

    @Test func whatAPredecessorLeftUndoneIsDone() throws {
        var earlier = try cluster()
        var fence = BrokerRegistrationChangeRecord()
        (fence.brokerId, fence.brokerEpoch, fence.fenced) = (0, earlier.epoch(of: nodes[0]), 1)
        var delta = ClusterDelta()
        try earlier.replayed.apply(
            .brokerRegistrationChange(fence), at: earlier.end, into: &delta)
        try earlier.replayed.apply(.beginTransaction(.init()), at: earlier.end + 1, into: &delta)
        let term = try Term(image: earlier.replayed)
        #expect(term.partition("a")?.leader == nodes[1])
        #expect(term.partition("a")?.isr == [nodes[1], nodes[2]])
        #expect(!term.image.isInTransaction)
    }

    @Test func manyChangesAreSplitAndAClientsAreRefused() throws {
        var term = try cluster()
        var topic = CreateTopicsRequest.Topic()
        (topic.numPartitions, topic.replicationFactor) = (9_999, 3)
        var request = CreateTopicsRequest()
        for name in ["b", "c"] {
            topic.name = name
            request.topics = [topic]
            try term.ask(.createTopics(request))
        }
        topic.numPartitions = 10_000
        request.topics = [topic]
        request.topics[0].name = "d"
        guard case .createTopics(let response) = try term.ask(.createTopics(request)) else {
            return
        }
        #expect(response.topics.map(\.errorCode) == [ErrorCode.policyViolation.rawValue])
        let before = term.batches.count
        try term.die(nodes[0])
        #expect(term.batches.dropFirst(before).map(\.count) == [10_000, 10_000])
        #expect(term.replayed == term.image)
        for topic in term.image.topics.values {
            #expect(topic.partitions.allSatisfy { $0.leader != nodes[0] && $0.isr.count == 2 })
        }
    }

    // MARK: AlterPartition

    @Test func anISRIsChangedByItsLeaderAtTheCurrentEpoch() throws {
        var term = try cluster()
        #expect(try term.alter("a", isr: [nodes[0], nodes[2]]) == [0])
        #expect(term.partition("a")?.isr == [nodes[0], nodes[2]])
        let second = term.epoch(of: nodes[1])
        func code(_ body: (inout AlterPartitionRequest) -> Void) throws -> ErrorCode? {
            try term.alter("a", isr: nodes, body).first.map { ErrorCode(rawValue: $0) }
        }
        #expect(try code { $0.topics[0].partitions[0].partitionEpoch = 0 } == .invalidUpdateVersion)
        #expect(try code { $0.topics[0].partitions[0].partitionEpoch = 9 } == .notController)
        #expect(try code { $0.topics[0].partitions[0].leaderEpoch = -1 } == .fencedLeaderEpoch)
        #expect(
            try code { $0.topics[0].partitions[0].partitionIndex = 7 } == .unknownTopicOrPartition)
        #expect(try code { $0.topics[0].topicId = Uuid(high: 1, low: 2) } == .unknownTopicId)
        #expect(try code { $0.brokerEpoch = 0 } == .staleBrokerEpoch)
        #expect(
            try code { request in
                request.brokerId = 1
                request.brokerEpoch = second
            } == .invalidRequest)
        #expect(term.partition("a")?.partitionEpoch == 1, "none of them changed anything")
    }

    @Test(arguments: [[], [ControllerMutation.declineIsFinal]])
    func aRefusedQuestionIsNotGrantedLater(mutations: [ControllerMutation]) throws {
        var term = try cluster(mutations)
        let old = term.epoch(of: nodes[2])
        try term.die(nodes[2])
        try term.register(nodes[2], previous: old)
        let epoch = try #require(term.partition("a")).partitionEpoch
        func ask() throws -> [Int16] {
            try term.alter("a", isr: nodes) { $0.topics[0].partitions[0].partitionEpoch = epoch }
        }
        #expect(try ask() == [ErrorCode.ineligibleReplica.rawValue])
        try term.heartbeat(nodes[2])
        let late = try ask()
        #expect(late == [mutations.isEmpty ? ErrorCode.invalidUpdateVersion.rawValue : 0])
    }

    @Test(arguments: [[], [ControllerMutation.ignoreBrokerEpochs]])
    func anEarlierLifeDoesNotEnter(mutations: [ControllerMutation]) throws {
        var term = try cluster(mutations)
        let old = term.epoch(of: nodes[2])
        try term.die(nodes[2])
        try term.serve(nodes[2], previous: old)
        let codes = try term.alter("a", isr: nodes) {
            $0.topics[0].partitions[0].newIsrWithEpochs[2].brokerEpoch = old
        }
        #expect(codes == [mutations.isEmpty ? ErrorCode.ineligibleReplica.rawValue : 0])
    }

    // MARK: Elections

    @Test func leadersAreElectedWhenAsked() throws {
        var term = try cluster()
        #expect(try term.elect("a") == ErrorCode.electionNotNeeded.rawValue)
        #expect(try term.elect("x") == ErrorCode.unknownTopicOrPartition.rawValue)
        let old = term.epoch(of: nodes[0])
        try term.die(nodes[0])
        #expect(try term.elect("a") == ErrorCode.preferredLeaderNotAvailable.rawValue)
        try term.serve(nodes[0], previous: old)
        #expect(try term.alter("a", isr: nodes) == [0])
        #expect(try term.elect("a") == 0)
        #expect(term.partition("a")?.leader == nodes[0])
        #expect(try term.elect("a", isUnclean: true) == ErrorCode.electionNotNeeded.rawValue)
    }

    @Test func anUncleanLeaderIsElectedOnlyWhereItIsAllowed() throws {
        var term = try cluster()
        let old = term.epoch(of: nodes[2])
        try term.die(nodes[2])
        try term.die(nodes[1])
        try term.die(nodes[0])
        #expect(
            try term.elect("a", isUnclean: true) == ErrorCode.eligibleLeadersNotAvailable.rawValue)
        try term.serve(nodes[2], previous: old)
        #expect(term.partition("a")?.leader == NodeID.none)
        #expect(try term.elect("a", isUnclean: true) == 0)
        #expect(term.partition("a")?.leader == nodes[2])
        #expect(term.partition("a")?.isr == [nodes[2]])
        #expect(term.controller.uncleanElections == 1)
        #expect(term.unclean == ["a-0"])
        #expect(term.partition("a")?.uncleanElectionMs == term.now.timestamp.rawValue)
    }

    @Test(arguments: [false, true])
    func partialLossCostsEligibilityOnlyInItsTopics(isListed: Bool) throws {
        var term = try cluster()
        let old = term.epoch(of: nodes[0])
        let topic = isListed ? try #require(term.image.topicIDs["a"]).uuid : Uuid(high: 5, low: 5)
        for node in nodes.reversed() { try term.die(node) }
        try term.register(nodes[0]) {
            $0.partialEpoch = old
            $0.lostTopics = [topic]
        }
        #expect(term.partition("a")?.eligibleLeaders.contains(nodes[0]) == !isListed)
    }

    @Test func whereATopicAllowsItAnUncleanLeaderIsElectedUnasked() throws {
        for isAllowed in [true, false] {
            var term = try cluster()
            var config = AlterConfigsRequest.Resource.Config()
            (config.name, config.value) = ("unclean.leader.election.enable", "\(isAllowed)")
            var topic = AlterConfigsRequest.Resource()
            (topic.resourceType, topic.resourceName, topic.configs) = (2, "a", [config])
            var request = AlterConfigsRequest()
            request.resources = [topic]
            try term.ask(.alterConfigs(request))
            let old = term.epoch(of: nodes[2])
            for node in nodes.reversed() { try term.die(node) }
            try term.serve(nodes[2], previous: old)
            #expect(term.partition("a")?.leader == (isAllowed ? nodes[2] : NodeID.none))
            #expect(term.unclean == (isAllowed ? ["a-0"] : []))
        }
    }

    /// Nobody is known to have everything; who led last may go on with what it has. With an empty
    /// disk it would have the others cut their logs to nothing.
    @Test func whoLedLastIsElectedWithItsOldDiskOnly() throws {
        for (disk, leader) in [(9, nodes[2]), (10, NodeID.none)] as [(UInt64, NodeID)] {
            var term = try cluster()
            for node in [0, 1] {
                try term.die(nodes[node])
                try term.serve(nodes[node])
            }
            #expect(term.partition("a")?.isr == [nodes[2]])
            try term.die(nodes[2])
            try term.serve(nodes[2], disk: disk)
            #expect(term.partition("a")?.leader == leader)
            #expect(term.partition("a")?.eligibleLeaders == [])
        }
    }

    /// All hosts lost power, and each what it had not synced.
    @Test func ofThoseWhoLostSomethingTheLongestLogLeads() throws {
        var term = try cluster()
        func end(_ epoch: Int32, _ offset: Int64) -> LogEnd {
            LogEnd(epoch: LeaderEpoch(epoch), offset: Offset(offset))
        }
        term.logEnds = [nodes[0]: end(1, 3), nodes[1]: end(1, 7), nodes[2]: end(0, 90)]
        for node in nodes { try term.die(node) }
        for node in nodes { try term.serve(node) }
        #expect(term.partition("a")?.leader == nodes[1])
        #expect(term.unclean == ["a-0"])
    }

    /// It has what was committed, unless it lost that.
    @Test func whoLedLastIsHeardBeforeAnotherLeads() throws {
        var term = try cluster()
        term.silent = [nodes[2]]
        for node in nodes { try term.die(node) }
        for node in nodes { try term.serve(node) }
        #expect(term.partition("a")?.leader == NodeID.none)
        term.silent = []
        try term.die(nodes[0])
        try term.serve(nodes[0])
        #expect(term.partition("a")?.leader == nodes[2])
    }

    /// Who led last lost its log; who was eligible has what it had, but comes back last of all.
    @Test func whoWasEligibleIsHeardBeforeAnotherLeads() throws {
        var term = try cluster()
        try term.create("pairs", on: nodes, minInSync: 2)
        term.logEnds[nodes[1]] = LogEnd(epoch: LeaderEpoch(0), offset: Offset(9))
        for node in nodes { try term.die(node) }
        #expect(term.partition("pairs")?.eligibleLeaders == [nodes[1], nodes[2]])
        for node in [0, 2] { try term.serve(nodes[node]) }
        #expect(term.partition("pairs")?.eligibleLeaders == [nodes[1]])
        try term.register(nodes[1])
        try term.die(nodes[0])
        try term.serve(nodes[0])
        #expect(term.partition("pairs")?.leader == NodeID.none)
        #expect(term.partition("pairs")?.lastKnownEligibleLeaders == [nodes[2], nodes[1]])
        try term.serve(nodes[1])
        #expect(term.partition("pairs")?.leader == nodes[1])
        #expect(term.partition("pairs")?.lastKnownEligibleLeaders == [])
    }

    /// It was in sync when last something was committed, and lost nothing since.
    @Test func whoWasInSyncLastIsHeardBeforeAnotherLeads() throws {
        var term = try cluster()
        try term.create("pairs", on: nodes, minInSync: 2)
        // The third falls behind, the second begins anew, and the first is left alone.
        #expect(try term.alter("pairs", isr: [nodes[0], nodes[1]]) == [0])
        try term.die(nodes[1])
        try term.register(nodes[1])
        #expect(term.partition("pairs")?.isr == [nodes[0]])
        #expect(term.partition("pairs")?.lastKnownEligibleLeaders == [nodes[1]])
        try term.die(nodes[1])
        term.logEnds = [
            nodes[0]: LogEnd(epoch: LeaderEpoch(0), offset: Offset(3)),
            nodes[1]: LogEnd(epoch: LeaderEpoch(0), offset: Offset(9)),
        ]
        try term.die(nodes[0])
        try term.serve(nodes[0])
        #expect(term.partition("pairs")?.leader == NodeID.none)
        try term.serve(nodes[1])
        #expect(term.partition("pairs")?.leader == nodes[1])
    }

    /// The only one that had everything lost its disk, and an operator gives that up.
    @Test func anEmptyDiskIsNotElectedWhereOthersHaveSomething() throws {
        var term = try cluster()
        for node in [1, 2] {
            try term.die(nodes[node])
            try term.serve(nodes[node])
        }
        try term.die(nodes[0])
        try term.serve(nodes[0], disk: 10)
        #expect(term.partition("a")?.leader == NodeID.none)
        term.logEnds = [nodes[0]: LogEnd(epoch: .none, offset: .zero)]
        #expect(try term.elect("a", isUnclean: true) == 0)
        #expect(term.partition("a")?.leader == nodes[1])
    }

    /// One of three was there when the partition was made, and lost its disk before anything could
    /// be committed: the others lack nothing.
    @Test func whoWasNotThereAtTheBeginningMayLead() throws {
        var term = try cluster()
        for node in [0, 1] { try term.die(nodes[node]) }
        try term.create("late", on: nodes, minInSync: 2)
        #expect(term.partition("late")?.isr == [nodes[2]])
        #expect(term.partition("late")?.eligibleLeaders == [nodes[0], nodes[1]])
        try term.die(nodes[2])
        try term.serve(nodes[2], disk: 10)
        #expect(term.partition("late")?.leader == NodeID.none)
        try term.serve(nodes[1], previous: term.epoch(of: nodes[1]))
        #expect(term.partition("late")?.leader == nodes[1])
    }

    @Test func anIdIsNotTakenFromABrokerThatOnlyBegins() throws {
        var term = try cluster()
        try term.die(nodes[0])
        try term.register(nodes[0])
        let code = try term.register(nodes[0], disk: 10)
        #expect(code == ErrorCode.duplicateBrokerRegistration.rawValue)
    }

    /// It has found out that it lacks something, and need not wait for its own session's end.
    @Test func aProcessMayRegisterAnew() throws {
        var term = try cluster()
        try term.die(nodes[0])
        #expect(try term.register(nodes[0], on: 7) == 0)
        let epoch = term.epoch(of: nodes[0])
        let duplicate = ErrorCode.duplicateBrokerRegistration.rawValue
        #expect(try term.register(nodes[0], on: 8) == duplicate)
        #expect(try term.register(nodes[0], on: 7) == 0)
        #expect(term.epoch(of: nodes[0]) > epoch)
    }

    /// Be it the topic's own, or the cluster's, by which this topic does not go.
    @Test(arguments: [ConfigResource(.topic, "a"), ConfigResource(.broker, "")])
    func whoIsEligibleStaysSoUnderAnotherMinimum(resource: ConfigResource) throws {
        var term = try cluster()
        for node in [2, 1, 0] { try term.die(nodes[node]) }
        var config = AlterConfigsRequest.Resource.Config()
        (config.name, config.value) = ("min.insync.replicas", resource.kind == .topic ? "1" : "3")
        var asked = AlterConfigsRequest.Resource()
        (asked.resourceType, asked.resourceName) = (resource.type, resource.name)
        asked.configs = [config]
        var request = AlterConfigsRequest()
        request.resources = [asked]
        try term.ask(.alterConfigs(request))
        #expect(term.image.configs(of: resource)["min.insync.replicas"] == config.value)
        #expect(term.partition("a")?.eligibleLeaders == [nodes[0], nodes[1]])
        #expect(term.replayed == term.image)
    }

    // MARK: The rest

    @Test func anUnregisteredBrokerIsForgotten() throws {
        var term = try cluster()
        for code in [ErrorCode.none, .brokerIdNotRegistered] {
            #expect(try term.unregister(nodes[0]) == code.rawValue)
        }
        #expect(term.partition("a")?.leader == nodes[1])
        #expect(!term.image.brokers.contains(nodes[0]))
        #expect(
            try term.heartbeat(nodes[0]).errorCode == ErrorCode.staleBrokerEpoch.rawValue)
        try term.pass(.seconds(1))
        #expect(try term.register(nodes[0]) == 0)
    }

    /// The only one that had everything. If it is alive, it comes back with that; if it is gone, an
    /// operator has given that up.
    @Test(arguments: [true, false])
    func anUnregisteredBrokerThatLivesLeadsAgain(isAlive: Bool) throws {
        var term = try cluster()
        for node in [1, 2] {
            try term.die(nodes[node])
            try term.serve(nodes[node])
        }
        #expect(term.partition("a")?.isr == [nodes[0]])
        term.logEnds[nodes[0]] = LogEnd(epoch: LeaderEpoch(0), offset: Offset(9))
        if !isAlive { try term.die(nodes[0]) }
        #expect(try term.unregister(nodes[0]) == 0)
        #expect(term.partition("a")?.leader == NodeID.none)
        try term.serve(nodes[0])
        #expect(term.partition("a")?.leader == (isAlive ? nodes[0] : NodeID.none))
    }

    @Test func oneBadFeatureRefusesAll() throws {
        var term = try Term()
        let bad = ErrorCode.invalidUpdateVersion.rawValue
        #expect(try term.update([("group.version", 0)]) == bad)
        #expect(try term.update([("group.version", 0), ("nothing", 1)], type: 2) == bad)
        #expect(term.image.featureLevel("group.version") == 1)
        #expect(try term.update([("streams.version", 1)]) == bad)
        #expect(try term.update([("group.version", 0), ("share.version", 0)], type: 2) == 0)
        #expect(term.image.featureLevel("group.version") == 0)
        #expect(try term.update([("metadata.version", 31)]) == bad)
    }

    /// `kafka-features.sh upgrade --release-version` names it among the others.
    @Test func theQuorumsLevelMayBeNamedAsItIs() throws {
        for (level, code) in [(1, .none), (0, .invalidUpdateVersion)] as [(Int16, ErrorCode)] {
            var term = try Term { $0.quorumLevel = level }
            let answer = try term.update([("metadata.version", 30), ("kraft.version", 1)])
            #expect(answer == code.rawValue)
        }
    }

    @Test func threeReplicasLieInThreeRacksAndLeadersAreSpread() throws {
        var term = try Term()
        let racks = ["a", "a", "a", "b", "c", "c"]
        for (id, rack) in racks.enumerated() { try term.serve(NodeID(Int32(id)), rack: rack) }
        var firsts: Set<NodeID> = []
        for number in 0..<12 {
            var topic = CreateTopicsRequest.Topic()
            (topic.name, topic.numPartitions, topic.replicationFactor) = ("t\(number)", 12, 3)
            var request = CreateTopicsRequest()
            request.topics = [topic]
            try term.ask(.createTopics(request))
            let partitions = try #require(term.image.topic(named: "t\(number)")).partitions
            firsts.insert(partitions[0].leader)
            for id in 0..<6 { #expect(partitions.count { $0.leader == NodeID(Int32(id)) } == 2) }
            for partition in partitions {
                #expect(Set(partition.replicas.map { racks[Int($0.rawValue)] }).count == 3)
            }
        }
        #expect(firsts.count > 2)
    }
}
