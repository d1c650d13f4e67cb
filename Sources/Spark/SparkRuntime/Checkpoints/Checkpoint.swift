internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRuntime
internal import MillraceStreamCore
internal import QueryHost
internal import SQLEngine
internal import SQLValues
internal import SparkWire

extension TriggerLog: StatusRecord {}

/// The durable state of a streaming query, in the topics that its location names.
///
/// The triggers topic has two keys: `query` for the `QueryClaim` and `trigger` for the
/// `TriggerLog`. Keys that start with `source/` hold the entries of `StreamSource`s, and
/// `SourceJournal`, `SinkNote`, `StateStamps` and `ContextState` have further keys.
/// The state topic is the operators' changelog. A trigger's state changes and Kafka
/// output are kept back until it has ended, and are then written in one transaction with its log.
final class Checkpoint {
    /// The version of the file and of both topics.
    static let formatVersion = 1
    static let claimKey = Array("query".utf8)
    static let logKey = Array("trigger".utf8)
    private static let entryPrefix = Array("source/".utf8)

    /// The log as the last run or `save` left it.
    private(set) var storedLog = TriggerLog()
    private(set) var sinkNote = SinkNote()
    /// Whether `readLog` has found no earlier run.
    private(set) var isNew = false
    let location: CheckpointLocation
    private let topics: QueryTopics
    let client: TopicClient
    private let sink: KafkaSink?
    private let writer: TransactionWriter
    private let clusterID: String
    var claim: QueryClaim
    /// The lane count that `claim(with:)` copies the state to, if it must be copied.
    private var rescale: (lanes: Int32, compatibility: Compatibility)?
    /// Whether the commit markers of the last output may not be written yet.
    private var hasRecentOutput = false
    private(set) var storedEntries: [String: String] = [:]
    private var newEntries: [ProducerRecord] = []
    /// What `restoreContext` needs of the triggers topic.
    private var contextValues: [[UInt8]: [UInt8]] = [:]
    let contextState: ContextState
    /// Nil unless the log is embedded.
    private var stamps: StateStamps?
    private(set) lazy var journal = SourceJournal(topic: topics.triggers)

    var lanes: Int32 { rescale?.lanes ?? claim.lanes }
    var stateTopic: String { claim.stateTopics(at: location).state }

    var home: StateHome {
        StateHome(
            job: topics.job, name: location.name, advice: location.howToStartOver,
            topic: stateTopic,
            topicID: claim.stateTopicID, hasState: claim.hasState, lanes: lanes,
            logIdentity: location.isEmbedded ? EmbeddedLog.identity(in: location.name) : nil)
    }

    /// Whether the cluster lets executors write in the query's transactions.
    func canLend() throws -> Bool { try writer.canLend() }

    /// Fences earlier runs.
    init(
        _ location: CheckpointLocation, query: CompiledQuery, lanes: Int32, client: TopicClient,
        sink: KafkaSink?
    ) throws {
        self.location = location
        topics = location.topics
        self.client = client
        self.sink = sink
        claim = QueryClaim(query, lanes: lanes, at: location)
        contextState = ContextState(budget: query.query.settings.resources.memoryBytes)
        clusterID = try client.retrying { try client.clusterID() }
        do {
            try Self.prepareTriggersTopic(location, clusterID: clusterID, client)
            writer = try TransactionWriter(
                topics, options: sink?.producerOptions ?? .ofState, client: client)
        } catch let error as ClientError { throw Self.explain(error, location, client) }
    }

    /// Reads the log of earlier runs, and checks that the plan can continue from their state.
    /// - Parameter rescales: Whether the wanted number of lanes also applies to existing state.
    func readLog(
        to end: Int64, for query: CompiledQuery, settings: StreamingSettings, rescales: Bool
    ) throws {
        let lanes = claim.lanes
        guard let stored = try readTriggersTopic(to: end) else {
            if location.file.cluster != nil {
                throw Self.lost("topic \(topics.triggers) is empty", location)
            }
            try prepareStateTopic(exists: false)
            isNew = true
            return
        }

        let next = try stored.continued(by: query, lanes: lanes, at: location, settings: settings)
        claim = next.claim
        try prepareStateTopic(exists: stored.hasState)
        if stored.hasState, claim.hasState, try stamps?.match(statePartitions, of: self) == false {
            throw Self.lost(
                "its files are of different batches; stop the original query, and copy the whole "
                    + "directory again", location)
        }

        let target = rescales ? lanes : claim.lanes
        if claim.hasState, target != claim.lanes || next.dropsState {
            rescale = (target, next.compatibility)
        }
        if !next.changes.isEmpty, storedLog.batchID > 0 {
            client.cluster.warn(
                "the query has changed since its checkpoint \(location.name); "
                    + next.changes.joined(separator: "; "))
        }
    }

