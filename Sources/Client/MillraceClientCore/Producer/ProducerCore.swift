package import MillraceBase
internal import MillraceProtocol
package import MillraceRecords

/// Decides what a producer sends, when and to whom: gathers records in batches, chooses partitions,
/// numbers batches (KIP-98), repeats what may be repeated. One per producer; owned by its loop.
///
/// Order is kept in each partition, since one batch of it is on its way at a time. A batch is
/// written once: repeats carry its bytes, and so its sequence. When a numbered batch is given up
/// its partition would have a gap: a new producer id is asked for, under which sequences begin
/// again.
package struct ProducerCore {
    package enum Event {
        /// Records with their tickets, which `delivered` bears; tickets need not differ.
        case appended([ProducerRecord], tickets: [UInt64], timestamp: Timestamp)
        /// Records for one partition, with the ticket 0. They are encoded during the step without
        /// an allocation for each, and may exceed `bufferBytes` by this one run.
        case borrowed(
            UnsafeBufferPointer<BorrowedRecord>, to: NamedPartition, headerName: String = "",
            timestamp: Timestamp)
        /// Only for a producer with a transactional id; `completed` bears the ticket.
        case transaction(TransactionCommand, ticket: UInt64)
        case answered(RequestToken, ClientResponse)
        case failed(RequestToken, ClientError)
        /// Everything that waits now is sent without lingering.
        case flush
        case tick
    }

    package enum Effect: Equatable {
        case send(RequestToken, RequestTarget, ClientRequest)
        case delivered(Delivery)
        /// The outcome of a transaction's command.
        case completed(ticket: UInt64, ClientError?)
        /// Where a coordinator is: the runner keeps addresses.
        case located(NodeID, host: String, port: Int32)
    }

    private struct Call {
        var node: NodeID
        /// Places of the partitions' queues.
        var places: [Int]
    }

    /// Where records of one topic go that follow each other: each thing is looked up once.
    private struct Cursor {
        let topic: String
        /// Of its partitions.
        let leaders: [NodeID]
        /// For records without a key.
        var chosen: Int32?
        var last: (index: Int32, place: Int)?
    }

    package let settings: ProducerSettings
    var metadata: MetadataCache
    /// Of the partitions that have had records; each keeps its place.
    var queues: [PartitionQueue] = []
    private var places: [NamedPartition: Int] = [:]
    /// Records of topics whose partitions are not known yet.
    var unplaced: [String: UnplacedRecords] = [:]
    private var sticky: [String: Int32] = [:]
    /// When each topic last had a record.
    private var writtenAt: [String: Instant] = [:]
    private var calls: [RequestToken: Call] = [:]
    private var inFlight: [NodeID: Int] = [:]
    private var transactions: TransactionCore?
    /// Id and epoch for new batches; of a transactional producer `transactions` has them.
    private var producer = BatchProducer.none
    private var idToken: RequestToken?
    private var idNotBefore = Instant.zero
    /// Whether the last request for an id was denied. Only waiting records then cause another.
    private var isIDDenied = false
    private var idAttempts = 0
    /// The broker's error for the latest request for an id.
    private var idRejection: ClientError?
    private var lastToken: RequestToken = 0
    private var isFlushing = false
    private var random: SeededGenerator
    private let contexts = CodecContexts()
    /// Bytes of records that are neither delivered nor given up.
    package private(set) var bufferedBytes = 0

    package init(_ settings: ProducerSettings, seed: UInt64) {
        self.settings = settings
        metadata = MetadataCache(backoff: settings.backoff, createsTopics: settings.createsTopics)
        random = SeededGenerator(seed: seed)
        transactions = settings.transactionalID.map {
            TransactionCore($0, settings, seed: seed &+ 1)
        }
    }

    /// Whether nothing waits and nothing is on its way.
    package var isIdle: Bool { bufferedBytes == 0 }

    /// The number of partitions among which keys are distributed. It is nil until the metadata has
    /// arrived and the topic's earlier records have their partitions.
    package func partitionCount(of topic: String) -> Int32? {
        unplaced[topic] == nil ? metadata.leaders(of: topic).map { Int32(clamping: $0.count) } : nil
    }

    /// Whether the cluster lets other producers write in this one's transactions.
    package var canLend: Bool { transactions?.canLend ?? false }

    /// Shares the open transaction; nil if there is none, or unless `canLend`.
    package mutating func lend() -> TransactionLoan? { transactions?.lend() }

    private var isNumbering: Bool { settings.isIdempotent && settings.acks == -1 }

    private var needsID: Bool {
        isNumbering && transactions == nil && producer.id < 0 && idToken == nil
            && !(isIDDenied && isIdle)
    }

    /// The epoch of the leader that it sends to; `none` if it is unknown.
    package func leaderEpoch(of partition: NamedPartition) -> LeaderEpoch {
        metadata.leaderEpoch(of: partition)
    }

    package mutating func step(_ event: Event, at now: Instant, into effects: inout [Effect]) {
        switch event {
        case .appended(let records, let tickets, let timestamp):
            precondition(records.count == tickets.count, "each record must have a ticket")
            var start = 0
            while start < records.count {
                let run = Self.run(in: records, from: start)
                append(run, of: records, tickets, timestamp, at: now, into: &effects)
                start = run.upperBound
            }
        case .borrowed(let records, let partition, let headerName, let timestamp):
            append(records, to: partition, headerName, timestamp, at: now, into: &effects)
        case .transaction(let command, let ticket):
            // Neither end waits for records to gather.
            if command == .commit || command == .abort { isFlushing = true }
            if transactions?.take(command, ticket: ticket, at: now, into: &effects) == nil {
                let error = ClientError.settings(
                    "the producer has no transactional id; set ProducerSettings.transactionalID")
                effects.append(.completed(ticket: ticket, error))
            }
        case .answered(let token, let response):
            answered(token, response, at: now, into: &effects)
        case .failed(let token, let error): failed(token, error, at: now, into: &effects)
        case .flush: isFlushing = true
        case .tick: break
        }
        expire(at: now, into: &effects)
        abandon(at: now, into: &effects)
        place(at: now, into: &effects)
        ask(at: now, into: &effects)
        drain(at: now, into: &effects)
        if isIdle { isFlushing = false }
        precondition(bufferedBytes >= 0, "the buffered byte count must not be negative")
    }

    /// When `tick` is next needed.
    package var deadline: Instant {
        var next = metadata.deadline
        if let transactions { next = min(next, transactions.deadline(isIdle: isIdle)) }
        if needsID, !queues.isEmpty { next = min(next, idNotBefore) }
        for queue in queues {
            // What is on its way goes on, or is given up, with its answer.
            guard !queue.isInFlight, let first = queue.first else { continue }
            next = min(next, first.since + settings.deliveryTimeout)
            if waitsForTime(queue) {
                next = min(next, queue.deadline(linger: isFlushing ? .zero : settings.linger))
            }
        }
        for batch in unplaced.values { next = min(next, batch.since + settings.deliveryTimeout) }
        return next
    }

    // MARK: gathering

    /// The records from `start` on that are of one topic.
    private static func run(in records: [ProducerRecord], from start: Int) -> Range<Int> {
        var end = start + 1
        while end < records.count, records[end].topic == records[start].topic { end += 1 }
        return start..<end
    }

    /// Takes a run of records.
    private mutating func append(
        _ run: Range<Int>, of records: [ProducerRecord], _ tickets: [UInt64],
        _ timestamp: Timestamp, at now: Instant, into effects: inout [Effect]
    ) {
        let topic = records[run.lowerBound].topic
        metadata.want(topic)
        writtenAt[topic] = now
        guard unplaced[topic] == nil, var cursor = cursor(of: topic) else {
            for index in run {
                let record = records[index]
                let size = record.byteCount
                guard admit(record, size, tickets[index], into: &effects) else { continue }
                unplaced[topic, default: UnplacedRecords(since: now)]
                    .add(record, tickets[index], size, timestamp)
            }
            return
        }
        for index in run {
            // One copy of each: more would count.
            let record = records[index]
            let size = record.byteCount
            guard admit(record, size, tickets[index], into: &effects) else { continue }
            put(
                record, tickets[index], size, timestamp, since: now, at: now, &cursor,
                into: &effects)
        }
        sticky[topic] = cursor.chosen
    }

    private mutating func append(
        _ records: UnsafeBufferPointer<BorrowedRecord>, to partition: NamedPartition,
        _ headerName: String, _ timestamp: Timestamp, at now: Instant, into effects: inout [Effect]
    ) {
        let topic = partition.topic
        metadata.want(topic)
        writtenAt[topic] = now
        if unplaced[topic] == nil, transactions?.refusal == nil, partition.index >= 0,
            bufferedBytes < settings.bufferBytes, var cursor = cursor(of: topic)
        {
            bufferedBytes += queues[place(of: partition.index, &cursor)].add(
                records, headerName: Array(headerName.utf8), timestamp,
                batchBytes: settings.batchBytes, since: now)
            return
        }
        guard !records.isEmpty else { return }
        // Records that must wait for metadata, or are refused, need their own copies.
        let copies = records.map { record in
            let header = record.header.map { RecordHeader(key: headerName, value: Array($0)) }
            return ProducerRecord(
                topic: topic, partition: partition.index, key: record.key.map { Array($0) },
                value: record.value.map { Array($0) },
                headers: header.map { [$0] } ?? [],
                timestamp: record.timestamp)
        }
        let tickets = [UInt64](repeating: 0, count: copies.count)
        append(copies.indices, of: copies, tickets, timestamp, at: now, into: &effects)
    }

    /// - Returns: whether the record has room and a transaction if it needs one; it is refused if
    ///   not.
    private mutating func admit(
        _ record: ProducerRecord, _ size: Int, _ ticket: UInt64,
        into effects: inout [Effect]
    ) -> Bool {
        let isFull = bufferedBytes + size > settings.bufferBytes
        if let error = transactions?.refusal ?? (isFull ? .bufferFull : nil) {
            let delivery = Delivery(
                partition: NamedPartition(record.topic, record.partition ?? -1), tickets: [ticket],
                byteCount: size, result: .failure(error))
            effects.append(.delivered(delivery))
            // Any other refusal is of records that no transaction has.
            if error == .bufferFull { transactions?.lost(error, leavesGap: false, into: &effects) }
            return false
        }
        bufferedBytes += size
        return true
    }

    /// Nil while the topic's partitions are not known.
    private func cursor(of topic: String) -> Cursor? {
        guard let leaders = metadata.leaders(of: topic) else { return nil }
        let chosen = sticky[topic].flatMap { index in
            leaders.indices.contains(Int(index)) && leaders[Int(index)] != .none ? index : nil
        }
        return Cursor(topic: topic, leaders: leaders, chosen: chosen)
    }

    private mutating func put(
        _ record: ProducerRecord, _ ticket: UInt64, _ size: Int, _ timestamp: Timestamp,
        since: Instant, at now: Instant, _ cursor: inout Cursor, into effects: inout [Effect]
    ) {
        let index = partition(for: record, size, &cursor)
        // One behind those that are known may be new: `drain` looks for it.
        guard index >= 0 else {
            let error = Self.noPartition(cursor.topic, of: cursor.leaders.count)
            return settle(
                NamedPartition(cursor.topic, index), [ticket], size, now - since, .failure(error),
                into: &effects)
        }
        let place = self.place(of: index, &cursor)
        queues[place].add(
            record, ticket, size, timestamp, batchBytes: settings.batchBytes, since: since)
    }

    private static func noPartition(_ topic: String, of count: Int) -> ClientError {
        .refused(.unknownTopicOrPartition, "topic \(topic) has \(count) partitions")
    }

    private mutating func partition(
        for record: ProducerRecord, _ size: Int, _ cursor: inout Cursor
    ) -> Int32 {
        if let partition = record.partition { return partition }
        if let key = record.key {
            let count = Int32(clamping: cursor.leaders.count)
            return key.withUnsafeBytes { Hashes.partition(forKey: $0, count: count) }
        }
        // Records without a key stay together until their batch is complete (KIP-480).
        if let chosen = cursor.chosen {
            let place = self.place(of: chosen, &cursor)
            let isOpen = queues[place].keepsOpen(for: size, batchBytes: settings.batchBytes)
            if isOpen { return chosen }
        }
        let next = draw(from: cursor.leaders)
        cursor.chosen = next
        return next
    }

    /// A partition that has a leader, if there is one.
    private mutating func draw(from leaders: [NodeID]) -> Int32 {
        let first = Int.random(in: leaders.indices, using: &random)
        guard leaders[first] == .none else { return Int32(first) }
        let led = leaders.indices.filter { leaders[$0] != .none }
        return Int32(led.randomElement(using: &random) ?? first)
    }

    /// Where a partition's queue is; there is one from now on.
    private mutating func place(of index: Int32, _ cursor: inout Cursor) -> Int {
        if let last = cursor.last, last.index == index { return last.place }
        let name = NamedPartition(cursor.topic, index)
        let place = places[name] ?? queues.count
        if place == queues.count {
            places[name] = place
            queues.append(PartitionQueue(name, isTransactional: transactions != nil))
        }
        cursor.last = (index, place)
        return place
    }

    /// Gives partitions to records whose topic has become known.
    private mutating func place(at now: Instant, into effects: inout [Effect]) {
        for topic in unplaced.keys.sorted() {
            if var cursor = cursor(of: topic) {
                guard let batch = unplaced.removeValue(forKey: topic) else { continue }
                for (record, ticket) in zip(batch.records, batch.tickets) {
                    put(
                        record, ticket, record.byteCount, record.timestamp, since: batch.since,
                        at: now, &cursor, into: &effects)
                }
                sticky[topic] = cursor.chosen
            } else if let error = metadata.topics[topic]?.error, error != .none,
                !error.isRetriable, let batch = unplaced.removeValue(forKey: topic)
            {
                settle(
                    NamedPartition(topic, -1), batch.tickets, batch.byteCount, now - batch.since,
                    .failure(.refused(error, topic)), into: &effects)
            }
        }
    }

    // MARK: sending

    private mutating func token() -> RequestToken {
        lastToken += 1
        return lastToken
    }

    private mutating func ask(at now: Instant, into effects: inout [Effect]) {
        if now >= metadata.deadline { forgetIdleTopics(at: now) }
        if let request = metadata.request(at: now, token: lastToken + 1) {
            effects.append(.send(token(), .any, request))
        }
        let (next, isIdle) = (lastToken + 1, isIdle)
        if let (target, request) = transactions?.request(
            at: now, token: next, isIdle: isIdle, into: &effects)
        {
            effects.append(.send(token(), target, request))
        }
        guard needsID, now >= idNotBefore, !queues.isEmpty || !unplaced.isEmpty else { return }
        var request = InitProducerIdRequest()
        // Absent, not empty: an empty one would be refused.
        request.transactionalId = nil
        request.transactionTimeoutMs = 60_000
        let token = token()
        idToken = token
        effects.append(.send(token, .any, .initProducerID(request)))
    }

    /// Asks no more for topics that have had no record for long: to ask for one that was deleted
    /// makes it again. Their queues stay, which know the next sequences.
    private mutating func forgetIdleTopics(at now: Instant) {
        let idle = writtenAt.filter { now >= $0.value + metadata.maxAge }.keys
        guard !idle.isEmpty else { return }
        let busy = Set(queues.filter { $0.first != nil }.map(\.name.topic)).union(unplaced.keys)
        for topic in idle where !busy.contains(topic) {
            writtenAt[topic] = nil
            sticky[topic] = nil
            metadata.forget(topic)
        }
    }

    private mutating func drain(at now: Instant, into effects: inout [Effect]) {
        let ready = queues.indices.filter {
            queues[$0].isReady(
                at: now, linger: settings.linger, batchBytes: settings.batchBytes,
                flushing: isFlushing)
        }
        guard !ready.isEmpty else { return }
        var byLeader: [NodeID: [Int]] = [:]
        var refused: [(place: Int, error: ClientError)] = []
        for place in ready {
            let name = queues[place].name
            guard let leader = metadata.leader(of: name) else {
                // What was sent already may have been written.
                if queues[place].first?.sealed == nil,
                    let known = metadata.leaders(of: name.topic), metadata.lacks(name)
                {
                    refused.append((place, Self.noPartition(name.topic, of: known.count)))
                } else {
                    metadata.invalidate()
                }
                continue
            }
            guard mayGo(queues[place]) else {
                transactions?.want(name)
                continue
            }
            byLeader[leader, default: []].append(place)
        }
        guard refused.isEmpty else {
            for (place, error) in refused {
                while queues[place].first != nil { giveUp(place, error, at: now, into: &effects) }
            }
            // That may have ended the transaction, and others may not go any more.
            abandon(at: now, into: &effects)
            return drain(at: now, into: &effects)
        }
        if settings.announcesPartitions, byLeader.count > 1 {
            transactions?.announce(byLeader.values.joined().map { queues[$0].name })
            ask(at: now, into: &effects)
        }
        for leader in byLeader.keys.sorted() {
            var rest = (byLeader[leader] ?? [])[...]
            while !rest.isEmpty, inFlight[leader, default: 0] < settings.inFlightMax {
                send(&rest, to: leader, into: &effects)
            }
        }
        ask(at: now, into: &effects)
    }

    /// Whether the first batch has, or can be given, the id that it needs.
    private func mayGo(_ queue: PartitionQueue) -> Bool {
        if queue.first?.sealed != nil { return true }
        return transactions?.admits(queue.name) ?? (!isNumbering || producer.id >= 0)
    }

    /// Whether the clock alone brings the first batch on: what lacks a leader, an id or room among
    /// the leader's requests goes on with the answer that brings it.
    private func waitsForTime(_ queue: PartitionQueue) -> Bool {
        // Only `drain` asks for a leader, once the batch may go.
        guard let leader = metadata.leader(of: queue.name) else { return !metadata.isAsking }
        if mayGo(queue) { return inFlight[leader, default: 0] < settings.inFlightMax }
        // Only what has lingered is wanted in the transaction.
        return transactions?.lacks(queue.name) ?? false
    }

    /// Sends the first batches of as many partitions as a request holds.
    private mutating func send(
        _ rest: inout ArraySlice<Int>, to leader: NodeID, into effects: inout [Effect]
    ) {
        var call = Call(node: leader, places: [])
        var records: [(NamedPartition, [UInt8])] = []
        var size = 0
        let stamp = transactions?.producer ?? (isNumbering ? producer : .none)
        while let place = rest.first,
            let bytes = queues[place].seal(stamp, codec: settings.codec, contexts: contexts)
        {
            guard records.isEmpty || size + bytes.count <= settings.requestBytes else { break }
            rest.removeFirst()
            size += bytes.count
            call.places.append(place)
            records.append((queues[place].name, bytes))
            queues[place].isInFlight = true
        }
        var request = ProduceRequest()
        request.transactionalId = settings.transactionalID
        request.acks = settings.acks
        request.timeoutMs = settings.requestTimeoutMs
        request.topicData = PartitionList.byTopic(records).map { name, partitions in
            var topic = ProduceRequest.TopicData()
            topic.name = name
            topic.partitionData = partitions.map { index, bytes in
                var data = ProduceRequest.TopicData.PartitionData()
                data.index = index
                data.records = .bytes(bytes)
                return data
            }
            return topic
        }
        let token = token()
        inFlight[leader, default: 0] += 1
        calls[token] = call
        let level = transactions?.sending() ?? 2
        effects.append(.send(token, .node(leader), .produce(request, level: level)))
    }

    // MARK: answers

    private mutating func answered(
        _ token: RequestToken, _ response: ClientResponse, at now: Instant,
        into effects: inout [Effect]
    ) {
        if transactions?.answered(token, response, at: now, into: &effects) == true { return }
        switch response {
        case .metadata(let answer):
            _ = metadata.answered(token, answer, at: now)
            failDeniedTopics(at: now, into: &effects)
        case .initProducerID(let answer):
            guard token == idToken else { return }
            let error = ErrorCode(rawValue: answer.errorCode)
            guard error == .none, answer.producerId >= 0 else {
                return noID(idError(error), at: now, into: &effects)
            }
            idToken = nil
            (idAttempts, idRejection) = (0, nil)
            producer = BatchProducer(
                id: answer.producerId, epoch: answer.producerEpoch, baseSequence: -1)
        case .produce(let answer): produced(token, answer, at: now, into: &effects)
        default: break
        }
    }

    private mutating func produced(
        _ token: RequestToken, _ answer: ProduceResponse, at now: Instant,
        into effects: inout [Effect]
    ) {
        guard let call = finish(token) else { return }
        var left = Dictionary(
            uniqueKeysWithValues: call.places.map { (queues[$0].name, $0) })
        for topic in answer.responses {
            for part in topic.partitionResponses {
                let partition = NamedPartition(topic.name, part.index)
                guard let place = left.removeValue(forKey: partition) else { continue }
                let code = ErrorCode(rawValue: part.errorCode)
                if code == .none || code == .duplicateSequenceNumber {
                    // A duplicate was written by an earlier attempt: that is what was asked for.
                    succeed(place, Offset(part.baseOffset), at: now, into: &effects)
                } else if code == .messageTooLarge || code == .recordListTooLarge {
                    split(place, rejectedWith: code, part.errorMessage, at: now, into: &effects)
                } else {
                    let why = part.errorMessage.map { "\(partition): \($0)" } ?? "\(partition)"
                    let error = ClientError.refused(code, why)
                    fail(place, error, at: now, into: &effects)
                }
            }
        }
        for (partition, place) in left.sorted(by: { $0.value < $1.value }) {
            if settings.acks == 0 {
                succeed(place, .none, at: now, into: &effects)
                continue
            }
            let error = ClientError.malformed("the Produce response omits \(partition)")
            fail(place, error, at: now, into: &effects)
        }
    }

    private mutating func failed(
        _ token: RequestToken, _ error: ClientError, at now: Instant, into effects: inout [Effect]
    ) {
        if metadata.failed(token) {
            if error.isAuthenticationFailure { failAllTopics(error, at: now, into: &effects) }
            return
        }
        if transactions?.failed(token, error, at: now, into: &effects) == true { return }
        if token == idToken { return noID(error, at: now, into: &effects) }
        guard let call = finish(token) else { return }
        for place in call.places { fail(place, error, at: now, into: &effects) }
    }

    private mutating func finish(_ token: RequestToken) -> Call? {
        guard let call = calls.removeValue(forKey: token) else { return nil }
        inFlight[call.node, default: 1] -= 1
        for place in call.places { queues[place].isInFlight = false }
        return call
    }

    /// There is no producer id: what waits for one fails if none will come.
    private mutating func noID(
        _ error: ClientError, at now: Instant, into effects: inout [Effect]
    ) {
        idToken = nil
        idAttempts += 1
        idRejection = error.rejection
        idNotBefore = now + settings.backoff.delay(attempt: idAttempts, random: &random)
        isIDDenied = error.isAuthenticationFailure || error.isAuthorizationFailure
        guard !error.isRetriable else { return }
        for place in queues.indices where !queues[place].isInFlight {
            repeat {
                giveUp(place, error, at: now, into: &effects)
            } while isIDDenied && queues[place].first != nil
        }
    }

    private mutating func succeed(
        _ place: Int, _ offset: Offset, at now: Instant,
        into effects: inout [Effect]
    ) {
        guard let batch = queues[place].popFirst() else { return }
        queues[place].rejection = nil
        settle(
            queues[place].name, batch.tickets, batch.byteCount, now - batch.since,
            .success(offset), into: &effects)
    }

    /// The first batch of a partition is too large: it is resent in parts. A single record fails.
    private mutating func split(
        _ place: Int, rejectedWith code: ErrorCode, _ message: String?, at now: Instant,
        into effects: inout [Effect]
    ) {
        if queues[place].splitRejected(codec: settings.codec, contexts: contexts) { return }
        let size = queues[place].first?.sealed?.bytes.count ?? 0
        let limit = code == .messageTooLarge ? "max.message.bytes" : "segment.bytes"
        let detail = message ?? "\(size) bytes as a batch"
        let why =
            "a single record is too large for \(queues[place].name) (\(detail)); "
            + "raise the topic's \(limit)"
        giveUp(place, .refused(code, why), at: now, into: &effects)
    }

    /// The first batch of a partition failed: it is repeated later, or given up.
    private mutating func fail(
        _ place: Int, _ error: ClientError, at now: Instant,
        into effects: inout [Effect]
    ) {
        if error.isStaleMetadata { metadata.invalidate() }
        guard var batch = queues[place].popFirst() else { return }
        guard error.isRetriable else {
            queues[place].prepend(batch)
            return giveUp(place, error, at: now, into: &effects)
        }
        queues[place].rejection = error.rejection
        batch.sealed?.attempts += 1
        let attempt = batch.sealed?.attempts ?? 1
        queues[place].prepend(batch)
        queues[place].notBefore =
            now + settings.backoff.delay(attempt: attempt, random: &random)
    }

    mutating func giveUp(
        _ place: Int, _ error: ClientError, at now: Instant,
        into effects: inout [Effect]
    ) {
        guard let batch = queues[place].popFirst() else { return }
        // Its sequence will never come: a later one would be out of order.
        if batch.sealed?.isNumbered == true {
            transactions?.lost(error, leavesGap: true, into: &effects)
            if queues[place].producer.id == producer.id { producer = .none }
        }
        settle(
            queues[place].name, batch.tickets, batch.byteCount, now - batch.since,
            .failure(error), into: &effects)
    }

    /// Why a partition's records are not delivered, as far as the brokers have reported it.
    private func obstacle(of queue: PartitionQueue) -> String? {
        if metadata.leaders(of: queue.name.topic) != nil, metadata.leader(of: queue.name) == nil {
            return "the partition has no leader"
        }
        return (queue.rejection ?? idRejection ?? transactions?.rejection)?.description
    }

    private mutating func expire(at now: Instant, into effects: inout [Effect]) {
        for place in queues.indices {
            while !queues[place].isInFlight, let first = queues[place].first,
                now >= first.since + settings.deliveryTimeout
            {
                let error = ClientError.timedOut(
                    "delivery to \(queues[place].name)", cause: obstacle(of: queues[place]))
                giveUp(place, error, at: now, into: &effects)
            }
        }
        for topic in unplaced.keys.sorted() {
            guard let batch = unplaced[topic], now >= batch.since + settings.deliveryTimeout else {
                continue
            }
            unplaced[topic] = nil
            let known = metadata.topics[topic]?.error ?? .none
            let error: ClientError =
                known == .none ? .timedOut("metadata of topic \(topic)") : .refused(known, topic)
            settle(
                NamedPartition(topic, -1), batch.tickets, batch.byteCount, now - batch.since,
                .failure(error), into: &effects)
        }
    }

    /// Gives up what a transaction that will not be committed has not sent. What was sent is still
    /// repeated: its sequence must not be missing.
    private mutating func abandon(at now: Instant, into effects: inout [Effect]) {
        transactions?.expire(at: now, into: &effects)
        guard let transactions, let error = transactions.abandonment else { return }
        for place in queues.indices {
            while !queues[place].isInFlight, let first = queues[place].first,
                first.sealed == nil || transactions.isOver
            {
                giveUp(place, error, at: now, into: &effects)
            }
        }
        for topic in unplaced.keys.sorted() {
            guard let batch = unplaced.removeValue(forKey: topic) else { continue }
            settle(
                NamedPartition(topic, -1), batch.tickets, batch.byteCount, now - batch.since,
                .failure(error), into: &effects)
        }
    }

    mutating func settle(
        _ partition: NamedPartition, _ tickets: [UInt64], _ size: Int, _ latency: Duration,
        _ result: Result<Offset, ClientError>, into effects: inout [Effect]
    ) {
        bufferedBytes -= size
        if case .failure(let error) = result {
            transactions?.lost(error, leavesGap: false, into: &effects)
        }
        effects.append(
            .delivered(
                Delivery(
                    partition: partition, tickets: tickets, byteCount: size, latency: latency,
                    result: result)))
    }
}
