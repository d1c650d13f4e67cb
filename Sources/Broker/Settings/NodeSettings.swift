package import Metadata
package import MillraceBase

/// The settings of a node as plain values: what `Server` and the cores are given. Nothing below
/// `Broker` sees a key's name.
package struct NodeSettings: Sendable {
    /// Sockets and connections.
    package struct Network: Sendable {
        package var sendBufferBytes: Int
        package var receiveBufferBytes: Int
        package var requestBytesMax: Int
        package var backlog: Int
        /// As the file has them: the cluster's metadata may say otherwise.
        package var limits: ConnectionLimits
        /// nil: connections are never closed for being idle.
        package var idle: Duration?
        /// Bytes of requests that the node holds.
        package var queuedRequestBytesMax: Int
        /// Unsent bytes of a connection.
        package var unsentBytesMax: Int
    }

    /// The classic groups.
    package struct Groups: Sendable {
        package var offsetsTopicPartitions: Int32
        package var offsetsTopicReplicationFactor: Int16
        package var offsetsTopicSegmentBytes: Int
        package var offsetMetadataBytesMax: Int
        package var offsetsRetention: Duration
        /// Whether `offsets.retention.minutes` is unset.
        package var keepsOffsetsInLog: Bool
        package var offsetsRetentionCheckInterval: Duration
        package var offsetsCommitTimeout: Duration
        package var sessionTimeoutMin: Duration
        /// The minimum for job groups: one second, unless the operator has set a minimum.
        package var jobSessionTimeoutMin: Duration
        package var sessionTimeoutMax: Duration
        package var initialRebalanceDelay: Duration
        package var membersMax: Int
    }

    package struct Transactions: Sendable {
        package var timeoutMaxMs: Int32
        package var timeoutCheckInterval: Duration
        package var idExpiration: Duration
        package var expiryCheckInterval: Duration
        /// How long the record of a completed transaction waits for the id's next one, with which
        /// it then shares a sync.
        package var completionDelay = Duration.seconds(2)
    }

    /// Work that the logs have done from time to time.
    package struct LogWork: Sendable {
        package var retentionCheckInterval: Duration
        package var initialDelay: Duration
        package var recoveryPointInterval: Duration
        package var startOffsetInterval: Duration
        /// `log.cleaner.enable`
        package var cleans: Bool
        package var cleaningInterval: Duration
    }

    package var nodeID: NodeID
    package var roles: Roles
    package var rack: String?
    package var listeners: [ListenerSettings]
    /// Empty on a node that is no broker.
    package var interBrokerListener: String
    /// How this broker reaches others; nil on a node that is no broker.
    package var interBroker: Link?
    /// How this node reaches controllers; nil where a sole node names no listener for them.
    package var controller: Link?
    /// Absolute or relative paths, without repetition.
    package var logDirectories: [String]
    /// The entry of `logDirectories` that holds the metadata log.
    package var metadataDirectory: String
    /// `metadata.log.dir`, if it is not one of `logDirectories`. Nothing is stored there.
    package var ignoredMetadataDirectory: String?
    package var formatsEmptyDirectory: Bool
    /// Of the cluster that an empty directory is formatted for; nil: a sole node draws one.
    package var clusterID: String?
    /// Event loops; 0 leaves it to the number of processors.
    package var shards: Int
    package var diskThreads: Int
    /// `millrace.journal.file.bytes`
    package var journalFileBytes: Int64
    /// nil: no HTTP.
    package var http: (host: String, port: UInt16)?
    package var metricsTokenFile: String
    package var logLevel: LogLevel
    /// nil: as the descriptor is.
    package var logFormat: LogFormat?

    package var createsTopics: Bool
    package var deletesTopics: Bool
    package var partitionsDefault: Int32
    /// Nil if `default.replication.factor` is not set.
    package var replicationFactorDefault: Int16?
    /// `millrace.acks.leader.only`
    package var acknowledgesAtLeader: Bool
    package var requestTimeout: Duration
    package var fetchBytesMax: Int
    package var fetchSessionsMax: Int
    /// `millrace.request.decoded.max.bytes`
    package var decodedBytesMax: Int
    /// Set only in tests of a mixed cluster.
    package var imitatedRelease: KafkaRelease?
    package var describedPartitionsMax: Int
    package var verifiesFetch: Bool
    package var topicsWithMetrics: [String]
    package var network: Network
    package var groups: Groups
    package var transactions: Transactions
    package var logWork: LogWork
    package var quorum: Quorum
    package var replication: Replication
    package var elections: Elections
    /// Nil without tiered storage.
    package var remote: RemoteSettings?
    package var security = SecuritySettings()
    /// Whence all this comes, for DescribeConfigs and the defaults of topics.
    package var config: ServerConfig
    /// Lines to log at the start.
    package var warnings: [String]

    /// What `queued.max.request.bytes` of −1 means here: Kafka's "no limit" would let a few peers
    /// fill the memory.
    static let queuedRequestBytesDefault = 256 << 20

    /// Derives the values; what needs several keys is checked here.
    package init(_ config: ServerConfig) throws(ConfigError) {
        self.config = config
        warnings = config.warnings
        nodeID = try Self.nodeID(config)
        roles = try Self.roles(config)
        rack = config.text("broker.rack")
        listeners = try ListenerSettings.all(of: config, roles: roles)
        interBroker = try Self.interBroker(config, listeners)
        interBrokerListener = interBroker?.listener ?? ""
        logDirectories = try Self.directories(config)
        let separate = config.text("metadata.log.dir").flatMap { $0.isEmpty ? nil : $0 }
        let same = logDirectories.first { path in
            separate.map { [$0, $0 + "/"].contains(path) || $0 == path + "/" } ?? false
        }
        metadataDirectory = same ?? logDirectories[0]
        ignoredMetadataDirectory = same == nil ? separate : nil
        formatsEmptyDirectory =
            config.boolean("millrace.storage.format")
            || config.containerClusterID != nil && config.explicit["millrace.storage.format"] == nil
        clusterID = config.text("millrace.cluster.id")
        shards = config.int("millrace.shards")
        journalFileBytes = Int64(config.int("millrace.journal.file.bytes"))
        diskThreads = config.int("millrace.disk.threads")
        http = try Self.http(config)
        metricsTokenFile = config.text("millrace.http.token.file") ?? ""
        logLevel = config.text("millrace.log.level").flatMap(LogLevel.init) ?? .info
        switch config.text("millrace.log.format") {
        case "text": logFormat = .text
        case "json": logFormat = .json
        default: logFormat = nil
        }
        createsTopics = config.boolean("auto.create.topics.enable")
        deletesTopics = config.boolean("delete.topic.enable")
        partitionsDefault = Int32(clamping: config.int("num.partitions"))
        replicationFactorDefault = config.explicit["default.replication.factor"].map { _ in
            Int16(clamping: config.int("default.replication.factor"))
        }
        acknowledgesAtLeader = config.boolean("millrace.acks.leader.only")
        requestTimeout = config.milliseconds("request.timeout.ms")
        fetchBytesMax = config.int("fetch.max.bytes")
        decodedBytesMax = config.int("millrace.request.decoded.max.bytes")
        imitatedRelease = config.text("millrace.test.kafka.release").flatMap(KafkaRelease.init)
        fetchSessionsMax = config.int("max.incremental.fetch.session.cache.slots")
        describedPartitionsMax = config.int("max.request.partition.size.limit")
        verifiesFetch = config.boolean("millrace.fetch.verify")
        topicsWithMetrics = config.list("millrace.metrics.topics")
        network = try Network(config)
        groups = try Groups(config)
        transactions = Transactions(config)
        logWork = LogWork(config)
        quorum = try Quorum(config)
        replication = Replication(config)
        elections = Elections(config)
        try checkRoles()
        if !isSole || listeners.contains(where: \.isController) {
            controller = try Self.controllerLink(config, listeners: isSole ? listeners : [])
        }
        try readSecurity()
        try readRemote()
        try audit()
    }

    static func nodeID(_ config: ServerConfig) throws(ConfigError) -> NodeID {
        let old = config.explicit["broker.id"]
        guard let given = config.explicit["node.id"] ?? old, case .integer(let id) = given, id >= 0
        else { throw ConfigError("node.id is missing: set it to a unique id, 0 or greater") }
        if let old, old != given {
            throw ConfigError("You must set `node.id` to the same value as `broker.id`.")
        }
        return NodeID(Int32(clamping: id))
    }

    static func interBroker(
        _ config: ServerConfig, _ listeners: [ListenerSettings]
    ) throws(ConfigError) -> Link? {
        let clients = listeners.filter { !$0.isController }
        let found: ListenerSettings?
        if let name = config.text("inter.broker.listener.name") {
            found = clients.first { $0.name == name.uppercased() }
            if found == nil, !clients.isEmpty {
                throw ConfigError(
                    "inter.broker.listener.name=\(name) is not a broker listener: use one of "
                        + clients.map(\.name).joined(separator: ", "))
            }
        } else {
            let wanted = config.text("security.inter.broker.protocol")
            found = clients.first { $0.securityProtocol.rawValue == wanted } ?? clients.first
        }
        return found.map {
            Link(listener: $0.name, securityProtocol: $0.securityProtocol, tls: $0.tls)
        }
    }

    static func directories(_ config: ServerConfig) throws(ConfigError) -> [String] {
        let given = config.explicit["log.dirs"] != nil ? "log.dirs" : "log.dir"
        var directories: [String] = []
        for directory in config.list(given) where !directory.isEmpty {
            if directories.contains(directory) {
                throw ConfigError("\(given): \(directory) is listed more than once")
            }
            directories.append(directory)
        }
        if directories.isEmpty { throw ConfigError("\(given) is empty: set a data directory") }
        return directories
    }

    static func http(
        _ config: ServerConfig
    ) throws(ConfigError) -> (host: String, port: UInt16)? {
        guard let text = config.text("millrace.http.listener"), !text.isEmpty else { return nil }
        return try Endpoint.hostAndPort(text, key: "millrace.http.listener")
    }
}