    /// Starts a new checkpoint at Spark's position. `claim(with:)` stores all of it at once.
    func takeOver(_ takeover: SparkTakeover, log: TriggerLog) {
        claim.sparkOrigin = takeover.origin
        storedLog = log
        storedEntries = takeover.entries
        add(takeover.entries.map { ($0.key, $0.value) })
    }

    /// Commits a part of the state that is taken over. No claim refers to its topic yet.
    /// - Parameter state: The changes of each lane.
    func commit(imported state: [StoredRows]) throws {
        try commit([.changelogMarker(in: logPartition)], bytes: state.sum(of: \.byteCount)) {
            try StateChanges.send(state, to: stateTopic, with: writer.producer, for: client)
        }
    }

    static func checkVersion(of json: [UInt8], in place: String) throws(SparkError) {
        guard let version = JSONTree(json[...], depthMax: 64)?["version"]?.integer,
            version != formatVersion
        else { return }
        throw SparkError(
            .runtime,
            "\(place) has checkpoint format \(version), but this version of Millrace reads format "
                + "\(formatVersion); run the version that wrote it")
    }

    // MARK: Opening

    private static func prepareTriggersTopic(
        _ location: CheckpointLocation, clusterID: String, _ client: TopicClient
    ) throws {
        let topics = location.topics
        let file = location.file
        if let cluster = file.cluster, cluster != clusterID {
            throw SparkError(
                .runtime,
                "the checkpoint \(location.name) belongs to cluster \(cluster)"
                    + "\(file.servers.map { " at \($0.escapedForDisplay())" } ?? ""), but "
                    + "\(client.cluster.address) is cluster \(clusterID); "
                    + "\(client.cluster.howToChange), or to start over, \(location.howToStartOver)")
        }
        let hasState = try !client.describe([topics.state]).isEmpty
        try require(
            topics.triggers, .checkpoints(topics.triggers), partitions: 1, id: file.topicID,
            exists: file.cluster != nil || hasState, location, client)
    }

    func prepareStateTopic(exists: Bool) throws {
        guard claim.hasState else { return }
        // A run that died before it claimed its new topic has left that behind.
        while try !exists && !client.describe([stateTopic]).isEmpty {
            claim.generation = (claim.generation ?? 0) + 1
        }
        try Self.require(
            stateTopic, .state(claim.stateTopics(at: location)), partitions: claim.lanes,
            id: claim.stateTopicID, exists: exists, location, client)
        claim.stateTopicID = client.topicID(of: stateTopic)
    }

    /// Creates a topic, or checks that it is still the one that an earlier run created.
    private static func require(
        _ topic: String, _ policy: TopicPolicy, partitions: Int32, id: String?, exists: Bool,
        _ location: CheckpointLocation, _ client: TopicClient
    ) throws {
        guard exists else {
            return _ = try client.createMissing(policy.newTopic(partitions: partitions))
        }
        // A broker that has just started may not know the topic yet.
        for _ in 0..<4 where try client.describe([topic]).isEmpty {
            try client.sleep(for: .milliseconds(250))
        }
        guard client.metadata[topic] != nil, id == nil || client.topicID(of: topic) == id else {
            throw lost("topic \(topic) was deleted", location)
        }
        let replaced = try client.retrying {
            try client.call { try await policy.enforce(with: $0) }
        }
        for setting in replaced {
            client.cluster.warn(
                "topic \(topic) had \(setting), which can delete state; it is compacted again")
        }
    }

