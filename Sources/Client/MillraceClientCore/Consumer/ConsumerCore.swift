package import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

/// Decides what a consumer fetches and from where: positions, one fetch at a time to each leader,
/// start offsets, what to do when an offset is gone. One per consumer; owned by its loop.
///
/// A position moves when a batch has come; `taken` says when the user has it, which makes room.
package struct ConsumerCore {
    package enum Event {
        /// These partitions and no others from now on; one that stays keeps its position. A topic
        /// that is given an id is read as long as it has that: one of the same name that was made
        /// later stops its partitions as unknown ones. Brokers before Kafka 3.1 fetch by name
        /// alone, and may be noticed to have another topic only after records of it have come.
        ///
        /// `epochs` has the leader epoch of the record before a start offset, where it is known.
        case assigned(
            [NamedPartition: StartPosition], topicIDs: [String: Uuid] = [:],
            epochs: [NamedPartition: LeaderEpoch] = [:])
        case sought(NamedPartition, StartPosition, epoch: LeaderEpoch = .none)
        /// What was fetched of it cannot be read: it is stopped.
        case spoiled(NamedPartition)
        /// No new fetches are sent for these partitions; all others are resumed.
        case paused(Set<NamedPartition>)
        /// So many fetched bytes have left the buffer.
        case taken(bytes: Int)
        case answered(RequestToken, ClientResponse)
        case failed(RequestToken, ClientError)
        case tick
    }

    package enum Effect: Equatable {
        case send(RequestToken, RequestTarget, ClientRequest)
        case fetched(FetchedRecords)
        /// The partition is not read any further until it is sought or assigned anew.
        case stopped(NamedPartition, ClientError)
        /// Where reading begins that was to begin at the end, the beginning or a time.
        case found(NamedPartition, Offset)
        /// Nothing more was there when it was asked: the position, which is told, has reached the
        /// end. Up to the high watermark there may be more, whose transaction is open; where all up
        /// to it seems to have been cleaned away, the position is told in its place.
        case reachedEnd(NamedPartition, Offset, highWatermark: Offset)
        /// Reading continues at the first offset that differs.
        case truncated(LogTruncation)
    }

    private enum Position: Equatable {
        case unknown(StartPosition)
        case at(Offset)
        case stopped
    }

    private struct Partition {
        var position: Position
        /// Raised by each seek: answers to what was asked before are dropped.
        var generation: UInt64
        var isAsked = false
        var notBefore = Instant.zero
        var attempts = 0
        /// When records last came.
        var gaveAt = Instant.zero
        /// How often in a row none came, though the log goes on.
        var emptyAnswers = 0
        var epochs = EpochHistory()
        /// The topic that `epochs` belongs to; zero if unknown.
        var topicID = Uuid.zero
        /// The metadata request that must be answered before the next fetch; 0: none.
        var awaitedMetadata = 0
        var requestedAt = Instant.zero
        /// The last error, and when the first of the consecutive failed requests was sent.
        var failure: (error: ClientError, since: Instant)?
    }

    private struct Call {
        var node: NodeID
        var isFetch: Bool
        var generations: [NamedPartition: UInt64]
    }

    package let settings: ConsumerSettings
    private var metadata: MetadataCache
    private var partitions: [NamedPartition: Partition] = [:]
    private var topicIDs: [String: Uuid] = [:]
    private var calls: [RequestToken: Call] = [:]
    private var fetching: Set<NodeID> = []
    private var paused: Set<NamedPartition> = []
    private var bufferedBytes = 0
    private var lastToken: RequestToken = 0
    private var lastGeneration: UInt64 = 0
    private var random: SeededGenerator
    /// So many empty answers in a row are taken for the end.
    private static let emptyAnswersMax = 3
    /// Retries at a leader whose epoch is older than the position's, before the offset is reset.
    private static let staleLeaderAttemptsMax = 10

    package init(_ settings: ConsumerSettings, seed: UInt64) {
        self.settings = settings
        metadata = MetadataCache(backoff: settings.backoff)
        random = SeededGenerator(seed: seed)
    }

    package mutating func step(_ event: Event, at now: Instant, into effects: inout [Effect]) {
        switch event {
        case .assigned(let starts, let ids, let epochs):
            topicIDs = ids
            assign(starts, epochs)
        case .sought(let partition, let start, let epoch):
            guard partitions[partition] != nil else { return }
            partitions[partition] = begin(at: start, epoch: epoch)
            metadata.wantAgain(partition.topic)
        case .spoiled(let partition):
            guard partitions[partition] != nil else { return }
            partitions[partition] = begin(at: .latest)
            partitions[partition]?.position = .stopped
        case .paused(let names):
            // A paused partition is not retried, so its failure is out of date.
            for name in paused where partitions[name]?.position != .stopped {
                partitions[name]?.failure = nil
            }
            paused = names
        case .taken(let bytes):
            precondition(bytes <= bufferedBytes, "more bytes were taken than fetched")
            bufferedBytes -= bytes
        case .answered(let token, let response):
            answered(token, response, at: now, into: &effects)
        case .failed(let token, let error): failed(token, error, at: now, into: &effects)
        case .tick: break
        }
        ask(at: now, into: &effects)
    }

    /// When `tick` is next needed.
    package var deadline: Instant {
        var next = metadata.deadline
        for partition in partitions.values
        where !partition.isAsked && partition.position != .stopped {
            // What waits for its leader's fetch to come back goes on with that answer.
            if partition.notBefore > .zero { next = min(next, partition.notBefore) }
        }
        return next
    }

    /// The partitions whose last request failed, or that have no leader.
    package func failures(at now: Instant) -> [NamedPartition: PartitionFailure] {
        let active = partitions.filter { !paused.contains($0) || $1.position == .stopped }
        return active.compactMapValues { partition in
            partition.failure.map {
                PartitionFailure(
                    error: $0.error, duration: now - $0.since,
                    isFinal: partition.position == .stopped)
            }
        }
    }

    private mutating func noteFailure(of name: NamedPartition, _ error: ClientError) {
        guard let partition = partitions[name] else { return }
        partitions[name]?.failure = (error, partition.failure?.since ?? partition.requestedAt)
    }

    // MARK: positions

    /// Adds the leader epoch of the last consumed record to offsets that are to be committed.
    package func withEpochs(
        _ offsets: [NamedPartition: CommittedOffset]
    ) -> [NamedPartition: CommittedOffset] {
        var stamped = offsets
        for (name, committed) in offsets {
            guard let partition = partitions[name], case .at(let position) = partition.position,
                committed.offset <= position
            else { continue }
            stamped[name]?.leaderEpoch = partition.epochs.epoch(before: committed.offset)
        }
        return stamped
    }

    private mutating func begin(at start: StartPosition, epoch: LeaderEpoch = .none) -> Partition {
        lastGeneration += 1
        var partition = Partition(position: .unknown(start), generation: lastGeneration)
        if case .offset(let offset) = start {
            partition.position = .at(offset)
            if offset > .zero { partition.epochs = EpochHistory(epoch, before: offset) }
        }
        return partition
    }

    private mutating func assign(
        _ starts: [NamedPartition: StartPosition], _ epochs: [NamedPartition: LeaderEpoch]
    ) {
        let before = partitions
        partitions = [:]
        for (partition, start) in starts.sorted(by: { $0.key < $1.key }) {
            partitions[partition] =
                before[partition] ?? begin(at: start, epoch: epochs[partition] ?? .none)
        }
        metadata.want(only: Set(starts.keys.map(\.topic)))
        for name in starts.keys where before[name] == nil { metadata.wantAgain(name.topic) }
    }

    // MARK: requests

    private mutating func token() -> RequestToken {
        lastToken += 1
        return lastToken
    }

    private mutating func ask(at now: Instant, into effects: inout [Effect]) {
        var fetches: [NodeID: [(NamedPartition, Offset)]] = [:]
        var lookups: [NodeID: [(NamedPartition, StartPosition)]] = [:]
        // Brokers fill an answer in the order of the request: what has waited longest comes first.
        let inTurn = partitions.sorted { ($0.value.gaveAt, $0.key) < ($1.value.gaveAt, $1.key) }
        for (name, partition) in inTurn
        where !partition.isAsked && now >= partition.notBefore && partition.position != .stopped {
            // It waits for something else now, if for anything.
            partitions[name]?.notBefore = .zero
            partitions[name]?.requestedAt = now
            guard metadata.lastAnswered >= partition.awaitedMetadata else { continue }
            forgetEpochsIfRecreated(name)
            guard !isReplaced(name.topic) else {
                let error = ClientError.refused(
                    .unknownTopicOrPartition, "\(name): the topic was deleted and recreated")
                stop(name, error, into: &effects)
                continue
            }
            guard let leader = metadata.leader(of: name) else {
                noLeader(of: name, at: now, into: &effects)
                continue
            }
            switch partition.position {
            case .at where paused.contains(name): break
            case .at(let offset): fetches[leader, default: []].append((name, offset))
            case .unknown(let start): lookups[leader, default: []].append((name, start))
            case .stopped: break
            }
        }
        for node in lookups.keys.sorted() {
            lookUp(lookups[node] ?? [], at: node, into: &effects)
        }
        for node in fetches.keys.sorted()
        where !fetching.contains(node) && bufferedBytes < settings.bufferBytes {
            fetch(fetches[node] ?? [], from: node, into: &effects)
        }
        if let request = metadata.request(at: now, token: lastToken + 1) {
            effects.append(.send(token(), .any, request))
        }
    }

    /// Whether another topic has the name now.
    private func isReplaced(_ topic: String) -> Bool {
        guard let id = topicIDs[topic], let now = metadata.topics[topic]?.id else { return false }
        return now != .zero && now != id
    }

    /// By which a topic is fetched: one request names all by id or none.
    private func id(of topic: String) -> Uuid {
        guard !topicIDs.isEmpty else { return .zero }
        return topicIDs[topic] ?? metadata.topics[topic]?.id ?? .zero
    }

    private mutating func noLeader(
        of name: NamedPartition, at now: Instant, into effects: inout [Effect]
    ) {
        if let error = metadata.topics[name.topic]?.error, error != .none, !error.isRetriable {
            return stop(name, .refused(error, name.topic), into: &effects)
        }
        if metadata.lacks(name) {
            stop(name, .refused(.unknownTopicOrPartition, "\(name)"), into: &effects)
        } else if metadata.topics[name.topic] != nil, partitions[name]?.failure == nil {
            noteFailure(of: name, .refused(.leaderNotAvailable, "\(name)"))
        }
    }

    private mutating func fetch(
        _ wanted: [(NamedPartition, Offset)], from node: NodeID, into effects: inout [Effect]
    ) {
        var request = FetchRequest()
        request.maxWaitMs = settings.maxWaitMs
        request.minBytes = settings.minBytes
        request.maxBytes = settings.fetchBytes
        request.isolationLevel = settings.isolation.rawValue
        request.topics = PartitionList.inTurn(wanted).map { name, partitions in
            var topic = FetchRequest.Topic()
            (topic.topic, topic.topicId) = (name, id(of: name))
            topic.partitions = partitions.map { index, offset in
                var partition = FetchRequest.Topic.Partition()
                partition.partition = index
                partition.fetchOffset = offset.rawValue
                let epoch = self.partitions[NamedPartition(name, index)]?.epochs.fetchEpoch
                partition.lastFetchedEpoch = (epoch ?? .none).rawValue
                partition.partitionMaxBytes = settings.partitionBytes
                return partition
            }
            return topic
        }
        fetching.insert(node)
        begin(.fetch(request), of: wanted.map(\.0), at: node, isFetch: true, into: &effects)
    }

    private mutating func lookUp(
        _ wanted: [(NamedPartition, StartPosition)], at node: NodeID, into effects: inout [Effect]
    ) {
        // The end is the one up to which it reads.
        let request = ListOffsetsRequest(wanted, isolation: settings.isolation)
        begin(
            .listOffsets(request), of: wanted.map(\.0), at: node, isFetch: false, into: &effects)
    }

    /// Sends what asks for partitions, and notes which.
    private mutating func begin(
        _ request: ClientRequest, of names: [NamedPartition], at node: NodeID, isFetch: Bool,
        into effects: inout [Effect]
    ) {
        var call = Call(node: node, isFetch: isFetch, generations: [:])
        for name in names {
            partitions[name]?.isAsked = true
            call.generations[name] = partitions[name]?.generation
        }
        let token = token()
        calls[token] = call
        effects.append(.send(token, .node(node), request))
    }

    // MARK: answers

    private mutating func finish(_ token: RequestToken) -> Call? {
        guard let call = calls.removeValue(forKey: token) else { return nil }
        if call.isFetch { fetching.remove(call.node) }
        for name in call.generations.keys where isCurrent(name, in: call) {
            partitions[name]?.isAsked = false
        }
        return call
    }

    private func isCurrent(_ name: NamedPartition, in call: Call) -> Bool {
        guard let generation = call.generations[name] else { return false }
        return partitions[name]?.generation == generation
    }

    private mutating func answered(
        _ token: RequestToken, _ response: ClientResponse, at now: Instant,
        into effects: inout [Effect]
    ) {
        switch response {
        case .metadata(let answer): _ = metadata.answered(token, answer, at: now)
        case .fetch(let answer):
            guard let call = finish(token) else { return }
            fetched(call, answer, at: now, into: &effects)
        case .listOffsets(let answer):
            guard let call = finish(token) else { return }
            for topic in answer.topics {
                for part in topic.partitions {
                    let name = NamedPartition(topic.name, part.partitionIndex)
                    guard isCurrent(name, in: call) else { continue }
                    let code = ErrorCode(rawValue: part.errorCode)
                    found(name, code, Offset(part.offset), at: now, into: &effects)
                }
            }
        default: break
        }
    }

    private mutating func found(
        _ name: NamedPartition, _ code: ErrorCode, _ offset: Offset, at now: Instant,
        into effects: inout [Effect]
    ) {
        guard code == .none else { return fail(name, code, at: now, into: &effects) }
        if offset.rawValue >= 0 {
            partitions[name]?.position = .at(offset)
            partitions[name]?.attempts = 0
            effects.append(.found(name, offset))
        } else {
            // No record of that time or later.
            partitions[name]?.position = .unknown(.latest)
        }
    }

    private mutating func fetched(
        _ call: Call, _ answer: FetchResponse, at now: Instant, into effects: inout [Effect]
    ) {
        let whole = ErrorCode(rawValue: answer.errorCode)
        guard whole == .none else {
            for name in call.generations.keys.sorted() where isCurrent(name, in: call) {
                fail(name, whole, at: now, into: &effects)
            }
            return
        }
        let isEmpty = answer.responses.allSatisfy { topic in
            topic.partitions.allSatisfy { Self.records(in: $0) == nil }
        }
        for topic in answer.responses {
            for part in topic.partitions {
                let name = NamedPartition(topic.topic, part.partitionIndex)
                guard isCurrent(name, in: call), case .at(let from)? = partitions[name]?.position
                else { continue }
                let code = ErrorCode(rawValue: part.errorCode)
                guard code == .none else {
                    fail(name, code, at: now, into: &effects)
                    continue
                }
                partitions[name]?.attempts = 0
                partitions[name]?.notBefore = .zero
                let diverging = part.divergingEpoch
                guard diverging.endOffset < 0 else {
                    diverged(
                        name, from, epoch: LeaderEpoch(diverging.epoch),
                        end: Offset(diverging.endOffset), into: &effects)
                    continue
                }
                partitions[name]?.awaitedMetadata = 0
                let end =
                    settings.isolation == .readCommitted
                    ? part.lastStableOffset : part.highWatermark
                guard let bytes = Self.records(in: part) else {
                    // Other partitions may have filled the response, or a quota has emptied it.
                    guard (isEmpty && answer.throttleTimeMs <= 0) || from.rawValue >= end else {
                        partitions[name]?.failure = nil
                        continue
                    }
                    tookNothing(
                        name, from, Offset(part.highWatermark), end: Offset(end), into: &effects)
                    continue
                }
                partitions[name]?.gaveAt = now
                partitions[name]?.failure = nil
                partitions[name]?.emptyAnswers = 0
                took(
                    name, from, bytes, aborted: part.abortedTransactions ?? [],
                    Offset(part.highWatermark), end: Offset(end), into: &effects)
            }
        }
    }

    private static func records(in part: FetchResponse.Response.Partition) -> [UInt8]? {
        guard case .bytes(let bytes)? = part.records, !bytes.isEmpty else { return nil }
        return bytes
    }

    /// Nothing came, though there was room for it. If the log goes on, either the rest of it was
    /// cleaned away or the broker was too slow to read it (KIP-1018), and nobody can tell. So the
    /// position stays: with one behind what is still to come, a commit would lose that for good.
    private mutating func tookNothing(
        _ name: NamedPartition, _ from: Offset, _ highWatermark: Offset, end: Offset,
        into effects: inout [Effect]
    ) {
        var mark = highWatermark
        if from < end {
            noteFailure(of: name, .timedOut("records before \(end.rawValue)"))
            let count = (partitions[name]?.emptyAnswers ?? 0) + 1
            partitions[name]?.emptyAnswers = count
            guard count >= Self.emptyAnswersMax else { return }
            if end >= highWatermark { mark = from }
        } else {
            partitions[name]?.failure = nil
            partitions[name]?.emptyAnswers = 0
        }
        effects.append(.reachedEnd(name, from, highWatermark: mark))
    }

    private mutating func took(
        _ name: NamedPartition, _ from: Offset, _ bytes: [UInt8],
        aborted: [AbortedTransaction], _ highWatermark: Offset, end: Offset,
        into effects: inout [Effect]
    ) {
        let extent: FetchedExtent
        var whole = bytes
        do throws(RecordsError) {
            extent = try FetchedExtent.of(bytes, from: from)
            if extent.byteCount < bytes.count { whole = Array(bytes[..<extent.byteCount]) }
            if settings.isolation == .readCommitted, !aborted.isEmpty {
                whole = try CommittedBatches.of(whole, aborted: aborted)
            }
        } catch {
            return stop(name, .malformed("records of \(name): \(error)"), into: &effects)
        }
        guard let next = extent.next, next > from else {
            let error = ClientError.malformed(
                "the fetch of \(name) at offset \(from.rawValue) returned no complete batch")
            return stop(name, error, into: &effects)
        }
        if let epoch = extent.epochs.first?.epoch,
            partitions[name]?.epochs.diverges(atBatchOf: epoch) == true
        {
            return truncated(name, from, epoch: epoch, end: from, into: &effects)
        }
        partitions[name]?.position = .at(next)
        partitions[name]?.epochs.add(extent.epochs)
        bufferedBytes += whole.count
        var records = FetchedRecords(
            partition: name, from: from, next: next, bytes: whole, highWatermark: highWatermark,
            readableEnd: end)
        records.leaderEpoch = extent.epochs.last?.epoch ?? .none
        records.missing = extent.missing
        effects.append(.fetched(records))
    }

    // MARK: truncation

    /// Whether metadata was refreshed since the leader first rejected the position. If not, this
    /// starts the refresh, and the fetch is repeated afterwards. Epochs of a recreated topic or of
    /// a replaced leader would otherwise look like a truncation.
    private mutating func isRejectionConfirmed(_ name: NamedPartition) -> Bool {
        guard partitions[name]?.awaitedMetadata == 0 else { return true }
        partitions[name]?.awaitedMetadata = metadata.lastSent + 1
        metadata.invalidate()
        return false
    }

    /// Drops the epochs of a topic that was deleted and recreated.
    private mutating func forgetEpochsIfRecreated(_ name: NamedPartition) {
        guard let id = metadata.topics[name.topic]?.id, id != .zero,
            let known = partitions[name]?.topicID, known != id
        else { return }
        if known != .zero { partitions[name]?.epochs = EpochHistory() }
        partitions[name]?.topicID = id
    }

    /// The leader's log has `epoch` up to `end`, which does not match the last fetched epoch.
    private mutating func diverged(
        _ name: NamedPartition, _ from: Offset, epoch: LeaderEpoch, end: Offset,
        into effects: inout [Effect]
    ) {
        guard end < from else {
            partitions[name]?.epochs.fallBack(to: epoch)
            return
        }
        guard isRejectionConfirmed(name) else { return }
        truncated(name, from, epoch: epoch, end: end, into: &effects)
    }

    private mutating func truncated(
        _ name: NamedPartition, _ from: Offset, epoch: LeaderEpoch, end: Offset,
        into effects: inout [Effect]
    ) {
        let offset = partitions[name]?.epochs.divergence(from: epoch, endingAt: end) ?? end
        let truncation = LogTruncation(
            partition: name, position: from, offset: offset, epoch: epoch)
        guard settings.reset != nil else {
            let why = "\(truncation); seek to a valid offset or set ConsumerSettings.reset"
            return stop(name, .refused(.offsetOutOfRange, why), into: &effects)
        }
        partitions[name] = begin(at: .offset(offset), epoch: epoch)
        effects.append(.truncated(truncation))
    }

    /// Handles OFFSET_OUT_OF_RANGE, which a broker also returns for an epoch later than its own.
    /// - Returns: whether the fetch is retried, because the broker may be a former leader.
    private mutating func retriesOutOfRange(
        _ name: NamedPartition, at now: Instant, into effects: inout [Effect]
    ) -> Bool {
        guard let partition = partitions[name], partition.epochs.last > .none else { return false }
        guard isRejectionConfirmed(name) else { return true }
        let known = metadata.leaderEpoch(of: name)
        guard known > .none, known < partition.epochs.last,
            partition.attempts < Self.staleLeaderAttemptsMax
        else { return false }
        metadata.invalidate()
        fail(name, ErrorCode.unknownLeaderEpoch, at: now, into: &effects)
        return true
    }

    // MARK: errors

    private mutating func failed(
        _ token: RequestToken, _ error: ClientError, at now: Instant, into effects: inout [Effect]
    ) {
        if metadata.failed(token) {
            for name in partitions.keys where metadata.leader(of: name) == nil {
                if partitions[name]?.position != .stopped { noteFailure(of: name, error) }
            }
            guard error.isAuthenticationFailure else { return }
            for name in partitions.keys.sorted() where partitions[name]?.position != .stopped {
                partitions[name] = begin(at: .latest)
                stop(name, error, into: &effects)
            }
            return metadata.want(only: [])
        }
        guard let call = finish(token) else { return }
        for name in call.generations.keys.sorted() where isCurrent(name, in: call) {
            fail(name, error, at: now, into: &effects)
        }
    }

    private mutating func fail(
        _ name: NamedPartition, _ code: ErrorCode, at now: Instant, into effects: inout [Effect]
    ) {
        if code == .offsetOutOfRange, retriesOutOfRange(name, at: now, into: &effects) { return }
        if code == .offsetOutOfRange, let reset = settings.reset {
            partitions[name] = begin(at: reset)
            return
        }
        if code == .corruptMessage, case .at(let offset)? = partitions[name]?.position {
            return stop(name, .damaged(name, at: offset), into: &effects)
        }
        fail(name, .refused(code, "\(name)"), at: now, into: &effects)
    }

    private mutating func fail(
        _ name: NamedPartition, _ error: ClientError, at now: Instant, into effects: inout [Effect]
    ) {
        if error.isStaleMetadata { metadata.invalidate() }
        guard error.isRetriable else { return stop(name, error, into: &effects) }
        noteFailure(of: name, error)
        let attempt = (partitions[name]?.attempts ?? 0) + 1
        partitions[name]?.attempts = attempt
        partitions[name]?.notBefore =
            now + settings.backoff.delay(attempt: attempt, random: &random)
    }

    private mutating func stop(
        _ name: NamedPartition, _ error: ClientError, into effects: inout [Effect]
    ) {
        noteFailure(of: name, error)
        partitions[name]?.position = .stopped
        effects.append(.stopped(name, error))
    }
}
