import MillraceBase
import MillraceClientCore
import MillraceProtocol
import MillraceStreamCore
import MillraceStreams

/// What a lane sees of a cluster: one broker, whose topic `in` has two partitions, and all others
/// one. It keeps a transaction's records back until they are committed, and writes no markers.
final class FakeCluster {
    struct Log {
        var start: Int64 = 0
        /// Up to here all is decided.
        var end: Int64 = 0
        /// Records behind it whose transaction is open.
        var undecided: Int64 = 0
        var batches: [(next: Int64, bytes: [UInt8])] = []
        /// The first offset of each leader epoch; empty if batches carry no epoch.
        var epochStarts: [Int64] = []

        /// Drops the records from `offset` on and begins a new leader epoch there.
        mutating func truncate(to offset: Int64) {
            batches.removeAll { $0.next > offset }
            end = offset
            epochStarts = epochStarts.map { min($0, offset) } + [offset]
        }
    }

    var now = Instant.zero
    var isReachable = true
    var transactionVersion: Int16 = 2
    var logs: [NamedPartition: Log] = [:]
    /// Of topics that have one.
    var topicIDs: [String: Uuid] = [:]
    /// Of topics that take long to write to.
    var pauses: [String: Duration] = [:]
    /// How many partitions each input topic has; other topics have one.
    var partitionCounts: [String: Int32] = ["in": 2]
    /// How many lanes the job has.
    var lanes: Int32 = 1
    /// Topics that take no record of a transaction, and why.
    var refusals: [String: ErrorCode] = [:]
    /// The largest batch that a topic accepts in a transaction.
    var batchLimits: [String: Int] = [:]
    /// The number of metadata requests that allowed topic auto-creation.
    private(set) var autoCreatingRequests = 0
    /// By transactional id. A producer with an older epoch is fenced.
    private var epochs: [String: Int16] = [:]
    private var open: [(id: String, partition: NamedPartition, batch: [UInt8])] = []
    /// The most bytes that a fetch returns of one partition, beyond its first batch.
    var fetchLimits: [NamedPartition: Int] = [:]
    /// Logs as a leader has them that was replaced and does not know it. It still answers.
    var outdated: [NamedPartition: Log] = [:]
    /// Whether a waiting fetch returns as soon as records arrive.
    var wakesFetches = false
    /// The requests that lanes have sent.
    var requestCounts: [ApiKey: Int] = [:]
    /// The committed offsets of the job's group, and those of open transactions.
    private(set) var groupOffsets: [NamedPartition: Int64] = [:]
    private var openOffsets: [String: [NamedPartition: Int64]] = [:]
    /// Whether what comes behind some record waits for the lane.
    var hasOpenTransaction: Bool { !open.isEmpty }

    func partitions(of topic: String) -> [NamedPartition] {
        let count: Int32 = partitionCounts[topic] ?? (topic.hasPrefix("job.s") ? lanes : 1)
        return (0..<count).map { NamedPartition(topic, $0) }
    }

    /// Writes to the topic `in`.
    func write(_ value: String, count: Int = 1, to partition: Int32 = 0, minute: Int64 = 0) {
        let record = ProducerRecord(
            topic: "in", partition: partition, value: Array(value.utf8),
            timestamp: Timestamp(minute * 60_000))
        write(Array(repeating: record, count: count))
    }

    /// Writes as any producer does.
    func write(_ records: [ProducerRecord]) {
        var settings = ProducerSettings()
        (settings.isIdempotent, settings.linger) = (false, .zero)
        var producer = ProducerCore(settings, seed: 1)
        var effects: [ProducerCore.Effect] = []
        producer.step(
            .appended(
                records, tickets: Array(repeating: 0, count: records.count), timestamp: .none),
            at: now, into: &effects)
        while let effect = effects.popLast() {
            guard case .send(let token, _, let request) = effect else { continue }
            producer.step(.answered(token, answer(request)), at: now, into: &effects)
        }
    }

    /// The values in a topic's only partition.
    func values(of topic: String) throws -> [String] {
        try records(of: topic).map { String(decoding: $0.value ?? [], as: UTF8.self) }
    }

