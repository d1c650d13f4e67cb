internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore
internal import SparkWire

extension PositionLog {
    static func newID() -> String { UInt64.random(in: 0 ... .max).padded(16, radix: 16) + "/" }
}

/// Finds out how far the sources of a streaming query can be read.
final class StreamSources {
    /// A new leader can report old metadata for a moment, so a loss is confirmed first.
    private static let lossChecks = 4
    /// More records than this do not wait for the interval of a sink.
    private static let backlogRecords: Int64 = 500_000

    let all: [KafkaSource]
    let others: [StreamTable]
    private let isLimited: Bool
    private let stopsAtEnd: Bool
    /// The latest state of each source's topics.
    private(set) var snapshots: [TopicSnapshot]
    /// That of the checkpoint's cluster.
    private let queryClient: TopicClient
    private var limits: [ReadLimit]
    /// What each source has last committed to its consumer group.
    private var groupOffsets: [Int: Offsets] = [:]
    /// By the address of a source's cluster.
    private var positionGroups: [String: PositionGroup] = [:]

    init(
        _ sources: [KafkaSource], others: [StreamTable], trigger: StreamingQuery.Trigger,
        client: TopicClient
    ) {
        self.others = others
        isLimited = trigger != .once
        stopsAtEnd = trigger == .once || trigger == .availableNow
        all = sources
        queryClient = client
        snapshots = sources.map { _ in TopicSnapshot() }
        limits = sources.map(\.options).map {
            switch trigger {
            case .once: ReadLimit()
            case .availableNow: ReadLimit(maximum: $0.offsetsPerTriggerMax)
            case .processingTime, .paced, .fastest:
                ReadLimit(
                    maximum: $0.offsetsPerTriggerMax, minimum: $0.offsetsPerTriggerMin,
                    delayMax: $0.triggerDelayMax, partitionMaximum: $0.partitionMaximum)
            }
        }
    }

    /// Finds each source's `SourceLog.cluster` and its stored position, which is nil for a new one.
    /// - Throws: if a source would continue at the offsets of another cluster.
    func positions(in log: TriggerLog) throws -> [(cluster: String?, stored: SourceLog?)] {
        let clusters = try all.map { try $0.client.clusterIdentity(unlessOf: queryClient) }
        let found = log.sources(named: all.map(\.options.summary), in: clusters)
        return try all.indices.map { index in
            let source = all[index]
            let cluster = clusters[index]
            guard let stored = found[index], stored.cluster != cluster,
                try stored.offsets.keys.contains(where: source.options.includes)
            else { return (cluster, found[index]) }
            let own = try queryClient.clusterIdentity()
            throw SparkError(
                .runtime,
                "the checkpoint has the offsets of \(source.options.summary) in cluster "
                    + "\(stored.cluster ?? own), but the source now reads cluster "
                    + "\(cluster ?? own) at \(source.client.cluster.address); restore its "
                    + "\(KafkaEndpoint.addressKey) and spark.millrace.kafka.servers, or use a new "
                    + "checkpointLocation")
        }
    }

    /// Gives every source its position: the stored one, or that of its starting options.
    func open(_ log: inout TriggerLog) throws {
        log.sources = try zip(all, positions(in: log)).map { member, position in
            if position.stored?.searchesNames == false { try anchorPattern(of: member) }

            let source = member.options
            let client = member.client
            if var stored = position.stored {
                if let partition = try stored.offsets.keys.filter({ try !source.includes($0) })
                    .min()
                {
                    try client.reportDataLoss(
                        "the checkpoint has an offset for \(partition), which the source no "
                            + "longer reads", of: source)
                }
                try stored.keep(source.includes)
                stored.searchesNames = source.pattern?.searchesNames
                stored.cluster = position.cluster
                return stored
            }
            let snapshot = try client.snapshot(of: source)
            if let missing = source.missingInput(in: snapshot) {
                client.cluster.warn(
                    "\(missing) does not exist; the query reads it once it is created")
            }
            var offsets = try client.offsets(
                at: source.start, isStart: true, of: source, in: snapshot)
            if let group = source.group {
                offsets = try client.continuing(offsets, of: group, source, in: snapshot)
            }
            var new = SourceLog(name: source.summary, offsets: offsets, topicIDs: snapshot.topicIDs)
            new.cluster = position.cluster
            new.searchesNames = source.pattern?.searchesNames
            return new
        }
    }

