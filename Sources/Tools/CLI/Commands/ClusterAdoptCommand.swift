internal import CommandIO
internal import MillraceBase
internal import Operations
internal import Server

/// `millrace cluster adopt`: guides the replacement of a Kafka cluster's nodes.
enum ClusterAdoptCommand {
    private typealias Finding = AdoptionFacts.Finding

    static let command = Command(
        path: ["cluster", "adopt"],
        summary: "Take over a running Kafka cluster node by node (experimental)",
        details: """
            --check changes nothing. It inspects the cluster and one node's settings file, lists
            what would block a takeover, and prints the steps for each node and the way back. The
            exit code is 2 if something blocks it. Run it on each node's host before you replace
            that node, and after it.

            --finalize ends the takeover once every node runs Millrace. It raises the feature levels
            to those of a new cluster, which Kafka 4.0 to 4.2 cannot read. This cannot be undone.
            Until then, tiered topics, share groups and schema validation are refused.

              millrace cluster adopt --check -c /etc/kafka/server.properties -b kafka-1:9092
              millrace cluster adopt --finalize -b kafka-1:9092
            """,
        flags: [
            Flag("check", "List what blocks a takeover, and print the steps"),
            Flag("finalize", "Raise the feature levels, which ends the way back to Kafka"),
        ] + ServerCommand.settings + [TopicCommand.dryRun, TopicCommand.yes],
        isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        guard invocation.has("check") != invocation.has("finalize") else {
            throw .usage("pass either --check or --finalize")
        }
        _ = try invocation.pairs("override")
        let file = try attempt {
            try invocation.text("config").map {
                try TakeoverSettings(path: $0, overrides: invocation.all("override"))
            }
        }
        let cluster = try invocation.operations()
        let facts = try perform { () async throws(OperationError) in
            try await cluster.adoptionFacts()
        }
        guard invocation.has("check") else { return try finalize(facts, cluster, invocation) }
        let found = facts.findings + findings(in: file, facts, invocation)
        if invocation.output == .json {
            invocation.write(json(facts, found))
        } else {
            Terminal.write(report(facts, found, file, invocation).map { $0 + "\n" }.joined())
        }
        return found.contains(where: \.blocks) ? .unhealthy : .done
    }

    private static func findings(
        in file: TakeoverSettings?, _ facts: AdoptionFacts, _ invocation: Invocation
    ) -> [Finding] {
        guard let file, let path = invocation.text("config") else {
            let text = "no settings file was checked: pass a node's server.properties with -c"
            return facts.kafkaNodes.isEmpty ? [] : [Finding(.settings, text, blocks: false)]
        }
        var problems = file.problems
        if let id = file.nodeID, !facts.nodes.contains(where: { $0.id == id }) {
            problems.append("the cluster has no node \(id): check -c and --bootstrap-server")
        }
        if let id = file.clusterID, id != facts.clusterID {
            problems.append(
                "the data directory belongs to cluster \(id), not to \(facts.clusterID): check -c "
                    + "and --bootstrap-server")
        }
        // A node that already runs Millrace holds the port itself.
        let isKafka = facts.kafkaNodes.contains { $0.id == file.nodeID }
        let warnings = file.warnings + [isKafka ? file.busyPortWarning : nil].compactMap { $0 }
        return problems.map { Finding(.settings, $0) }
            + AdoptionFacts.findings(in: file.values, of: path)
            + warnings.map { Finding(.settings, $0, blocks: false) }
    }

    private static func report(
        _ facts: AdoptionFacts, _ found: [Finding], _ file: TakeoverSettings?,
        _ invocation: Invocation
    ) -> [String] {
        let remaining = facts.kafkaNodes
        var lines = [
            "cluster \(facts.clusterID): \(facts.nodes.count - remaining.count) of "
                + "\(counted(facts.nodes.count, "node")) replaced"
        ]
        lines += found.filter(\.blocks).map { "blocker: \($0.text)".escapedForDisplay() }
        lines += found.filter { !$0.blocks }.map { "warning: \($0.text)".escapedForDisplay() }
        guard !found.contains(where: \.blocks) else {
            return lines + ["", "Fix the blockers, and run this check again."]
        }
        guard facts.needsFinalizing else {
            return lines + ["The takeover is complete."]
        }
        if !remaining.isEmpty {
            lines += ["", "The takeover is experimental. Replace one node at a time:"]
        }
        for node in remaining {
            let path = node.id == file?.nodeID ? invocation.text("config") : nil
            lines += [
                "  Node \(node.id) on \(node.host)".escapedForDisplay()
                    + (node.isActiveController ? " (the active controller)" : ""),
                "    1. Stop Kafka with SIGTERM, wait for its exit, and disable its service.",
                "    2. As Kafka's user, run: millrace server -c \(path ?? "server.properties")",
                "    3. Repeat this check until it reports no blocker.",
            ]
        }
        if facts.hasWayBack {
            lines += [
                "", "The way back, one node at a time:", "  1. Stop Millrace with SIGTERM.",
                "  2. Start the same Kafka release with its former file and the same directory.",
                "  3. Wait until the replicas are in sync.",
            ]
        }
        return lines + [
            "", "When all nodes run Millrace and you will not go back, run:",
            "  millrace cluster adopt --finalize",
        ]
    }

    private static func json(_ facts: AdoptionFacts, _ found: [Finding]) -> JSONValue {
        func list(blocks: Bool) -> JSONValue {
            .list(
                found.filter { $0.blocks == blocks }.map {
                    .object([("kind", .text($0.kind.rawValue)), ("message", .text($0.text))])
                })
        }
        let nodes = facts.nodes.map { node in
            JSONValue.object([
                ("id", JSONValue(node.id)), ("host", .text(node.host)),
                ("runs", .text(node.runsMillrace ? "millrace" : "kafka")),
            ])
        }
        let levels = facts.features.sorted { $0.key < $1.key }.map { ($0, JSONValue($1)) }
        return .object([
            ("cluster_id", .text(facts.clusterID)), ("nodes", .list(nodes)),
            ("features", .object(levels)), ("blockers", list(blocks: true)),
            ("warnings", list(blocks: false)),
        ])
    }

    private static func finalize(
        _ facts: AdoptionFacts, _ cluster: ClusterOperations, _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let reasons =
            facts.kafkaNodes.map { "node \($0.id) still runs Kafka" }
            + facts.findings.filter(\.blocks).map(\.text)
            + [facts.minimumISRConflict].compactMap { $0 }
        guard reasons.isEmpty else {
            throw CLIError(
                "cannot finalize: \(reasons.joined(separator: "; ")); see millrace cluster adopt "
                    + "--check")
        }
        let changes = facts.finalLevels
        let marker = "\(AdoptionFacts.takeoverSetting)=finalized"
        let text = (changes.map { "\($0.name)=\($0.level)" } + [marker]).joined(separator: ", ")
        let applies = facts.needsFinalizing && !invocation.has("dry-run")
        if applies {
            try invocation.confirm("Set \(text) and give up the way back to Kafka?")
            try perform { () async throws(OperationError) in
                try await cluster.finalizeAdoption(facts)
            }
        }
        invocation.report(
            facts.needsFinalizing
                ? "\(applies ? "set" : "would set") \(text)" : "nothing to change",
            json: .object([("features", .object(changes.map { ($0.name, JSONValue($0.level)) }))]))
        return .done
    }
}
