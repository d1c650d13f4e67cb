internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreams

/// Fetches committed records into the input queues, with one task for each leader.
///
/// A `Consumer` cannot pause single partitions, which reading in the order of watermarks requires.
struct TopicFetcher: Sendable {
    /// How far one partition was fetched.
    struct Cursor: Sendable {
        var position: Int64
        /// The last stable offset when the query started.
        let firstEnd: Int64
        /// The last stable offset that is known.
        var end: Int64
        var hasCaughtUp = false
        /// Whether its next batch did not fit into a response with other partitions.
        var needsOwnFetch = false
    }

    typealias Cursors = [NamedPartition: Cursor]

    /// How long the leaders are used before the metadata is read again.
    private static let roundTime = Duration.seconds(2)

    let admin: Admin
    let timeout: Duration
    let isBounded: Bool
    let queues: InputQueues

    /// Finds the partitions of topics, with their start and end offsets.
    static func cursors(
        of topics: [String], starts: [String: StartingPoint], in cluster: Cluster
    ) throws(ShellError) -> Cursors {
        try cluster.read(topics) { reader, partitions in
            let ends = try await reader.committedOffsets(partitions, at: .latest)
            var cursors = Cursors()
            for topic in topics {
                let own = partitions.filter { $0.topic == topic }
                guard !own.isEmpty else {
                    throw ShellError(
                        "topic \(topic) does not exist; check the table's 'topic' option, or "
                            + "create it with `millrace topic create \(topic)`")
                }
                var positions = try await reader.committedOffsets(own, at: .earliest)
                switch starts[topic]?.kind {
                case nil, .earliest: break
                case .latest: positions = ends
                case .time(let time):
                    positions = try await reader.committedOffsets(own, at: .time(time))
                case .offsets(let offsets):
                    for partition in own {
                        positions[partition] = offsets[Int(partition.index)] ?? positions[partition]
                    }
                }
                for partition in own {
                    let (start, end) = (positions[partition] ?? -1, ends[partition] ?? 0)
                    cursors[partition] = Cursor(
                        position: start < 0 ? end : start, firstEnd: end, end: end)
                }
            }
            return cursors
        }
    }

    /// Fetches until the input ends, the queues are closed, or the cluster fails for too long.
    func run(_ initial: Cursors) async {
        var cursors = initial
        for (partition, var cursor) in initial {
            deliver(nil, of: partition, &cursor)
            cursors[partition] = cursor
        }
        var known = Set(initial.keys)
        var failingSince: ContinuousClock.Instant?
        while !queues.isClosed, cursors.values.contains(where: isOpen) {
            let started = ContinuousClock.now
            guard let (subject, error) = await round(&cursors, known: &known) else {
                failingSince = nil
                continue
            }
            if case .refused(.offsetOutOfRange, _) = error {
                return queues.fail(
                    ShellError(
                        "cannot read \(subject): the offset is out of range; the records were "
                            + "deleted, or the table's start offset does not exist"))
            }
            let since = failingSince ?? started
            guard error.isRetriable, .now < since + timeout else {
                return queues.fail(ShellError("cannot read \(subject): \(error)"))
            }
            if failingSince == nil { queues.warn("cannot read \(subject): \(error); retrying") }
            failingSince = since
            try? await Task.sleep(for: .milliseconds(200))
        }
    }

    private func isOpen(_ cursor: Cursor) -> Bool { !isBounded || !cursor.hasCaughtUp }

    private typealias Failure = (subject: String, error: ClientError)