    /// The records in a topic's only partition.
    func records(of topic: String) throws -> [(key: [UInt8], value: [UInt8]?)] {
        var records: [(key: [UInt8], value: [UInt8]?)] = []
        for (_, bytes) in logs[NamedPartition(topic, 0)]?.batches ?? [] {
            try bytes.withUnsafeBytes { bytes in
                var reader = ByteReader(bytes)
                try reader.skip(57)
                for _ in 0..<(try reader.readInt32()) {
                    // Length, attributes, time, offset; then the key.
                    _ = (try reader.readVarint(), try reader.readInt8())
                    _ = (try reader.readVarlong(), try reader.readVarint())
                    let key = try reader.readBytes(max(Int(try reader.readVarint()), 0))
                    let length = Int(try reader.readVarint())
                    let value = try reader.readBytes(max(length, 0))
                    records.append((key, length < 0 ? nil : value))
                    // There are no headers.
                    _ = try reader.readVarint()
                }
            }
        }
        return records
    }

    // MARK: requests

    /// How long an answer takes: a fetch that finds nothing is held back.
    func delay(of request: ClientRequest) -> Duration {
        if case .produce(let request, _) = request {
            return request.topicData.compactMap { pauses[$0.name] }.max() ?? .milliseconds(1)
        }
        guard case .fetch(let fetch) = request else { return .milliseconds(1) }
        let isEmpty = fetched(fetch).responses.flatMap(\.partitions)
            .allSatisfy { $0.records == nil && $0.errorCode == 0 }
        return .milliseconds(isEmpty ? 1 + fetch.maxWaitMs : 1)
    }

    func answer(_ request: ClientRequest) -> ClientResponse {
        switch request {
        case .findCoordinator:
            var answer = FindCoordinatorResponse()
            answer.coordinators = [FindCoordinatorResponse.Coordinator()]
            return .findCoordinator(answer)
        case .apiVersions:
            var feature = ApiVersionsResponse.FinalizedFeature()
            (feature.name, feature.maxVersionLevel) = ("transaction.version", transactionVersion)
            var answer = ApiVersionsResponse()
            answer.finalizedFeatures = [feature]
            return .apiVersions(answer)
        case .initProducerID(let request):
            let id = request.transactionalId ?? ""
            let epoch = epochs[id, default: 0] + 1
            (epochs[id], openOffsets[id]) = (epoch, nil)
            open.removeAll { $0.id == id }
            var answer = InitProducerIdResponse()
            (answer.producerId, answer.producerEpoch) = (1, epoch)
            return .initProducerID(answer)
        case .metadata(let request):
            if request.allowAutoTopicCreation { autoCreatingRequests += 1 }
            return .metadata(described(request))
        case .listOffsets(let request): return .listOffsets(found(request))
        case .fetch(let request): return .fetch(fetched(request))
        case .addPartitions(let request): return .addPartitions(added(request))
        case .addOffsets: return .addOffsets(AddOffsetsToTxnResponse())
        case .produce(let request, _): return .produce(produced(request))
        case .transactionOffsets(let request, _):
            for topic in request.topics {
                for part in topic.partitions {
                    let name = NamedPartition(topic.name, part.partitionIndex)
                    openOffsets[request.transactionalId, default: [:]][name] = part.committedOffset
                }
            }
            return .transactionOffsets(TxnOffsetCommitResponse())
        case .endTransaction(let request, let level):
            return .endTransaction(ended(request, level))
        default: preconditionFailure("no lane asks for \(request.api.name)")
        }
    }

    private func described(_ request: MetadataRequest) -> MetadataResponse {
        var answer = MetadataResponse()
        answer.topics = (request.topics ?? []).map { asked in
            var topic = MetadataResponse.Topic()
            topic.name = asked.name
            topic.topicId = topicIDs[asked.name ?? ""] ?? .zero
            topic.partitions = partitions(of: asked.name ?? "").map {
                var partition = MetadataResponse.Topic.Partition()
                partition.partitionIndex = $0.index
                return partition
            }
            return topic
        }
        return answer
    }

    private func read(_ partition: NamedPartition) -> Log {
        outdated[partition] ?? logs[partition] ?? Log()
    }

    private func found(_ request: ListOffsetsRequest) -> ListOffsetsResponse {
        var answer = ListOffsetsResponse()
        answer.topics = request.topics.map { asked in
            var topic = ListOffsetsResponse.Topic()
            topic.name = asked.name
            topic.partitions = asked.partitions.map {
                let log = read(NamedPartition(asked.name, $0.partitionIndex))
                var partition = ListOffsetsResponse.Topic.Partition()
                partition.partitionIndex = $0.partitionIndex
                partition.offset =
                    $0.timestamp == StartPosition.earliest.timestamp ? log.start : log.end
                return partition
            }
            return topic
        }
        return answer
    }

