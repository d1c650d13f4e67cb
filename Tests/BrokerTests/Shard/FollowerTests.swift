import Broker
import MillraceBase
import MillraceProtocol
import MillraceRecords
import Testing

/// A shard that follows node 2, which the test is.
struct FollowerTests {
    private func harness() throws -> ShardHarness {
        let harness = try ShardHarness()
        try harness.addBroker(2)
        return harness
    }

    /// The only call that was made since the last.
    private func call(_ harness: ShardHarness) throws -> (ticket: PeerTicket, FetchRequest) {
        try #require(harness.calls.count == 1, "\(harness.calls.map(\.api))")
        let call = harness.calls.removeFirst()
        #expect(call.address.host == "node-2" && call.api == .fetch)
        return try call.frame.withUnsafeBytes { bytes in
            var reader = ByteReader(UnsafeRawBufferPointer(rebasing: bytes[4...]))
            _ = try RequestHeader.read(from: &reader)
            return (call.ticket, try FetchRequest(from: &reader, version: call.version))
        }
    }

    private func answer(
        _ ticket: PeerTicket, _ harness: ShardHarness, session: Int32 = 5,
        countsSyncs: Bool = false,
        _ partitions: [(topic: TopicID, FetchResponse.Response.Partition)] = []
    ) throws {
        var response = FetchResponse()
        response.sessionId = session
        response.countsSyncedOffsets = countsSyncs
        response.responses = partitions.map { id, partition in
            var topic = FetchResponse.Response()
            (topic.topicId, topic.partitions) = (id.uuid, [partition])
            return topic
        }
        var writer = ByteWriter()
        try writer.writeResponse(response, api: .fetch, version: 17, correlationID: 0)
        Array(writer.array().dropFirst(4)).withUnsafeBytes {
            harness.tell(0, .answered(ticket, $0, version: 17))
        }
    }

    private func records(
        _ values: [String], at offset: Int64 = 0, producer: BatchProducer = .none
    ) -> [UInt8] {
        var builder = BatchBuilder(producer: producer, isTransactional: producer.id >= 0)
        for value in values {
            builder.append(
                timestamp: Timestamp(1), key: nil as [UInt8]?, value: Array(value.utf8))
        }
        var batch = builder.finish()
        batch.withUnsafeMutableBytes { $0.storeBytes(of: offset.bigEndian, as: Int64.self) }
        return batch
    }

    private func partition(
        _ values: [String], at offset: Int64 = 0, mark: Int64
    ) -> FetchResponse.Response.Partition {
        var partition = FetchResponse.Response.Partition()
        (partition.highWatermark, partition.logStartOffset) = (mark, 0)
        partition.records = .bytes(values.isEmpty ? [] : records(values, at: offset))
        return partition
    }

