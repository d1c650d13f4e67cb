internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import QueryHost
internal import SparkWire

/// The state of a source's topics at one moment.
struct TopicSnapshot: Equatable, Sendable {
    /// The offset after the last readable record of each partition.
    var ends = Offsets()
    /// The ids of the topics that have one.
    var topicIDs: [String: String] = [:]
}

/// One query's requests for metadata and offsets. They are retried while brokers fail over.
final class TopicClient {
    private static let retryDelay = Duration.milliseconds(100)

    /// Change it only before the first request.
    var route: ClusterChoice.Route
    var cluster: SparkCluster { route.cluster }
    let isCancelled: @Sendable () -> Bool
    /// How long requests may fail before the query does.
    private let timeout: Duration
    /// The latest metadata of the topics that exist.
    private(set) var metadata: [String: MetadataResponse.Topic] = [:]

    init(_ cluster: SparkCluster, timeout: Duration, isCancelled: @escaping @Sendable () -> Bool) {
        route = .init(cluster: cluster)
        self.timeout = timeout
        self.isCancelled = isCancelled
    }

    /// A client for another thread.
    func sibling() -> TopicClient {
        let other = TopicClient(cluster, timeout: timeout, isCancelled: isCancelled)
        other.route = route
        other.metadata = metadata
        return other
    }

    /// Sends requests once.
    func call<Value: Sendable>(
        _ body: @escaping @Sendable (Admin) async throws -> Value
    ) throws -> Value {
        let admin = try cluster.connect().admin
        let value = try wait(unless: watchingResponse()) { try await body(admin) }
        cluster.hasResponded = true
        return value
    }

    func sleep(for duration: Duration) throws {
        try wait(unless: isCancelled) { try await Task.sleep(for: duration) }
    }

    /// Repeats `body` after retriable errors.
    func retrying<Value>(_ body: () throws -> Value) throws -> Value {
        let start = ContinuousClock.now
        while true {
            do { return try body() } catch let error as ClientError {
                try backOff(after: error, since: start)
            }
        }
    }

    /// Waits before the next attempt.
    /// - Throws: if another attempt cannot help, or the failures have lasted too long.
    func backOff(after error: ClientError, since start: ContinuousClock.Instant) throws {
        guard error.isRetriable else { throw error }
        guard cluster.hasResponded, .now - start < timeout else {
            throw SparkError(
                .runtime,
                "the cluster at \(cluster.address) is unavailable: \(error); check that it is "
                    + "running, or \(cluster.howToChange)" + (route.purpose.map { ". \($0)" } ?? "")
            )
        }
        if .now - start > SparkCluster.quietTime {
            cluster.notice("a Kafka request failed: \(error); retrying")
        }
        try sleep(for: Self.retryDelay)
    }

    /// Refreshes the metadata of topics, and returns the partitions of those that exist.
    @discardableResult
    func describe(_ names: [String]) throws -> [NamedPartition] {
        let found: [MetadataResponse.Topic]
        do {
            found = try retrying { try call { try await $0.readableTopics(names) } }
        } catch ClientError.refused(.topicAuthorizationFailed, _) {
            // The caller may be a sink, so the message must not speak of reading.
            throw ClientError.refused(
                .topicAuthorizationFailed, "no access to topic \(names.joined(separator: " or "))")
        }
        for name in names { metadata[name] = nil }
        return note(found)
    }

    private func note(_ topics: [MetadataResponse.Topic]) -> [NamedPartition] {
        for topic in topics { metadata[topic.name ?? ""] = topic }
        return Self.partitions(of: topics)
    }

    private static func partitions(of topics: [MetadataResponse.Topic]) -> [NamedPartition] {
        topics.flatMap { topic in
            topic.partitions.map { NamedPartition(topic.name ?? "", $0.partitionIndex) }
        }
    }

    func clusterID() throws -> String {
        try call { admin in
            var request = MetadataRequest()
            request.topics = []
            request.allowAutoTopicCreation = false
            return try await admin.ask(request, .metadata, as: MetadataResponse.self).clusterId
                ?? ""
        }
    }

    func topicID(of name: String) -> String? {
        metadata[name].flatMap { $0.topicId == .zero ? nil : "\($0.topicId)" }
    }

    /// A reader for the leaders of the latest metadata.
    func reader(over admin: Admin? = nil) throws -> PartitionReader {
        let (shared, settings) = try cluster.connect()
        return PartitionReader(
            admin ?? shared, topics: Array(metadata.values), timeout: settings.requestTimeout)
    }

    private func lookUp(
        _ partitions: [NamedPartition], at position: StartPosition, _ isolation: IsolationLevel
    ) throws -> Offsets {
        guard !partitions.isEmpty else { return [:] }
        let reader = try reader()
        return try wait(unless: watchingResponse()) {
            try await reader.offsets(partitions, at: position, isolation: isolation)
                .mapValues { try $0.get() }
        }
    }

