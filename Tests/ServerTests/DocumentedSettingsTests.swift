import Settings
import Storage
import TestSupport
import Testing

/// Every setting that the reference documents as used must reach code outside `Settings`.
///
/// The test changes one setting at a time, finds the derived fields that change with it, and
/// requires that the node's source reads one of them.
struct DocumentedSettingsTests {
    private static let base = [
        "broker.id=1", "listeners=PLAINTEXT://:1,SSL://:2", "ssl.keystore.type=PEM",
        "ssl.keystore.location=/a", "ssl.truststore.type=PEM",
    ]
    private static let inline = ["ssl.keystore.key=k", "ssl.keystore.certificate.chain=c"]
    private static let files = ["millrace.ssl.certificate.file=c", "millrace.ssl.key.file=k"]
    private static let quorum = [
        "controller.listener.names=C", "controller.quorum.voters=2@a:1",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,C:PLAINTEXT",
        "process.roles=broker",
    ]
    private static let sasl = [
        "listeners=SASL_PLAINTEXT://:1,C://:2", "controller.listener.names=C",
        "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,C:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file:/a",
        "sasl.jaas.config=Module required username=a password=b;",
    ]
    private static let remote = [
        "remote.log.storage.system.enable=true", "millrace.remote.url=file:///a",
    ]
    /// Keys that matter only together with others.
    private static let contexts = [
        "ssl.keystore.key": inline, "ssl.keystore.certificate.chain": inline,
        "millrace.ssl.certificate.file": files, "millrace.ssl.key.file": files,
        "compression.gzip.level": ["compression.type=gzip"],
        "compression.lz4.level": ["compression.type=lz4"],
        "compression.zstd.level": ["compression.type=zstd"],
        "super.users": ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer"],
        "metadata.log.dir": ["log.dirs=/a,/b"],
        "controller.listener.names": ["listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL"],
    ]
    /// One of these is a valid new value for almost every key.
    private static let values = [
        "1500", "2", "20000000", "true", "false", "0.25", "/b", "gzip", "compact", "LogAppendTime",
        "debug", "json", "required", "TLSv1.3", "SSL", "", "a:1", "1@a:1", "127.0.0.1:5",
        "PLAINTEXT://a:7", "PLAINTEXT:SSL,SSL:SSL", "localhost:9", "PLAIN", "file:/b",
        "Module required user_a=b;", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "RULE:a/b/", "User:a", "org.apache.kafka.common.replica.RackAwareReplicaSelector",
        "range", "classic", "disabled", "4.0",
    ]
    /// The names under which the node's code refers to each group of fields.
    private static let groups = [
        "network": "network", "groups": "groups", "transactions": "transactions",
        "logWork": "work", "quorum": "quorum", "replication": "replication",
        "elections": "elections", "limits": "limits", "listeners": "listener", "tls": "settings",
        "remote": "settings",
    ]

    /// Fields that the code reads under another name.
    private static let aliases = [
        "config.validatesKeySchemas": "if config.validatesKeySchemas",
        "config.validatesValueSchemas": "if config.validatesValueSchemas",
        "config.isCommittedOnly": "log.config.isCommittedOnly",
        ".samples": "sampleLength * samples", "config.segmentMs": "config.rollMs",
        "replication.fetchBytesMax": "partitionMaxBytes = Int32(clamping: settings.fetchBytesMax)",
    ]

    private let node: SourceText
    private let storage: SourceText

    init() throws {
        node = try SourceText(modules: [
            "Broker/Broker", "Broker/Server", "Broker/Metadata", "Base/MillraceAuth",
        ])
        storage = try SourceText(modules: ["Broker/Storage", "Broker/Replication"])
    }

    /// Values by the expression that reads them, such as `quorum.fetchTimeout`.
    private static func fields(of value: Any, as receiver: String) -> [String: String] {
        var found: [String: String] = [:]
        for (label, child) in Mirror(reflecting: value).children {
            let nested: [String: String]
            if let label, label != "some" {
                if label == "config" || label == "warnings" { continue }
                if label == "security" {
                    found.merge(leaves(of: child, as: "")) { "\($0) \($1)" }
                    continue
                }
                nested =
                    groups[label].map { fields(of: child, as: $0) }
                    ?? ["\(receiver).\(label)": "\(child)"]
            } else {
                nested = fields(of: child, as: receiver)
            }
            found.merge(nested) { "\($0) \($1)" }
        }
        return found
    }

    /// Values by their own name, such as `.issuer`, in an order that does not depend on hashing.
    private static func leaves(of value: Any, as name: String) -> [String: String] {
        let children = Mirror(reflecting: value).children
        guard !children.isEmpty, !(value is Duration) else { return [name: "\(value)"] }
        let isCollection = children.contains { $0.label == nil } && name != ".listeners"
        guard !isCollection else { return [name: "\(children.map { "\($1)" }.sorted())"] }
        let all = children.flatMap { label, child in
            leaves(of: child, as: label.flatMap { $0 == "some" ? nil : ".\($0)" } ?? name)
        }
        return Dictionary(grouping: all, by: \.key).mapValues { "\($0.map(\.value).sorted())" }
    }

    private static func fields(_ overrides: [String]) -> [String: String]? {
        guard let settings = try? NodeSettings(ServerConfig(overrides: overrides)) else {
            return nil
        }
        let view = BrokerConfigView(fixed: settings.config)
        let dynamic = [
            ".diskMinFreeBytes": "\(view.diskMinFreeBytes)",
            ".diskDrillEndMs": "\(view.diskDrillEndMs)",
            "rules.repairDelay": String(describing: ConfigRules(view: view).repairDelay),
        ]
        return fields(of: settings, as: "settings").merging(dynamic) { $1 }
            .merging(fields(of: CleanerSettings(view), as: "settings")) { "\($0) \($1)" }
            .merging(fields(of: ConsumerGroupConfig(view), as: "consumer")) { "\($0) \($1)" }
            .merging(fields(of: ReplicationRates(view), as: "rates")) { "\($0) \($1)" }
            .merging(fields(of: LogConfig(topic: [:], view: view), as: "config")) { "\($0) \($1)" }
    }