    /// Finds the leaders, and fetches from each of them for `roundTime`.
    private func round(_ cursors: inout Cursors, known: inout Set<NamedPartition>) async -> Failure?
    {
        let names = Set(cursors.keys.map(\.topic)).sorted()
        let topics: [MetadataResponse.Topic]
        do { topics = try await admin.readableTopics(names) } catch {
            return (names.joined(separator: ", "), error)
        }
        var leaders: [NamedPartition: Int32] = [:]
        for topic in topics {
            for part in topic.partitions {
                let partition = NamedPartition(topic.name ?? "", part.partitionIndex)
                leaders[partition] = part.leaderId
                guard known.insert(partition).inserted, !isBounded else { continue }
                queues.warn("partition \(partition) is new; restart the query to read it")
            }
        }
        if let name = names.first(where: { name in !topics.contains { $0.name == name } }) {
            return (name, .refused(.unknownTopicOrPartition, "the topic was deleted"))
        }
        let reader = PartitionReader(admin, topics: topics, timeout: timeout)
        let shares = Dictionary(grouping: cursors) { leaders[$0.key] }.values.map {
            Cursors(uniqueKeysWithValues: $0.map { ($0.key, $0.value) })
        }
        var failure: Failure?
        await withTaskGroup(of: (Cursors, Failure?).self) { group in
            for share in shares {
                group.addTask {
                    var own = share
                    let failure = await follow(&own, reader)
                    return (own, failure)
                }
            }
            for await (own, problem) in group {
                cursors.merge(own) { $1 }
                failure = failure ?? problem
            }
        }
        return failure
    }

    /// Fetches the partitions of one leader.
    private func follow(_ cursors: inout Cursors, _ reader: PartitionReader) async -> Failure? {
        let deadline = ContinuousClock.now + Self.roundTime
        var pauses = 0
        if !isBounded {
            // A response does not tell a partition without records from one with a large batch.
            let ends = await reader.offsets(
                Array(cursors.keys), at: .latest, isolation: .readCommitted)
            for case (let partition, .success(let end)) in ends { cursors[partition]?.end = end }
        }
        while !queues.isClosed, .now < deadline, cursors.values.contains(where: isOpen) {
            var wanted = cursors.filter { isOpen($1) && queues.hasRoom(for: $0) }
            let isBehind = wanted.values.contains { $0.position < $0.end }
            // A long poll for partitions at their end would delay those whose queues are full.
            let isAnyFull = wanted.count < cursors.values.count(where: isOpen)
            if wanted.isEmpty || !isBehind && isAnyFull && pauses < 20 {
                pauses += 1
                try? await Task.sleep(for: .milliseconds(min(pauses, 50)))
                continue
            }
            pauses = 0
            if let (partition, cursor) = wanted.first(where: { $1.needsOwnFetch }) {
                wanted = [partition: cursor]
            }
            if let failure = await fetch(wanted, &cursors, reader) { return failure }
        }
        return nil
    }

    private func fetch(
        _ wanted: Cursors, _ cursors: inout Cursors, _ reader: PartitionReader
    ) async -> Failure? {
        let extents = wanted.mapValues {
            PartitionReader.Extent(offset: $0.position, bytes: queues.fetchBytes)
        }
        var failure: Failure?
        for (partition, result) in await reader.fetch(extents, isolation: .readCommitted) {
            guard var cursor = cursors[partition] else { continue }
            let (isBehind, place) = (cursor.position < cursor.end, cursor.position)
            cursor.needsOwnFetch = false
            switch result {
            case .success(.records(let fetched)): deliver(fetched, of: partition, &cursor)
            case .success(.deferred): cursor.needsOwnFetch = isBehind
            case .success(.empty):
                guard isBehind else { break }
                failure = ("\(partition)@\(place)", .timedOut("records before \(cursor.end)"))
            case .failure(let error): failure = ("\(partition)@\(place)", error)
            }
            cursors[partition] = cursor
            // A partition that cannot be read may have records, so it must not become idle.
            let isUnread = (try? result.get()) == nil || cursor.position < cursor.end
            queues.add([], to: partition, isBehind: isUnread)
        }
        return failure
    }

    private func deliver(
        _ fetched: FetchedRecords?, of partition: NamedPartition, _ cursor: inout Cursor
    ) {
        var items: [InputQueues.Item] = []
        if let fetched {
            cursor.position = fetched.next.rawValue
            items = [.records(isBounded ? fetched.prefix(upTo: Offset(cursor.firstEnd)) : fetched)]
        }
        if !cursor.hasCaughtUp, cursor.position >= cursor.firstEnd {
            cursor.hasCaughtUp = true
            items += isBounded ? [.caughtUp, .end] : [.caughtUp]
        }
        queues.add(items, to: partition, isBehind: cursor.position < cursor.end)
    }
}
