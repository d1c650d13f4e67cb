internal import MillraceClient
internal import MillraceRecords

/// Writes one record to each broker and reads it back. This also shows whether each advertised
/// address leads to its broker, and how far the broker's clock is from this host's.
struct RoundTrip {
    private static let skewWarningMs: Int64 = 2000
    private static let skewFailureMs: Int64 = 60_000

    let admin: Admin
    let log: DoctorLog
    let topic: String
    let isScratch: Bool
    let brokers: [AdvertisedBroker]

    /// A throttled connection is muted, so the records do not use the one that the cleanup needs.
    private var records: Admin { admin.limited(to: log.budget.remaining) }

    /// One partition for each broker that leads any, by broker id.
    private typealias Leaders = [Int32: NamedPartition]

    func run() async throws(DoctorFailure) {
        let leaders = try await confirmedLeaders()
        var skews: [(broker: Int32, milliseconds: Int64)] = []
        var tested: [String] = []
        var hasReadAll = true
        for broker in brokers {
            guard let partition = leaders[broker.id] else {
                log.add(
                    .produce, .skipped, "broker \(broker.id) leads no partition of \(topic)",
                    fix: isScratch ? nil : "name a topic with a leader on every broker")
                continue
            }
            let value = Array("millrace doctor test record \(UInt64.random(in: 0 ... .max))".utf8)
            let (offset, skew) = try await produce(value, to: partition, on: broker.id)
            if let throttle = await admin.throttle(), hasReadAll {
                log.add(.produce, .warning, "\(throttle)", fix: QuotaCheck.fix)
                hasReadAll = false
            }
            if hasReadAll {
                hasReadAll = try await consume(value, at: offset, of: partition, on: broker.id)
            }
            if let skew { skews.append((broker.id, skew)) }
            tested.append("\(broker.id)")
        }
        let names = "broker\(tested.count == 1 ? "" : "s") \(tested.joined(separator: ", "))"
        log.add(.produce, .ok, "wrote to \(topic) on \(names) with acks=all")
        if hasReadAll {
            log.add(.consume, .ok, "read each record back")
        } else {
            log.add(.consume, .skipped, "not all records were read back because of the throttling")
        }
        try checkClocks(skews)
    }

    // MARK: leaders

    private func leaders() async throws(DoctorFailure) -> Leaders {
        let found = try await log.request(.topic, "read the metadata of \(topic)") {
            [admin, topic] () async throws(ClientError) in try await admin.describeTopics([topic])
        }
        switch ErrorCode(rawValue: found.first?.errorCode ?? 0) {
        case .none, .leaderNotAvailable: break
        case .unknownTopicOrPartition where isScratch: break
        case .unknownTopicOrPartition, .invalidTopicException:
            throw DoctorFailure(
                .topic, "the topic \(topic) does not exist",
                fix: "name an existing topic, or omit --topic to use a scratch topic", .notFound)
        case let code: throw failure(.topic, "describe \(topic)", .refused(code, ""))
        }
        guard found.first?.isInternal != true else {
            throw DoctorFailure(
                .topic, "\(topic) is an internal topic", fix: "name another topic", .invalid)
        }
        var leaders: Leaders = [:]
        for partition in (found.first?.partitions ?? []).reversed()
        where brokers.contains(where: { $0.id == partition.leaderId }) {
            leaders[partition.leaderId] = NamedPartition(topic, partition.partitionIndex)
        }
        return leaders
    }

    /// Waits until each leader serves its partition at its advertised address.
    ///
    /// No API returns a broker's id to an unprivileged client. But only a leader serves
    /// ListOffsets, so the partitions that an address serves identify the broker behind it.
    private func confirmedLeaders() async throws(DoctorFailure) -> Leaders {
        var previous: (leaders: Leaders, broker: Int32, actual: Int32)?
        var problem = "no partition of \(topic) has a leader"
        let budget = log.budget.limited(to: log.budget.remaining / 2)
        retry: repeat {
            let leaders = try await leaders()
            guard !leaders.isEmpty else { continue }
            for broker in brokers where leaders[broker.id] != nil {
                let served = try await leadersServed(by: broker, among: leaders)
                guard !served.contains(broker.id) else { continue }
                problem = "broker \(broker.id) does not serve its partition of \(topic)"
                guard let actual = served.first else { continue retry }
                // A leader election can look the same once.
                if let previous, previous == (leaders, broker.id, actual) {
                    throw broker.failure("which leads to broker \(actual)")
                }
                previous = (leaders, broker.id, actual)
                continue retry
            }
            log.add(
                .advertised, .ok, "each leader of \(topic) is the broker that its address names")
            return leaders
        } while await budget.pause()
        throw DoctorFailure(
            .topic, problem,
            fix: "run millrace cluster health, and check advertised.listeners of the brokers")
    }

    /// Returns the ids of the leaders whose partitions the broker's address serves.
    private func leadersServed(
        by broker: AdvertisedBroker, among leaders: Leaders
    ) async throws(DoctorFailure) -> [Int32] {
        let request = ListOffsetsRequest(leaders.values.map { ($0, StartPosition.latest) })
        let response: ListOffsetsResponse = try await log.request(
            .topic, "list offsets on broker \(broker.id)"
        ) { [admin] () async throws(ClientError) in
            try await admin.ask(request, .listOffsets, of: .node(NodeID(broker.id)))
        }
        let served = response.topics.flatMap(\.partitions).filter { $0.errorCode == 0 }
            .map(\.partitionIndex)
        return leaders.filter { served.contains($0.value.index) }.keys.sorted()
    }

    // MARK: records