    /// The offsets of those partitions that exist; -1 for a time after the last record.
    func offsets(
        of partitions: [NamedPartition], at position: StartPosition, _ isolation: IsolationLevel
    ) throws -> Offsets {
        guard !partitions.isEmpty else { return [:] }
        return try retrying {
            let existing = try describe(Set(partitions.map(\.topic)).sorted())
            return try lookUp(
                Set(partitions).intersection(existing).sorted(), at: position, isolation)
        }
    }

    func snapshot(of source: KafkaSourceOptions) throws -> TopicSnapshot {
        try retrying {
            let ends =
                try knownEnds(of: source)
                ?? lookUp(try partitions(of: source), at: .latest, source.isolation)

            var snapshot = TopicSnapshot(ends: ends)
            for topic in Set(ends.keys.map(\.topic)) {
                snapshot.topicIDs[topic] = topicID(of: topic)
            }
            return snapshot
        }
    }

    /// Requests the metadata and the ends of the known partitions in one round trip.
    /// - Returns: nil if the metadata has changed or a request has failed.
    private func knownEnds(of source: KafkaSourceOptions) throws -> Offsets? {
        let names = source.topics ?? []
        let known = metadata.filter { names.contains($0.key) }
        let partitions = try Self.partitions(of: Array(known.values)).filter(source.includes)
        guard !partitions.isEmpty else { return nil }

        let topics = PendingValue<Result<[MetadataResponse.Topic], ClientError>>()
        let ends = PendingValue<PartitionReader.Results<Int64>>()
        let reader = try reader()
        try cluster.connect().admin.describeTopics(names, then: topics.finish)
        reader.offsets(partitions, at: .latest, isolation: source.isolation, then: ends.finish)

        // The ends usually arrive last. Those of a replaced leader may never arrive.
        ends.waitBriefly()
        let response = try topics.wait(unless: watchingResponse()).get()

        // The caller repeats the requests, and reports their errors.
        guard let current = try? Admin.readable(response), current.count == known.count,
            current.allSatisfy({ known[$0.name ?? ""] == $0 })
        else { return nil }
        let found = try ends.wait(unless: watchingResponse())
        return try? found.mapValues { try $0.get() }
    }

    private func partitions(of source: KafkaSourceOptions) throws -> [NamedPartition] {
        guard let pattern = source.pattern else {
            return try describe(source.topics ?? []).filter(source.includes)
        }

        let all = try call { try await $0.listTopics() }.filter { !$0.isInternal }
        let names = try pattern.select(from: all.compactMap(\.name), program: cluster.name)
        return note(all.filter { names.contains($0.name ?? "") })
    }

    /// Finds the offsets of a source's start or end in all partitions of a snapshot.
    func offsets(
        at bound: KafkaSourceOptions.Bound, isStart: Bool, of source: KafkaSourceOptions,
        in snapshot: TopicSnapshot
    ) throws -> Offsets {
        var wanted: [NamedPartition: StartPosition]
        switch bound {
        case .latest: return snapshot.ends
        case .earliest: wanted = snapshot.ends.mapValues { _ in .earliest }
        case .time(let time): wanted = snapshot.ends.mapValues { _ in .time(Timestamp(time)) }
        case .times(let times): wanted = times.mapValues { .time(Timestamp($0)) }
        case .offsets(let offsets):
            wanted = offsets.mapValues {
                $0 == -2 ? .earliest : $0 < 0 ? .latest : .offset(Offset($0))
            }
        }
        guard Set(wanted.keys) == Set(snapshot.ends.keys) else {
            throw SparkError(
                .illegalArgument,
                "If \(isStart ? "starting" : "ending")Offsets contains specific offsets, you must "
                    + "specify all TopicPartitions. Use -1 for latest, -2 for earliest. Specified: "
                    + "\(wanted.keys.sorted()) Assigned: \(snapshot.ends.keys.sorted())")
        }
        var found = snapshot.ends
        for (position, partitions) in Dictionary(grouping: wanted.keys, by: { wanted[$0] }) {
            if case .offset(let offset) = position {
                for partition in partitions { found[partition] = offset.rawValue }
            } else if let position, position != .latest {
                for (partition, offset) in try offsets(
                    of: partitions, at: position, source.isolation)
                {
                    if offset >= 0 { found[partition] = offset }
                    guard offset < 0, isStart, source.requiresStartTime else { continue }
                    throw SparkError(
                        .runtime,
                        "No offset matched from request of topic-partition \(partition) and "
                            + "timestamp \(position.timestamp); to start at its end, set "
                            + "the option startingOffsetsByTimestampStrategy to latest")
                }
            }
        }
        return found
    }

    /// Fails or warns, as the source's option `failOnDataLoss` says.
    func reportDataLoss(_ cause: String, of source: KafkaSourceOptions) throws {
        let text = "Some data may have been lost because they are not available in Kafka any more"
        guard source.failsOnDataLoss else { return cluster.warn("\(text): \(cause)") }
        let fix =
            source.contextSource == nil
            ? "set the source option failOnDataLoss to false."
            : "add 'failOnDataLoss': 'false' to kafkaParams. To start over, use other fromOffsets "
                + "or a new path in getOrCreate."
        throw SparkError(.runtime, "\(text): \(cause). To continue without them, \(fix)")
    }
}