    private func isRead(_ field: String) -> Bool {
        if let alias = Self.aliases[field] {
            return node.contains(alias) || storage.contains(alias)
        }
        guard field.hasPrefix("config.") else { return node.contains(field) }
        // LogConfig copies some of its fields into the rules for appends.
        let name = field.dropFirst("config.".count)
        return storage.contains(field) || storage.contains(" = \(name) rules")
    }

    private func reachesReader(from before: [String: String]?, to after: [String: String]?) -> Bool
    {
        guard let before, let after else { return false }
        return after.contains { before[$0.key] != $0.value && isRead($0.key) }
    }

    /// A bound has an effect only on a group whose own value is beyond it.
    private func changesShareGroups(_ key: String) -> Bool {
        let names = ConfigTable.group.keys.map(\.name)
        return ["", "0", "99999999"].contains { own in
            func fields(_ overrides: [String]) -> [String: String]? {
                guard let fixed = try? ServerConfig(overrides: overrides) else { return nil }
                let stored = Dictionary(uniqueKeysWithValues: names.map { ($0, own) })
                let config = ShareGroupConfig(BrokerConfigView(fixed: fixed), stored: stored)
                return Self.fields(of: config, as: "")
            }
            return [3, 7, 1500, 3000, 40_000].contains {
                reachesReader(from: fields([]), to: fields(["\(key)=\($0)"]))
            }
        }
    }

    private func isUsed(_ key: String) -> Bool {
        if node.contains("config.int(\"\(key)\")") { return true }
        if key == "millrace.default.min.isr" { return node.contains("config.boolean(\"\(key)\")") }
        if key.hasPrefix("group.share.") { return changesShareGroups(key) }
        let isLogin = key.hasPrefix("sasl.") || key == "connections.max.reauth.ms"
        let base =
            Self.base + (isLogin ? Self.sasl : Self.contexts[key] ?? [])
            + (key.contains("remote.") || key.contains(".gcp.") ? Self.remote : [])
        switch key {
        case "ssl.keystore.type", "ssl.truststore.type":
            // The only effect of a store type is that another format is refused.
            return Self.fields(base + ["ssl.truststore.location=/t", "\(key)=PKCS11"]) == nil
        case "cordoned.log.dirs", "millrace.decommissioned", "millrace.takeover":
            // The controller reads these from the cluster metadata.
            return node.contains("\"\(key)\"")
        case "remote.log.storage.system.enable":
            return reachesReader(from: Self.fields(base + ["\(key)=false"]), to: Self.fields(base))
        case "process.roles":
            let controller = ["broker.id=2", "listeners=C://:1", "process.roles=controller"]
            let roles = [base + Self.quorum, base + Self.quorum + controller].map {
                Self.fields($0)?["settings.roles"]
            }
            return !roles.contains(nil) && roles[0] != roles[1] && isRead("settings.roles")
        case "config.providers":
            // The only effect of a provider is on the placeholders of other settings.
            let settings = ["\(key)=env", "broker.rack=${env:RACK}"]
            let config = try? ServerConfig(environment: ["RACK": "a"], overrides: settings)
            return config?.text("broker.rack") == "a"
        case "node.id":
            return reachesReader(from: Self.fields(["node.id=1"]), to: Self.fields(["node.id=2"]))
        case "controller.quorum.bootstrap.servers":
            let broker = base + Self.quorum
            return reachesReader(
                from: Self.fields(broker), to: Self.fields(broker + ["\(key)=a:1"]))
        default:
            let before = Self.fields(base)
            return Self.values.contains {
                reachesReader(from: before, to: Self.fields(base + ["\(key)=\($0)"]))
            }
        }
    }

    @Test func everyDocumentedBrokerSettingIsRead() {
        let keys = ConfigTable.broker.keys.filter { $0.documentation != nil }.map(\.name)
        #expect(keys.count > 120)
        #expect(keys.filter { !isUsed($0) } == [])
    }

    @Test func anUnusedSettingIsDetected() {
        #expect(!isUsed("num.io.threads") && !isUsed("controller.quorum.fetch.max.bytes"))
        #expect(!isRead("quorum.fetchBytesMax") && isRead("quorum.fetchTimeout"))
    }

    @Test func everyDocumentedTopicSettingIsRead() throws {
        let view = BrokerConfigView(fixed: try ServerConfig(overrides: Self.remote))
        func fields(_ overrides: [String: String]) -> [String: String] {
            Self.fields(of: LogConfig(topic: overrides, view: view), as: "config")
        }
        // The controller and the replicas read these by name.
        let byName = [
            "min.insync.replicas", "unclean.leader.election.enable",
            "leader.replication.throttled.replicas", "follower.replication.throttled.replicas",
        ]
        let unread = ConfigTable.topic.keys.filter { $0.documentation != nil }.map(\.name).filter {
            key in
            if byName.contains(key) { return !node.contains("= \"\(key)\"") }
            let parts = key.split(separator: ".")
            var base = parts.last == "level" ? ["compression.type": String(parts[1])] : [:]
            if key.hasPrefix("remote.") { base["remote.storage.enable"] = "true" }
            return !Self.values.contains { value in
                reachesReader(from: fields(base), to: fields(base.merging([key: value]) { $1 }))
            }
        }
        #expect(unread == [])
    }
}