    /// A running query must not start to read further topics, such as its own output.
    private func anchorPattern(of source: KafkaSource) throws {
        guard source.options.pattern != nil else { return }

        let inSpark = try source.client.snapshot(of: source.options).ends.keys
        source.options.pattern?.searchesNames = false

        guard let other = try inSpark.filter({ try !source.options.includes($0) }).min() else {
            return
        }
        source.client.cluster.warn(
            "the checkpoint pins that subscribePattern must match a whole name, so the query "
                + "skips topic \(other.topic); to read it, extend the pattern with .*")
    }

    /// Opens the sources other than Kafka. Each continues its stored position.
    func openOthers(
        _ log: inout TriggerLog, checkpoint: Checkpoint?, wake: @escaping @Sendable () -> Void
    ) throws {
        let entries = checkpoint?.takeEntries() ?? [:]
        let known = log.positions(named: others.map(\.source.name))
        log.positions = try zip(others.map(\.source), known).map { source, stored in
            let id = stored?.id ?? PositionLog.newID()
            var context = SourceContext(plannedEnd: stored?.planned, entries: [:], wake: wake)
            context.entries = stored?.entries(in: entries) ?? [:]
            context.stopsAtEnd = stopsAtEnd
            let ordinal = others.prefix { $0.source !== source }.count {
                $0.source.name == source.name
            }
            context.store = checkpoint.map { checkpoint in
                SourceStore(
                    owner: "\(checkpoint.location.topics.job) \(ordinal)", id: id,
                    journal: checkpoint.journal
                ) { try checkpoint.commit($0) }
            }
            let position = try source.open(at: stored?.committed, context)
            // A source that cannot continue from its position cannot repeat a trigger either.
            let planned = position == stored?.committed ? stored?.planned : nil
            return PositionLog(name: source.name, id: id, committed: position, planned: planned)
        }
    }

    /// What the checkpoint must store with the planned trigger.
    func takeEntries(_ log: TriggerLog) -> [(key: String, value: String?)] {
        zip(others, log.positions).flatMap { table, position in
            table.source.takeEntries().map { (position.id + $0, $1) }
        }
    }

    /// Stores the offsets of a committed trigger in the sources' consumer groups.
    func commitGroups(_ log: TriggerLog) throws {
        for (index, source) in all.enumerated() {
            guard let group = source.options.group else { continue }
            let offsets = log.sources[index].offsets
            if offsets != groupOffsets[index] { try source.client.commit(offsets, to: group) }
            groupOffsets[index] = offsets
        }
    }

    /// Tells the clusters of the sources where a query with a checkpoint would continue.
    /// - Parameter job: `NAME.QUERY`, which names the group.
    func reportPositions(_ log: TriggerLog, of job: String) {
        let sources = zip(all, log.sources).filter { $0.0.options.group == nil }
        for (address, own) in Dictionary(grouping: sources, by: \.0.client.cluster.address) {
            if positionGroups[address] == nil,
                let admin = try? own[0].0.client.cluster.connect().admin
            {
                positionGroups[address] = PositionGroup(job, admin: admin)
            }
            positionGroups[address]?.update(
                own.reduce(into: Offsets()) { $0.merge($1.1.offsets, uniquingKeysWith: min) })
        }
    }

    func finishReports() {
        for group in positionGroups.values { group.finish() }
    }

    /// As in `StreamSource.isDrained`. Every source is asked, so that their waits overlap.
    func isDrained(request: Int) -> Bool {
        others.count { !$0.source.isDrained(request: request) } == 0
    }

    /// Looks up the partitions and their ends.
    func refresh(_ log: TriggerLog) throws {
        for table in others { try table.source.refresh() }
        for (index, source) in all.map(\.options).enumerated() {
            let client = all[index].client
            snapshots[index] = try client.snapshot(of: source)
            for _ in 1..<Self.lossChecks
            where !log.sources[index].losses(in: snapshots[index]).isEmpty {
                try client.sleep(for: .milliseconds(500))
                snapshots[index] = try client.snapshot(of: source)
            }
            if let loss = log.sources[index].losses(in: snapshots[index]).first {
                try client.reportDataLoss(loss, of: source)
            }
        }
    }

