/// Broker settings of Kafka 2 and 3 that Kafka 4 no longer has.
package enum RemovedKeys {
    /// What to do about a removed setting.
    enum Verdict: Equatable {
        /// Ignoring it changes nothing that clients or operators rely on.
        case harmless(reason: String)
        case refused(fix: String)
    }

    static let quorumAdvice =
        "run `millrace cluster init` to generate the files of a cluster, or set process.roles, "
        + "controller.listener.names and controller.quorum.bootstrap.servers on every node"

    private static let zooKeeper =
        [
            "session.timeout.ms", "connection.timeout.ms", "sync.time.ms", "set.acl",
            "max.in.flight.requests", "clientCnxnSocket", "metadata.migration.min.batch.size",
        ]
        + [
            "client.enable", "keystore.location", "keystore.password", "keystore.type",
            "truststore.location", "truststore.password", "truststore.type", "protocol",
            "enabled.protocols", "cipher.suites", "endpoint.identification.algorithm",
            "crl.enable", "ocsp.enable",
        ].map { "ssl.\($0)" }

    private static let harmless: [(keys: [String], reason: String)] = [
        (
            zooKeeper.map { "zookeeper.\($0)" },
            "a controller quorum replaces ZooKeeper (see `millrace cluster init` and "
                + "controller.quorum.bootstrap.servers)"
        ),
        (
            [
                "secret", "old.secret", "keyfactory.algorithm", "cipher.algorithm", "key.length",
                "iterations",
            ].map { "password.encoder.\($0)" },
            "passwords in dynamic settings are stored unencrypted, as in KRaft mode"
        ),
        (["inter.broker.protocol.version"], "nodes negotiate their protocol versions"),
        (
            ["log.message.format.version", "log.message.downconversion.enable"],
            "records always use message format 2"
        ),
        (["broker.id.generation.enable", "reserved.broker.max.id"], "node.id identifies a node"),
        (
            ["controlled.shutdown.max.retries", "controlled.shutdown.retry.backoff.ms"],
            "the controller coordinates a graceful shutdown"
        ),
        (
            ["leader.imbalance.per.broker.percentage"],
            "auto.leader.rebalance.enable restores every preferred leader"
        ),
        (["offsets.commit.required.acks"], "offset commits wait for all in-sync replicas"),
        (["group.coordinator.new.enable"], "there is only one group coordinator"),
        (
            ["replica.lag.max.messages"],
            "replica.lag.time.max.ms decides which replicas are in sync"
        ),
        (
            ["auto.include.jmx.reporter", "metrics.jmx.blacklist", "metrics.jmx.whitelist"],
            "there is no JMX; millrace.http.listener serves Prometheus metrics"
        ),
    ]

    private static let listeners = "use listeners=PLAINTEXT://HOST:PORT instead"
    private static let advertised = "use advertised.listeners=PLAINTEXT://HOST:PORT instead"
    private static let quotas = "set default quotas with `millrace quota set` instead"
    private static let refused = [
        "zookeeper.connect":
            "a controller quorum replaces ZooKeeper: \(quorumAdvice); if you only delete this "
            + "line, each node forms a cluster of its own",
        "zookeeper.metadata.migration.enable":
            "metadata cannot be migrated from ZooKeeper: create a cluster with `millrace cluster "
            + "init` and copy the topics to it",
        "port": listeners, "host.name": listeners,
        "advertised.port": advertised, "advertised.host.name": advertised,
        "control.plane.listener.name": "use controller.listener.names instead",
        "quota.producer.default": quotas, "quota.consumer.default": quotas,
        "delegation.token.master.key": "use delegation.token.secret.key instead",
        "log.message.timestamp.difference.max.ms":
            "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms "
            + "instead",
    ]
    /// Values with which a refused setting does nothing. An empty value never does anything.
    private static let neutralValues = [
        "zookeeper.metadata.migration.enable": "false", "quota.producer.default": "\(Int64.max)",
        "quota.consumer.default": "\(Int64.max)",
        "log.message.timestamp.difference.max.ms": "\(Int64.max)",
    ]

    /// Every removed setting.
    package static let names = harmless.flatMap(\.keys) + refused.keys.sorted()
    /// The removed settings that hold a password or key.
    static let sensitiveNames = names.filter { name in
        [".password", ".secret", ".key"].contains(where: name.hasSuffix)
    }

    /// Returns nil if Kafka has not removed the setting.
    static func verdict(on key: String, value: String) -> Verdict? {
        guard let fix = refused[key] else {
            return harmless.first { $0.keys.contains(key) }.map { .harmless(reason: $0.reason) }
        }
        let isNeutral = value.isEmpty || value.lowercased() == neutralValues[key]
        return isNeutral ? .harmless(reason: "the value disables the setting") : .refused(fix: fix)
    }
}