    private func readTriggersTopic(to end: Int64) throws -> QueryClaim? {
        var values: [[UInt8]: [UInt8]] = [:]
        try read(logPartition, to: end) { fetched in
            _ = try Cluster.forEachRecord(in: fetched) { _, key, value in
                if let key, ContextState.isChunk(key) {
                    contextState.load(chunk: key, value: value)
                } else {
                    values[key.map { Array($0) } ?? []] = value.map { Array($0) }
                }
                return true
            }
        }
        if location.isEmbedded { stamps = StateStamps(values[StateStamps.key] ?? []) }
        guard let claimJSON = values[Self.claimKey] else { return nil }
        try Self.checkVersion(of: claimJSON, in: "topic \(topics.triggers)")
        guard let claim = try? QueryClaim.read(claimJSON), (1...256).contains(claim.lanes),
            let log = try? TriggerLog.read(values[Self.logKey] ?? [])
        else {
            throw Self.lost("topic \(topics.triggers) has a record that no query wrote", location)
        }
        storedLog = log
        sinkNote = SinkNote(in: values)
        storedLog.migratePatterns()
        journal.load(values)
        if values[ContextState.layoutKey] != nil { contextValues = values }
        for (key, value) in values where key.starts(with: Self.entryPrefix) {
            let name = String(decoding: key.dropFirst(Self.entryPrefix.count), as: UTF8.self)
            storedEntries[name] = String(decoding: value, as: UTF8.self)
        }
        return claim
    }

    /// The sets that earlier runs of a `StreamingContext` have stored.
    /// - Parameter layout: As in `ContextOptions`.
    func restoreContext(layout: [String]) throws -> [String: BlockSet] {
        defer { contextValues = [:] }
        let added = try ContextState.compare(
            layout, with: contextValues[ContextState.layoutKey], at: location)
        if !added.isEmpty, storedLog.batchID > 0 {
            client.cluster.warn(
                "the program has changed since its checkpoint \(location.name); new state starts "
                    + "empty: \(added.joined(separator: ", "))")
        }
        guard let sets = try contextState.restore(contextValues) else {
            throw Self.lost("topic \(topics.triggers) lacks a part of it", location)
        }
        return sets
    }

    /// The sources' entries that earlier runs have stored.
    func takeEntries() -> [String: String] {
        defer { storedEntries = [:] }
        return storedEntries
    }

    /// Commits a marker to each partition, and returns their offsets.
    func mark(_ partitions: [NamedPartition]) throws -> [Int64] {
        try commit(partitions.map { .changelogMarker(in: $0) })
    }

    func reader(of ranges: OffsetRanges) -> RangeReader {
        RangeReader(ranges, client, isolation: .readCommitted) {
            [location] in throw Self.lost($0, location)
        }
    }

    var logPartition: NamedPartition { NamedPartition(topics.triggers, 0) }

    var statePartitions: [NamedPartition] {
        (0..<(claim.hasState ? lanes : 0)).map { NamedPartition(stateTopic, $0) }
    }

    func read(
        _ partition: NamedPartition, to end: Int64, _ body: (FetchedRecords) throws -> Void
    ) throws {
        try reader(of: [partition: 0..<end]).read { fetched, _ in
            try body(fetched)
            return true
        }
    }

    /// Stores the plan and the starting offsets. Call it once.
    /// - Returns: the offset of a marker in the changelog of each lane.
    func claim(with log: TriggerLog) throws -> [Int64] {
        if let rescale { try copyState(to: rescale.lanes, rescale.compatibility) }
        let partitions = statePartitions
        let stamped = stamps?.stamp(partitions, batchID: log.batchID, log: logPartition) ?? []
        let own =
            stamped + newEntries + [
                record(Self.claimKey, try claim.json), record(Self.logKey, try log.json),
            ]
        let offsets = try commit(partitions.map { .changelogMarker(in: $0) } + own)
        storedLog = log
        newEntries = []
        try location.bind(
            cluster: clusterID, topicID: client.topicID(of: topics.triggers),
            servers: client.route.programServers)
        if let home = location.home, home.servers == nil || !client.route.isNamed,
            !home.record(client.cluster.address)
        {
            client.cluster.warn(
                "cannot record the cluster of the checkpoint \(location.name) in "
                    + "\(home.directory), so a run that cannot reach it may start over on another "
                    + "one; set XDG_STATE_HOME to a writable directory, or name the cluster with -b"
            )
        }
        deleteEarlierStateTopics()
        return offsets.dropLast(own.count)
    }

    // MARK: Writing

    /// Keeps entries of the sources for the next `save`. Nil deletes an entry.
    func add(_ entries: [(key: String, value: String?)]) {
        newEntries += entries.map { key, value in
            record(Self.entryPrefix + key.utf8, value.map { Array($0.utf8) })
        }
    }

    /// The records that store a log, with the entries that wait for one.
    private func records(of log: TriggerLog) throws -> [ProducerRecord] {
        newEntries += journal.takeRecords(isPlanned: log.isPlanned)
        return newEntries + [record(Self.logKey, try log.json)]
    }