    /// Plans a trigger within the latest snapshots, unless one is planned.
    /// - Parameter needsData: As in `TriggerLog.plan`.
    /// - Returns: whether there is a trigger to run.
    func plan(_ log: inout TriggerLog, now: Int64, needsData: Bool) throws -> Bool {
        guard !log.isPlanned else { return true }
        var ends: [Offsets] = []
        for (index, snapshot) in snapshots.enumerated() {
            let new = log.sources[index].newPartitions(in: snapshot)
            let source = all[index]
            let starts = try source.client.offsets(of: new, at: .earliest, source.options.isolation)
            try reportMissedRecords(before: starts, of: source)
            log.sources[index].follow(snapshot, starts: starts)
            ends.append(
                limits[index].ends(from: log.sources[index].offsets, to: snapshot.ends, now: now))
        }
        let positions = try zip(others, log.positions).map {
            try $0.source.end(after: $1.committed, isLimited: isLimited)
        }
        let waits = all.isEmpty && others.allSatisfy(\.source.waitsForData)
        return log.plan(
            ends: ends, positionEnds: positions, now: now, startsEmpty: !waits,
            needsData: needsData)
    }

    /// As in Structured Streaming, a partition that a query has not seen must start at offset 0.
    private func reportMissedRecords(before starts: Offsets, of source: KafkaSource) throws {
        guard source.options.contextSource == nil else { return }

        for (partition, start) in starts.sorted(by: { $0.key < $1.key }) where start > 0 {
            try source.client.reportDataLoss(
                "the added partition \(partition) starts at offset \(start) instead of 0",
                of: source.options)
        }
    }

    /// Whether a limit has kept known rows out of the last trigger.
    func hasBacklog(after log: TriggerLog) -> Bool {
        others.contains { $0.source.hasBacklog }
            || unreadRecords(after: log).contains { $0 > 0 }
    }

    /// Whether the input that has waited this long for a sink's interval should not wait longer.
    func isDue(after waited: Duration, _ log: TriggerLog) -> Bool {
        others.contains { $0.source.isDue(after: waited) }
            || zip(unreadRecords(after: log), limits).contains { count, limit in
                count > min(limit.maximum ?? .max, Self.backlogRecords)
            }
    }

    /// For each Kafka source, within the latest snapshots.
    private func unreadRecords(after log: TriggerLog) -> [Int64] {
        zip(log.sources, snapshots).map { source, snapshot in
            source.offsets.reduce(0) { $0 + max((snapshot.ends[$1.key] ?? 0) - $1.value, 0) }
        }
    }

    /// The input of the planned trigger.
    func feeds(of log: TriggerLog) -> [any LaneFeed] {
        let scans = zip(others, log.positions).filter { $1.committed != $1.end }.flatMap {
            table, position in
            table.scans.map { topic, columns in
                RowFeed.Source(
                    topic: topic, isShared: table.source.isShared,
                    makeReader: {
                        try table.source.reader(
                            from: position.committed, to: position.end, columns: columns)
                    })
            }
        }
        let topics = zip(log.sources, all).map { KafkaFeed($0.ranges, of: $1) }
        return topics + [RowFeed(scans, stopsEarly: false)]
    }

    /// The rows that the lanes have read from each of `all`, and then of `others`.
    func rowCounts(in query: QueryLanes) -> [Int] {
        all.map { query.rowCount(of: $0.virtualTopic) }
            + others.map { $0.scans.first.map { query.rowCount(of: $0.topic) } ?? 0 }
    }

    /// Explains in the background why committed records may not arrive.
    func warnAboutOpenTransactions() throws {
        for (source, snapshot) in zip(all, snapshots)
        where source.options.isolation == .readCommitted {
            let cluster = source.client.cluster
            let partitions = Array(snapshot.ends.keys)
            let admin = try cluster.connect().admin
            Task.detached {
                for found in (try? await admin.blockingTransactions(in: partitions)) ?? [] {
                    cluster.warn(found.description)
                }
            }
        }
    }
}