    private func fetched(_ request: FetchRequest) -> FetchResponse {
        var answer = FetchResponse()
        answer.responses = request.topics.map { asked in
            var topic = FetchResponse.Response()
            topic.topic = asked.topic
            topic.partitions = asked.partitions.map { wanted in
                let log = read(NamedPartition(asked.topic, wanted.partition))
                var partition = FetchResponse.Response.Partition()
                partition.partitionIndex = wanted.partition
                partition.lastStableOffset = log.end
                partition.highWatermark = log.end + log.undecided
                guard [.zero, topicIDs[asked.topic]].contains(asked.topicId) else {
                    partition.errorCode = ErrorCode.unknownTopicId.rawValue
                    return partition
                }
                let following = Int(wanted.lastFetchedEpoch) + 1
                if following > 0, following < log.epochStarts.count,
                    log.epochStarts[following] < wanted.fetchOffset
                {
                    partition.divergingEpoch.epoch = wanted.lastFetchedEpoch
                    partition.divergingEpoch.endOffset = log.epochStarts[following]
                    return partition
                }
                guard (log.start...log.end).contains(wanted.fetchOffset) else {
                    partition.errorCode = ErrorCode.offsetOutOfRange.rawValue
                    return partition
                }
                let limit = fetchLimits[NamedPartition(asked.topic, wanted.partition)] ?? .max
                var bytes: [UInt8] = []
                for batch in log.batches where batch.next > wanted.fetchOffset {
                    guard bytes.isEmpty || bytes.count < limit else { break }
                    bytes += batch.bytes
                }
                if !bytes.isEmpty { partition.records = .bytes(bytes) }
                return partition
            }
            return topic
        }
        return answer
    }

    private func added(_ request: AddPartitionsToTxnRequest) -> AddPartitionsToTxnResponse {
        var answer = AddPartitionsToTxnResponse()
        answer.resultsByTopicV3AndBelow = request.v3AndBelowTopics.map { asked in
            var topic = AddPartitionsToTxnResponse.ResultsByTopicV3AndBelow()
            topic.name = asked.name
            topic.resultsByPartition = asked.partitions.map {
                var partition =
                    AddPartitionsToTxnResponse.ResultsByTopicV3AndBelow.ResultsByPartition()
                partition.partitionIndex = $0
                return partition
            }
            return topic
        }
        return answer
    }

    private func produced(_ request: ProduceRequest) -> ProduceResponse {
        var answer = ProduceResponse()
        answer.responses = request.topicData.map { data in
            var topic = ProduceResponse.Response()
            topic.name = data.name
            topic.partitionResponses = data.partitionData.map {
                var partition = ProduceResponse.Response.PartitionResponse()
                partition.index = $0.index
                guard case .bytes(let batch)? = $0.records else { return partition }
                let name = NamedPartition(data.name, $0.index)
                let id = request.transactionalId ?? ""
                if request.transactionalId == nil {
                    append(batch, to: name)
                } else if Self.number(batch[51..<53]) != epochs[id, default: 0] {
                    partition.errorCode = ErrorCode.invalidProducerEpoch.rawValue
                } else if batch.count > batchLimits[data.name] ?? .max {
                    partition.errorCode = ErrorCode.messageTooLarge.rawValue
                } else if let refusal = refusals[data.name] {
                    partition.errorCode = refusal.rawValue
                } else {
                    partition.baseOffset =
                        (logs[name]?.end ?? 0)
                        + open.filter { $0.partition == name }.reduce(0) {
                            $0 + Self.number($1.batch[57..<61])
                        }
                    open.append((id, name, batch))
                }
                return partition
            }
            return topic
        }
        return answer
    }

    private func ended(_ request: EndTxnRequest, _ level: Int16) -> EndTxnResponse {
        var answer = EndTxnResponse()
        let id = request.transactionalId
        guard let epoch = epochs[id], request.producerEpoch == epoch else {
            answer.errorCode = ErrorCode.invalidProducerEpoch.rawValue
            return answer
        }
        for (owner, partition, batch) in open where owner == id && request.committed {
            append(batch, to: partition)
        }
        open.removeAll { $0.id == id }
        let offsets = openOffsets.removeValue(forKey: id) ?? [:]
        if request.committed { groupOffsets.merge(offsets) { $1 } }
        if level >= 2 {
            epochs[id] = epoch + 1
            (answer.producerId, answer.producerEpoch) = (1, epoch + 1)
        }
        return answer
    }