    /// Returns the record's offset, and by how much the broker's clock is at least ahead if the
    /// topic uses `LogAppendTime`.
    private func produce(
        _ value: [UInt8], to partition: NamedPartition, on broker: Int32
    ) async throws(DoctorFailure) -> (offset: Int64, skew: Int64?) {
        let sent = SystemClock.milliseconds()
        var batch = BatchBuilder()
        // A compacted topic requires a key.
        batch.append(timestamp: Timestamp(sent), key: Array("millrace-doctor".utf8), value: value)
        var data = ProduceRequest.TopicData.PartitionData()
        data.index = partition.index
        data.records = .bytes(batch.finish())
        var entry = ProduceRequest.TopicData()
        entry.name = topic
        entry.partitionData = [data]
        var request = ProduceRequest()
        request.acks = -1
        request.topicData = [entry]
        request.timeoutMs = log.budget.brokerTimeoutMs
        let what = "write to \(partition) on broker \(broker)"
        let response: ProduceResponse = try await log.request(.produce, what) {
            [records, request] () async throws(ClientError) in
            try await records.ask(request, .produce, of: .node(NodeID(broker)))
        }
        let received = SystemClock.milliseconds()
        guard let result = response.responses.first?.partitionResponses.first else {
            throw failure(.produce, what, .malformed("the response has no partition"))
        }
        let code = ErrorCode(rawValue: result.errorCode)
        guard code == .none else {
            throw failure(.produce, what, .refused(code, result.errorMessage ?? ""))
        }
        // With synchronized clocks, the append time lies between `sent` and `received`.
        let time = result.logAppendTimeMs
        return (result.baseOffset, time < 0 ? nil : time - min(max(time, sent), received))
    }

    /// - Returns: false if the broker throttled the read.
    private func consume(
        _ value: [UInt8], at offset: Int64, of partition: NamedPartition, on broker: Int32
    ) async throws(DoctorFailure) -> Bool {
        var led = MetadataResponse.Topic.Partition()
        led.partitionIndex = partition.index
        led.leaderId = broker
        var metadata = MetadataResponse.Topic()
        metadata.name = topic
        metadata.partitions = [led]
        let reader = PartitionReader(records, topics: [metadata], timeout: log.budget.remaining)
        let what = "read \(partition) from broker \(broker)"
        let result = await log.budget.attempt { () async throws(ClientError) in
            let extent = PartitionReader.Extent(offset: offset, bytes: 1024)
            return try await reader.fetch([partition: extent], isolation: .readUncommitted)[
                partition]?.get()
        }
        if case .success = result, let throttle = await admin.throttle() {
            log.add(.consume, .warning, "\(throttle)", fix: QuotaCheck.fix)
            return false
        }
        switch result {
        case .failure(let error): throw failure(.consume, what, error)
        case .success(.records(let records)?) where Self.firstValue(in: records.bytes) == value:
            return true
        case .success:
            throw failure(.consume, what, .malformed("offset \(offset) lacks the test record"))
        }
    }

    /// The broker may have compressed the batch.
    private static func firstValue(in bytes: [UInt8]) -> [UInt8]? {
        bytes.withUnsafeBytes { buffer in
            guard let header = try? RecordBatchHeader(reading: buffer),
                header.byteCount <= buffer.count, (try? header.checkCRC(buffer)) != nil
            else { return nil }
            return try? RecordPayload.withRecords(
                of: header, in: buffer, contexts: CodecContexts(), limit: 1 << 20
            ) { payload throws(RecordsError) in
                var records = RecordIterator(payload: payload, count: header.recordCount)
                return try records.next()?.value.map { Array($0) }
            }
        }
    }

    private func failure(_ check: DoctorCheck, _ what: String, _ error: ClientError)
        -> DoctorFailure
    {
        var failure = DoctorFailure(check, what, error)
        switch error {
        case .refused(.topicAuthorizationFailed, _):
            failure.fix = "grant Read and Write on the topic \(topic) (millrace acl create)"
        case .refused(.invalidTimestamp, _):
            failure.check = .clock
            failure.fix = Self.clockFix
        case .refused(.notEnoughReplicas, _), .refused(.notEnoughReplicasAfterAppend, _):
            failure.fix = "start the missing brokers, or lower min.insync.replicas"
        case .refused(.kafkaStorageError, _):
            failure.fix = "free or repair the broker's disk; run millrace cluster health"
        case .refused(.requestTimedOut, _):
            failure.fix =
                "check that the brokers reach each other at the advertised addresses of the "
                + "inter-broker listener; run millrace cluster health"
        case .refused(.notLeaderOrFollower, _):
            failure.fix = "the leader changed during the check: run millrace doctor again"
        default: break
        }
        return failure
    }

    // MARK: clocks

    private static let clockFix = "synchronize the clocks of this host and the brokers with NTP"

    private func checkClocks(_ skews: [(broker: Int32, milliseconds: Int64)]) throws(DoctorFailure)
    {
        guard let (broker, skew) = skews.max(by: { abs($0.milliseconds) < abs($1.milliseconds) })
        else {
            return log.add(
                .clock, .skipped, "\(topic) does not record the broker's time",
                fix: "omit --topic, or name a topic with message.timestamp.type=LogAppendTime")
        }
        guard abs(skew) > Self.skewWarningMs else {
            return log.add(.clock, .ok, "the brokers' clocks are within 2 s of this host's")
        }
        let problem =
            "the clock of broker \(broker) is \((abs(skew) + 500) / 1000) s "
            + "\(skew > 0 ? "ahead of" : "behind") this host's"
        guard abs(skew) <= Self.skewFailureMs else {
            throw DoctorFailure(.clock, problem, fix: Self.clockFix)
        }
        log.add(.clock, .warning, problem, fix: Self.clockFix)
    }
}
