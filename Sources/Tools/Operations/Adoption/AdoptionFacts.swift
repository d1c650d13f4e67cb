/// What `cluster adopt` knows about a cluster, and what follows from it.
package struct AdoptionFacts: Sendable {
    package struct Node: Sendable {
        package let id: Int32
        package let host: String
        package var runsMillrace = false
        package var isActiveController = false
        /// The highest `metadata.version` that a broker supports.
        package var highestLevel: Int16?
        /// The settings of a broker.
        package var settings: [String: String] = [:]
        /// Whether `millrace.remote.url` is set. A config provider hides its value.
        package var hasRemoteStore = false
        /// Why the node has not caught up.
        package var lag: String?
        /// Why the node must not stop.
        package var obstacle: String?

        package init(id: Int32, host: String) {
            self.id = id
            self.host = host
        }
    }

    /// Something that blocks the takeover or deserves attention.
    package struct Finding: Equatable, Sendable {
        /// The JSON value of `kind`.
        package enum Kind: String, Sendable {
            case version, settings, availability
            case logDirectories = "log_directories"
            case tieredStorage = "tiered_storage"
            case plugIn = "plug_in"
            case groupType = "group_type"
            case wayBack = "way_back"
        }

        package let kind: Kind
        package let text: String
        package let blocks: Bool

        package init(_ kind: Kind, _ text: String, blocks: Bool = true) {
            self.kind = kind
            self.text = text
            self.blocks = blocks
        }
    }

    static let metadataVersion = "metadata.version"
    static let eligibleLeaders = "eligible.leader.replicas.version"
    package static let takeoverSetting = "millrace.takeover"
    /// The topic in which Kafka's tiered storage lists its remote segments.
    static let remoteMetadataTopic = "__remote_log_metadata"
    private static let remoteStorage = "remote.log.storage.system.enable"
    /// The levels of Kafka 4.0 to 4.3.
    private static let supportedLevels: ClosedRange<Int16> = 25...30

    package let clusterID: String
    /// In the order in which to replace them.
    package var nodes: [Node] = []
    /// The finalized levels.
    package var features: [String: Int16] = [:]
    package var tieredTopics: [String] = []
    package var hasRemoteMetadataTopic = false
    /// The ids of the share and streams groups that Kafka brokers coordinate, by type.
    package var unsupportedGroups: [String: [String]] = [:]
    /// The ids of the share groups that Millrace brokers coordinate.
    package var shareGroups: [String] = []
    package var singleReplicaPartitions: [String] = []

    package init(clusterID: String) { self.clusterID = clusterID }

    package var kafkaNodes: [Node] { nodes.filter { !$0.runsMillrace } }

    /// The values of `millrace.takeover`, which differ only while a change spreads.
    private var states: Set<String> { Set(nodes.compactMap { $0.settings[Self.takeoverSetting] }) }

    /// Whether `--finalize` has anything left to do.
    package var needsFinalizing: Bool {
        !kafkaNodes.isEmpty || states.contains("pending") || !finalLevels.isEmpty
    }

    /// Whether the remote segments of the tiered topics can be those of a Kafka plug-in.
    private var hasKafkaSegments: Bool {
        hasRemoteMetadataTopic || !nodes.contains { $0.runsMillrace && $0.hasRemoteStore }
            || kafkaNodes.contains { $0.settings[Self.remoteStorage] == "true" }
    }

    /// Whether the cluster can return to Kafka without losing tiered records.
    package var hasWayBack: Bool { tieredTopics.isEmpty || hasKafkaSegments }

    /// The findings about tiered topics and about a return to Kafka.
    private var wayBackFindings: [Finding] {
        guard needsFinalizing, states != ["finalized"] else { return [] }
        var found: [Finding] = []
        var warnings: [String] = []
        if !hasWayBack {
            warnings.append(
                "Kafka cannot read the remote records of \(abbreviated(tieredTopics)), so no node "
                    + "may run it: replace any Kafka nodes now, and finalize")
        } else if !tieredTopics.isEmpty {
            let other =
                "; if Millrace uploaded them, delete Kafka's topic \(Self.remoteMetadataTopic)"
            let text =
                "Millrace cannot read Kafka's remote segments of \(abbreviated(tieredTopics)): "
                + "copy the records to a topic without remote.storage.enable, and delete the "
                + "tiered topic"
            let isAmbiguous = hasRemoteMetadataTopic && nodes.contains(where: \.hasRemoteStore)
            found.append(Finding(.tieredStorage, text + (isAmbiguous ? other : "")))
        }
        if !shareGroups.isEmpty {
            warnings.append(
                "share groups cannot return to Kafka (\(abbreviated(shareGroups))): finalize, or "
                    + "delete them before you go back")
        }
        for node in nodes where node.hasRemoteStore && node.settings[Self.remoteStorage] == "true" {
            warnings.append(
                "Kafka does not start with the settings of node \(node.id): remove "
                    + "\(Self.remoteStorage) before you go back")
        }
        if states.isEmpty, kafkaNodes.isEmpty {
            warnings.append(
                "no takeover is recorded, so features that break the way back are not refused: to "
                    + "refuse them, run millrace config set broker default "
                    + "\(Self.takeoverSetting)=pending")
        }
        return found + warnings.map { Finding(.wayBack, $0, blocks: false) }
    }

    package var findings: [Finding] {
        var found = versionFindings
        for node in nodes {
            if let lag = node.lag {
                found.append(Finding(.availability, "node \(node.id) must recover first: \(lag)"))
            }
            guard !node.runsMillrace else { continue }
            found += Self.findings(in: node.settings, of: "node \(node.id)")
            if let obstacle = node.obstacle {
                let text = "there is an outage while node \(node.id) is stopped: \(obstacle)"
                found.append(Finding(.availability, text, blocks: false))
            }
        }
        if let text = minimumISRConflict { found.append(Finding(.settings, text, blocks: false)) }
        found += wayBackFindings
        for (type, groups) in unsupportedGroups.sorted(by: { $0.key < $1.key }) {
            let text =
                "\(type) groups cannot be adopted (\(abbreviated(groups))): move the applications "
                + "to consumer groups, and delete these groups"
            found.append(Finding(.groupType, text))
        }
        if !singleReplicaPartitions.isEmpty {
            let text =
                "partitions with one replica are offline while their node is stopped: "
                + abbreviated(singleReplicaPartitions)
            found.append(Finding(.availability, text, blocks: false))
        }
        return found
    }

    /// The values of `min.insync.replicas` on the brokers.
    var minimumISRs: Set<String> { Set(nodes.compactMap { $0.settings["min.insync.replicas"] }) }

    /// Eligible leader replicas, which `--finalize` enables, need one value for all brokers.
    package var minimumISRConflict: String? {
        guard features[Self.eligibleLeaders] ?? 0 == 0, minimumISRs.count > 1 else { return nil }
        return "the brokers have different values of min.insync.replicas "
            + "(\(abbreviated(minimumISRs.sorted()))): make them equal before you finalize"
    }

    private var versionFindings: [Finding] {
        let lowest = Self.supportedLevels.lowerBound
        let highest = Self.supportedLevels.upperBound
        guard let level = features[Self.metadataVersion] else {
            return [Finding(.version, "the cluster does not use KRaft: migrate it to Kafka 4")]
        }
        var found = nodes.filter { $0.highestLevel ?? lowest < lowest }.map {
            Finding(.version, "node \($0.id) is older than Kafka 4.0: upgrade it")
        }
        if level < lowest {
            let text =
                "metadata.version is \(level), below Kafka 4.0's \(lowest): run kafka-features.sh "
                + "upgrade --release-version 4.0"
            found.append(Finding(.version, text))
        }
        let known = Dictionary(uniqueKeysWithValues: Self.defaultLevels).merging(
            [Self.metadataVersion: highest, "kraft.version": 1], uniquingKeysWith: max)
        for (name, level) in features.sorted(by: { $0.key < $1.key })
        where level > max(known[name] ?? 0, known[name] == nil ? 0 : 1) {
            let text =
                "\(name) is \(level), which Millrace does not support: lower it with "
                + "kafka-features.sh downgrade, or copy the topics to a new cluster"
            found.append(Finding(.version, text))
        }
        return found
    }

    /// The findings in the settings of one node, from the cluster or from its file.
    package static func findings(in settings: [String: String], of source: String) -> [Finding] {
        var found: [Finding] = []
        if settings["log.dirs"]?.split(separator: ",").count ?? 0 > 1 {
            let text =
                "\(source) has several log directories, and Millrace uses one: move the replicas "
                + "to one with kafka-reassign-partitions.sh, and remove the others from log.dirs"
            found.append(Finding(.logDirectories, text))
        }
        for (key, value) in settings.sorted(by: { $0.key < $1.key }) {
            let isReporter = key.hasSuffix(".reporters")
            guard isReporter || plugInKeys.contains(where: { key.hasSuffix($0) }) else { continue }
            let classes = value.split { $0 == "," || $0 == " " }.map(String.init)
                .filter { !builtInClasses.contains(String($0.split(separator: ".").last ?? "")) }
            guard !classes.isEmpty else { continue }
            let text =
                "\(source) loads \(abbreviated(classes)) through \(key), and Millrace runs no Java "
                + "plug-ins: " + (isReporter ? "use its Prometheus metrics" : "remove the setting")
            found.append(Finding(.plugIn, text, blocks: !isReporter))
        }
        return found
    }

    private static let plugInKeys = [
        "authorizer.class.name", "policy.class.name", "client.quota.callback.class",
        "principal.builder.class", "replica.selector.class", "callback.handler.class",
        "sasl.login.class", "ssl.engine.factory.class",
    ]
    /// Kafka's own classes whose behavior Millrace has.
    private static let builtInClasses = [
        "StandardAuthorizer", "DefaultKafkaPrincipalBuilder", "RackAwareReplicaSelector",
        "JmxReporter", "OAuthBearerValidatorCallbackHandler", "DefaultSslEngineFactory",
    ]

    /// The levels of a new Millrace cluster, in the order in which they can be set.
    private static let defaultLevels: [(String, Int16)] = [
        ("streams.version", 0), (metadataVersion, supportedLevels.upperBound),
        ("group.version", 1), ("transaction.version", 2), (eligibleLeaders, 1),
        ("share.version", 1),
    ]

    /// The changes that `--finalize` makes.
    package var finalLevels: [(name: String, level: Int16)] {
        Self.defaultLevels.filter { features[$0.0] ?? 0 != $0.1 }
    }
}