    /// Commits the log of a planned trigger.
    func savePlan(_ log: TriggerLog) throws {
        try commit(try records(of: log))
        storedLog = log
        newEntries = []
    }

    /// Commits a trigger: its log, and the state changes and Kafka output of all processes.
    /// - Parameters:
    ///   - note: Nil keeps the stored one.
    ///   - context: The records of the `contextState`.
    /// - Returns: for this process's lanes with local copies, an offset that follows their changes.
    func save(
        _ log: TriggerLog, of query: QueryLanes, changes: StateChanges, note: SinkNote?,
        context: StoredRows?
    ) throws -> [Int32: Int64] {
        let state = try changes.take()
        let output = try sink?.takePending()
        let group = query.group
        let bytes =
            state.sum(of: \.byteCount) + (output?.byteCount ?? 0) + (group?.writtenBytes ?? 0)
            + (context?.byteCount ?? 0)
        let markers = CopyMarkers(of: query.driven, in: stateTopic) { state[$0].count > 0 }
        func writeOwn() throws {
            if let output { try sink?.send(output, with: writer.producer) }
            try StateChanges.send(state, to: stateTopic, with: writer.producer, for: client)
            guard let context else { return }
            try StateChanges.send(
                [context], to: topics.triggers, with: writer.producer, for: client)
        }
        let noted = note?.records(replacing: sinkNote).map { record($0.key, $0.value) } ?? []
        var nextStamps = stamps
        let stamped = nextStamps?.stamp(
            zip(statePartitions, state).filter { $1.count > 0 }.map(\.0), batchID: log.batchID,
            log: logPartition)
        var last = markers.records + noted
        last += (stamped ?? []) + (try records(of: log))
        let offsets = try commit(last, bytes: bytes, with: group, after: writeOwn)
        storedLog = log
        newEntries = []
        sinkNote = note ?? sinkNote
        stamps = nextStamps
        hasRecentOutput = (output?.count ?? 0) + (group?.outputRows ?? 0) > 0
        return markers.offsets(in: offsets)
    }

    /// Waits until readers of committed records see the output. A commit returns before its markers
    /// are written, but the next transaction cannot begin without them.
    func awaitVisibility() throws {
        if hasRecentOutput { try commit([record(Self.logKey, try storedLog.json)]) }
        hasRecentOutput = false
    }

    func close() { writer.close() }

    private func record(_ key: [UInt8], _ value: [UInt8]?) -> ProducerRecord {
        ProducerRecord(topic: topics.triggers, partition: 0, key: key, value: value)
    }

    @discardableResult
    func commit(
        _ records: [ProducerRecord], bytes: Int = 0, with group: LaneGroup? = nil,
        after body: () throws -> Void = {}
    ) throws -> [Int64] {
        do {
            return try writer.commit(records, bytes: bytes, with: group, after: body)
        } catch let error as ClientError {
            if case .refused(.unknownTopicOrPartition, _) = error,
                try client.describe([topics.triggers]).isEmpty
            {
                throw Self.lost("topic \(topics.triggers) was deleted", location)
            }
            throw Self.explain(error, location, client)
        }
    }

    // MARK: Errors

    private static func lost(_ cause: String, _ location: CheckpointLocation) -> SparkError {
        SparkError(
            .runtime,
            "the state of the checkpoint \(location.name) is lost: \(cause); to start over, "
                + location.howToStartOver)
    }

    static func explain(
        _ error: ClientError, _ location: CheckpointLocation, _ client: TopicClient
    ) -> SparkError {
        if error.isFenced {
            return SparkError(
                .runtime,
                "[CONCURRENT_STREAM_LOG_UPDATE] another process has taken over the checkpoint "
                    + "\(location.name), or a transaction timed out (\(error)); give each "
                    + "query its own checkpointLocation")
        }
        if "\(error)".contains("\(ErrorCode.coordinatorNotAvailable)") {
            return SparkError(
                .runtime,
                "cannot commit to the checkpoint \(location.name): \(error); "
                    + TransactionWriter.coordinatorAdvice)
        }
        let principal = client.cluster.job == nil ? " --principal User:NAME" : ""
        let fix =
            error.isAuthorizationFailure
            ? "grant access with `millrace acl grant --job \(location.topics.name)\(principal) "
                + "--input TOPIC --output TOPIC`"
            : "a restart continues after the last committed batch"
        return SparkError(
            .runtime, "cannot commit to the checkpoint \(location.name): \(error); \(fix)")
    }
}