    /// Gives a batch its place in the log.
    private func append(_ batch: [UInt8], to partition: NamedPartition) {
        var log = logs[partition] ?? Log()
        let offset = withUnsafeBytes(of: log.end.bigEndian) { Array($0) }
        log.end += Self.number(batch[57..<61])
        var bytes = offset + Array(batch[8...])
        let epoch = Int32(log.epochStarts.count - 1)
        bytes.replaceSubrange(12..<16, with: withUnsafeBytes(of: epoch.bigEndian) { Array($0) })
        log.batches.append((log.end, bytes))
        logs[partition] = log
    }

    /// A field of a batch's header.
    private static func number(_ bytes: ArraySlice<UInt8>) -> Int64 {
        bytes.reduce(0) { $0 << 8 | Int64($1) }
    }
}

/// A process that runs one lane. It stands still while it is not told to `pass` time,
/// whatever others do meanwhile.
final class LaneRun {
    let cluster: FakeCluster
    let lane: Lane
    /// What it has told, but for its commits.
    private(set) var told: [String] = []
    /// When it has stopped.
    private(set) var stops: [Instant] = []
    /// How long the job's functions have worked since this was last asked.
    var takeWorked: () -> Duration = { .zero }
    /// Requests on their way.
    private var asked: [(due: Instant, call: LaneCall, request: ClientRequest)] = []

    init(
        _ cluster: FakeCluster, _ plan: Plan, topicIDs: [String: String] = [:], seed: UInt64 = 1,
        lane number: Int32 = 0, settings: LaneSettings = LaneSettings(),
        openCopy: (() throws -> any StateCopy)? = nil
    ) {
        self.cluster = cluster
        lane = Lane(
            LaneScope(
                plan, lane: number, lanes: cluster.lanes,
                partitions: plan.inputTopics.flatMap(cluster.partitions)
                    .filter { $0.index % cluster.lanes == number }, topicIDs: topicIDs),
            settings: settings, seed: seed, openCopy: openCopy)
        step(.granted)
    }

    func step(_ event: Lane.Event) {
        var effects: [Lane.Effect] = []
        let time = Timestamp(cluster.now.milliseconds(since: .zero))
        lane.step(event, at: cluster.now, time, into: &effects)
        cluster.now = cluster.now + takeWorked()
        for effect in effects {
            switch effect {
            case .send(let call, _, let request):
                cluster.requestCounts[request.api, default: 0] += 1
                asked.append((cluster.now + cluster.delay(of: request), call, request))
            case .located, .committed: break
            case .interrupted: told.append("interrupted")
            case .lost(let partition, let count): told.append("lost \(count) of \(partition)")
            case .renewed(let partition): told.append("renewed \(partition)")
            case .truncated(let truncation): told.append("\(truncation)")
            case .released: told.append("released")
            case .stopped(let failure):
                told.append("stopped: \(failure)")
                stops.append(cluster.now)
            }
        }
    }

    func pass(_ time: Duration) {
        let end = cluster.now + time
        while passNext(until: end) {}
        cluster.now = max(cluster.now, end)
    }

    /// Goes on until such a request is on its way, for a minute at most.
    func pass(untilAsked api: ApiKey) {
        let end = cluster.now + .seconds(60)
        while !asked.contains(where: { $0.request.api == api }), passNext(until: end) {}
    }

    /// When the lane's next event is due.
    var nextEvent: Instant { asked.reduce(lane.deadline) { min($0, $1.due) } }

    /// - Returns: false if nothing happens until then.
    func passNext(until end: Instant) -> Bool {
        for index in asked.indices
        where cluster.wakesFetches && asked[index].request.api == .fetch {
            let delay = cluster.delay(of: asked[index].request)
            asked[index].due = min(asked[index].due, cluster.now + delay)
        }
        let tick = max(lane.deadline, cluster.now + .milliseconds(1))
        let first = asked.indices.min { asked[$0].due < asked[$1].due }
        guard let first, asked[first].due <= tick else {
            guard tick <= end else { return false }
            cluster.now = tick
            step(.tick)
            return true
        }
        guard asked[first].due <= end else { return false }
        let (due, call, request) = asked.remove(at: first)
        cluster.now = max(cluster.now, due)
        step(
            cluster.isReachable
                ? .answered(call, cluster.answer(request)) : .failed(call, .unreachable("gone")))
        return true
    }
}