extension ServerConfig {
    /// A setting in milliseconds that has a default.
    func milliseconds(_ name: String) -> Duration { .milliseconds(integer(name) ?? 0) }
}

extension NodeSettings.Network {
    init(_ config: ServerConfig) throws(ConfigError) {
        sendBufferBytes = config.int("socket.send.buffer.bytes")
        receiveBufferBytes = config.int("socket.receive.buffer.bytes")
        requestBytesMax = config.int("socket.request.max.bytes")
        backlog = config.int("socket.listen.backlog.size")
        limits = try ConnectionLimits(config.value)
        let idle = config.int("connections.max.idle.ms")
        self.idle = idle < 0 ? nil : .milliseconds(idle)
        let queued = config.int("queued.max.request.bytes")
        queuedRequestBytesMax = queued > 0 ? queued : NodeSettings.queuedRequestBytesDefault
        unsentBytesMax = config.int("millrace.connection.unsent.max.bytes")
    }
}

extension NodeSettings.Groups {
    init(_ config: ServerConfig) throws(ConfigError) {
        offsetsTopicPartitions = Int32(clamping: config.int("offsets.topic.num.partitions"))
        offsetsTopicReplicationFactor = Int16(
            clamping: config.int("offsets.topic.replication.factor"))
        offsetsTopicSegmentBytes = config.int("offsets.topic.segment.bytes")
        offsetMetadataBytesMax = config.int("offset.metadata.max.bytes")
        offsetsRetention = .seconds(config.int("offsets.retention.minutes") * 60)
        keepsOffsetsInLog = config.explicit["offsets.retention.minutes"] == nil
        offsetsRetentionCheckInterval = config.milliseconds("offsets.retention.check.interval.ms")
        offsetsCommitTimeout = config.milliseconds("offsets.commit.timeout.ms")
        sessionTimeoutMin = config.milliseconds("group.min.session.timeout.ms")
        let hasMinimum = config.given.contains { $0.key == "group.min.session.timeout.ms" }
        jobSessionTimeoutMin = hasMinimum ? sessionTimeoutMin : .seconds(1)
        sessionTimeoutMax = config.milliseconds("group.max.session.timeout.ms")
        initialRebalanceDelay = config.milliseconds("group.initial.rebalance.delay.ms")
        membersMax = config.int("group.max.size")
        if sessionTimeoutMin > sessionTimeoutMax {
            throw ConfigError(
                "group.min.session.timeout.ms is greater than group.max.session.timeout.ms")
        }
    }
}

extension NodeSettings.Transactions {
    init(_ config: ServerConfig) {
        timeoutMaxMs = Int32(clamping: config.int("transaction.max.timeout.ms"))
        timeoutCheckInterval = config.milliseconds(
            "transaction.abort.timed.out.transaction.cleanup.interval.ms")
        idExpiration = config.milliseconds("transactional.id.expiration.ms")
        expiryCheckInterval = config.milliseconds(
            "transaction.remove.expired.transaction.cleanup.interval.ms")
    }
}

extension NodeSettings.LogWork {
    init(_ config: ServerConfig) {
        retentionCheckInterval = config.milliseconds("log.retention.check.interval.ms")
        initialDelay = config.milliseconds("log.initial.task.delay.ms")
        // Kafka takes 0 here; a loop that does nothing else would be the answer.
        let least = Duration.milliseconds(100)
        recoveryPointInterval = max(
            least, config.milliseconds("log.flush.offset.checkpoint.interval.ms"))
        startOffsetInterval = max(
            least, config.milliseconds("log.flush.start.offset.checkpoint.interval.ms"))
        cleans = config.boolean("log.cleaner.enable")
        cleaningInterval = max(least, config.milliseconds("log.cleaner.backoff.ms"))
    }
}