    @Test func itAsksOnceForWhatItHasAndServesItOnceItLeads() throws {
        let harness = try harness()
        let id = harness.makeTopic("t", leader: 2, replicas: [1, 2])
        let (first, request) = try call(harness)
        #expect(request.replicaState.replicaId == 1 && request.sessionEpoch == 0)
        #expect(request.topics.first?.partitions.first?.fetchOffset == 0)
        try answer(first, harness, [(id, partition(["a", "b"], mark: 1))])
        let (second, next) = try call(harness)
        #expect(next.sessionId == 5 && next.sessionEpoch == 1)
        #expect(next.topics.first?.partitions.first?.fetchOffset == 2)
        try answer(second, harness)
        let (_, idle) = try call(harness)
        #expect(idle.topics.isEmpty && idle.sessionEpoch == 2, "the session has it as it is")
        try harness.fetch("t")
        #expect(
            try harness.answer(.fetch, version: 12, as: FetchResponse.self).body.responses[0]
                .partitions[0].errorCode == ErrorCode.notLeaderOrFollower.rawValue)
        harness.makeTopic("t", leader: 1, epoch: 1, replicas: [1])
        try harness.fetch("t")
        #expect(try harness.fetched() == ["a", "b"])
    }

    @Test func withTheRackSelectorItServesUpToItsHighWatermarkWhileInSync() throws {
        let selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
        let harness = try ShardHarness(
            settings: ["replica.selector.class=\(selector)", "broker.rack=near"])
        try harness.addBroker(2)
        func errorCode(at offset: Int64) throws -> Int16 {
            try harness.fetch("t", from: offset)
            return try harness.answer(.fetch, version: 12, as: FetchResponse.self).body
                .responses[0].partitions[0].errorCode
        }
        let id = harness.makeTopic("t", leader: 2, replicas: [1, 2])
        let (first, request) = try call(harness)
        #expect(request.rackId == "near")
        try answer(first, harness, [(id, partition(["a"], mark: 0))])
        try harness.fetch("t")
        #expect(try harness.fetched().isEmpty, "the record is not committed yet")
        try harness.fetch("t", waitMs: 10_000)
        try answer(try call(harness).ticket, harness, [(id, partition([], mark: 3))])
        #expect(try harness.fetched() == ["a"])
        #expect(try errorCode(at: 3) == ErrorCode.offsetNotAvailable.rawValue)
        #expect(try errorCode(at: 4) == ErrorCode.offsetOutOfRange.rawValue)
        harness.makeTopic("t", leader: 2, epoch: 1, replicas: [1, 2], isr: [2])
        #expect(try errorCode(at: 0) == ErrorCode.notLeaderOrFollower.rawValue)
    }

    @Test(arguments: ["millrace.reassignment.rate", "follower.replication.throttled.rate"])
    func aThrottledFollowerKeepsItsSessionAndResumesAtTheRate(rate: String) throws {
        let harness = try harness()
        let id = harness.makeTopic(
            "t", ["follower.replication.throttled.replicas": "0:1"], leader: 2, replicas: [1, 2],
            isr: [2], adding: rate.hasPrefix("millrace") ? [1] : [])
        try harness.configureBroker(rate, "10000")
        // The burst is 1000 bytes, so the debt is about 0.9 s.
        let value = String(repeating: "x", count: 10_000)
        try answer(try call(harness).ticket, harness, [(id, partition([value], mark: 5))])
        #expect(try call(harness).1.topics.isEmpty)
        harness.pass(.milliseconds(850))
        #expect(harness.calls.isEmpty)
        harness.pass(.milliseconds(100))
        #expect(try call(harness).1.topics.first?.partitions.first?.fetchOffset == 1)
    }

    @Test func reportsItsEndOffsetToAnyOtherLeaderOnlyAfterTheSync() throws {
        let harness = try harness()
        harness.holdsSyncs = true
        let id = harness.makeTopic("t", leader: 2, replicas: [1, 2])
        try answer(try call(harness).ticket, harness, [(id, partition(["a", "b"], mark: 0))])
        #expect(harness.calls.isEmpty)
        harness.finishSyncs()
        #expect(try call(harness).1.topics.first?.partitions.first?.fetchOffset == 2)
    }

    @Test func keepsFetchingFromALeaderThatCountsSyncedOffsets() throws {
        let harness = try harness()
        harness.holdsSyncs = true
        let id = harness.makeTopic("t", leader: 2, replicas: [1, 2])
        try answer(
            try call(harness).ticket, harness, countsSyncs: true,
            [(id, partition(["a", "b"], mark: 0))])
        let ahead = try #require(try call(harness).1.topics.first?.partitions.first)
        #expect(ahead.fetchOffset == 2 && ahead.syncedOffset == 0)

        harness.finishSyncs()
        let report = try call(harness).1
        #expect(report.topics.isEmpty && report.syncs.map(\.offset) == [2])
    }

    @Test func reportsItsStartOffsetOnlyAfterTheCheckpoint() throws {
        let harness = try harness()
        let id = harness.makeTopic("t", ["flush.messages": "1000"], leader: 2, replicas: [1, 2])
        harness.holdsSyncs = true
        try answer(try call(harness).ticket, harness, [(id, partition(["a", "b"], mark: 0))])
        var deleted = partition(["c"], at: 2, mark: 2)
        deleted.logStartOffset = 2
        try answer(try call(harness).ticket, harness, [(id, deleted)])
        #expect(try call(harness).1.topics.first?.partitions.first?.logStartOffset == 0)
        harness.finishSyncs()
        #expect(try call(harness).1.topics.first?.partitions.first?.logStartOffset == 2)
    }

    /// A transaction's first batch was refused here, and came to the next leader.
    @Test func whatAnotherLeaderGotIsNotMissedLater() throws {
        let harness = try harness()
        harness.makeTopic("__transaction_state", leader: 2, replicas: [2])
        let id = harness.makeTopic("t")
        let producer = BatchProducer(id: 7, epoch: 0, baseSequence: 0)
        try harness.sendProduce("t", ["a"], producer: producer, transaction: "x")
        harness.tell(0, .lost(harness.calls.removeFirst().ticket))
        harness.makeTopic("t", leader: 2, epoch: 1, replicas: [1, 2])
        let (ticket, _) = try call(harness)
        var fetched = partition([], mark: 2)
        fetched.records = .bytes(records(["a", "b"], producer: producer))
        try answer(ticket, harness, [(id, fetched)])
        harness.makeTopic("t", leader: 1, epoch: 2, replicas: [1])
        let next = BatchProducer(id: 7, epoch: 0, baseSequence: 2)
        try harness.sendProduce("t", ["c"], producer: next, transaction: "x")
        let told = try harness.answer(.produce, version: 9, as: ProduceResponse.self).body
            .responses.first?.partitionResponses.first
        #expect(told?.errorCode == 0 && told?.baseOffset == 2)
    }

    @Test func followerDescribesItsProducers() throws {
        let harness = try harness()
        harness.makeTopic("elsewhere", leader: 2, replicas: [2])
        let id = harness.makeTopic("t", leader: 2, replicas: [1, 2])
        var fetched = partition([], mark: 2)
        let producer = BatchProducer(id: 7, epoch: 0, baseSequence: 0)
        fetched.records = .bytes(records(["a", "b"], producer: producer))
        try answer(try call(harness).ticket, harness, [(id, fetched)])
        var request = DescribeProducersRequest()
        request.topics = ["t", "elsewhere", "missing"].map {
            var topic = DescribeProducersRequest.Topic()
            (topic.name, topic.partitionIndexes) = ($0, [0])
            return topic
        }
        try harness.send(request, .describeProducers, version: 0)
        let described = try harness.answer(
            .describeProducers, version: 0, as: DescribeProducersResponse.self
        ).body.topics.flatMap(\.partitions)
        let codes = described.map { ErrorCode(rawValue: $0.errorCode) }
        #expect(codes == [.none, .notLeaderOrFollower, .unknownTopicOrPartition])
        let state = try #require(described.first?.activeProducers.first)
        #expect(state.producerId == 7 && state.lastSequence == 1)
        #expect(state.currentTxnStartOffset == 0)
    }

    @Test func whoIsGoneIsNotWaitedFor() throws {
        let harness = try harness()
        harness.makeTopic("t", leader: 2, replicas: [1, 2])
        #expect(harness.disconnected.isEmpty)
        try harness.addBroker(2, epoch: 21)
        harness.makeTopic("t", leader: 2, epoch: 1, replicas: [1, 2])
        harness.makeTopic("t", leader: 2, epoch: 2, replicas: [1, 2])
        #expect(harness.disconnected == ["node-2"], "once for each life that ended")
        for epoch in [21, 21, 22] as [Int64] {
            try harness.addBroker(2, epoch: epoch, isFenced: true)
            harness.makeTopic("other")
        }
        #expect(harness.disconnected.count == 3, "what is fenced may have been asked since")
    }

    @Test func aTopicThatIsDeletedWhileItIsWrittenHoldsUpNoOther() throws {
        let harness = try harness()
        let kept = harness.makeTopic("kept", leader: 2, replicas: [1, 2])
        let (first, _) = try call(harness)
        try answer(first, harness)
        let (waiting, _) = try call(harness)
        let gone = harness.makeTopic("gone", leader: 2, replicas: [1, 2])
        let (third, more) = try call(harness)
        #expect(more.topics.map(\.topicId) == [gone.uuid] && more.sessionEpoch == 2)
        try answer(waiting, harness, [(gone, partition(["no"], mark: 0))])
        #expect(harness.calls.isEmpty, "an answer to what was asked before speaks of another log")
        harness.holdsWrites = true
        try answer(third, harness, [(gone, partition(["x"], mark: 0))])
        harness.deleteTopic(gone)
        #expect(harness.calls.isEmpty, "what was given is written first")
        harness.finishWrites()
        let (fourth, request) = try call(harness)
        #expect(request.forgottenTopicsData.map(\.topicId) == [gone.uuid])
        try answer(fourth, harness, [(kept, partition(["y"], mark: 1))])
        _ = try call(harness)
    }

    @Test func aLeaderThatFollowsAsksOnceItsOwnRecordsAreWritten() throws {
        let harness = try harness()
        harness.makeTopic("t", replicas: [1])
        harness.holdsWrites = true
        try harness.sendProduce("t", ["x"], acks: 1)
        harness.makeTopic("t", leader: 2, epoch: 1, replicas: [1, 2])
        #expect(harness.calls.isEmpty)
        harness.finishWrites()
        let (_, request) = try call(harness)
        #expect(request.topics.first?.partitions.first?.fetchOffset == 1)
    }

    @Test func aLeaderThatIsGoneIsAskedAgainForEverything() throws {
        let harness = try harness()
        harness.makeTopic("t", leader: 2, replicas: [1, 2])
        let (first, _) = try call(harness)
        try answer(first, harness)
        let (second, _) = try call(harness)
        harness.tell(0, .lost(second))
        #expect(harness.calls.isEmpty)
        harness.pass(.milliseconds(50))
        let (_, request) = try call(harness)
        #expect(request.sessionId == 0 && request.sessionEpoch == 0 && request.topics.count == 1)
    }

    /// A client that is told of the dead leader again may ask next after a second.
    @Test func whoAsksWhoLeadsIsToldOnceTheControllerHasDecided() throws {
        let harness = try harness()
        try harness.addBroker(1)
        harness.makeTopic("t", leader: 2, replicas: [1, 2])
        var request = MetadataRequest()
        request.topics = nil
        func leader() throws -> Int32? {
            guard !harness.answers.isEmpty else { return nil }
            let answer = try harness.answer(.metadata, version: 9, as: MetadataResponse.self)
            harness.answers = []
            return try #require(answer.body.topics.first?.partitions.first).leaderId
        }
        try harness.send(request, .metadata, version: 9)
        #expect(try leader() == 2)
        harness.tell(0, .lost(try call(harness).ticket))
        try harness.send(request, .metadata, version: 9)
        #expect(try leader() == nil, "it is not certain yet")
        harness.makeTopic("t", leader: 1, epoch: 1, replicas: [1, 2])
        #expect(try leader() == 1)

        harness.makeTopic("t", leader: 2, epoch: 2, replicas: [1, 2])
        harness.tell(0, .lost(try call(harness).ticket))
        try harness.send(request, .metadata, version: 9)
        harness.pass(.milliseconds(400))
        #expect(try leader() == nil)
        harness.pass(.milliseconds(100))
        #expect(try leader() == 2, "only this node does not hear it")
    }
}
