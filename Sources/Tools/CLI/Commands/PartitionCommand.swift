internal import CommandIO
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import Operations

/// `millrace partition`: who leads partitions.
enum PartitionCommand {
    static let all: [Command] = [
        Command(
            path: ["partition", "elect"], summary: "Elect partition leaders",
            details: """
                Moves leadership to each partition's preferred leader, which is its first replica,
                if that replica is in sync. The cluster also does this automatically every few
                minutes.

                --unclean elects any live replica of a partition that has no leader, even an
                out-of-sync one. ACKNOWLEDGED RECORDS THAT THIS REPLICA LACKS ARE LOST PERMANENTLY.
                First try to restart the nodes that millrace cluster health lists.

                  millrace partition elect
                  millrace partition elect clicks:0,3 --unclean
                """,
            arguments: [
                Argument(
                    "topic", optional: true, variadic: true,
                    "TOPIC or TOPIC:PARTITION,... (default: all)")
            ],
            flags: [
                Flag("unclean", "Allow out-of-sync replicas to lead, which can lose records"),
                TopicCommand.dryRun, TopicCommand.yes,
            ], isClient: true, run: elect)
    ]

    private static func elect(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let isUnclean = invocation.has("unclean")
        let wanted = try chosenPartitions(invocation.arguments)
        if isUnclean, wanted.isEmpty {
            throw .usage("--unclean can lose records, so it requires explicit topic names")
        }
        let cluster = try invocation.operations()
        let client = cluster.admin
        let topics =
            wanted.isEmpty
            ? try blocking { () async throws(ClientError) in try await client.listTopics() }
            : try TopicCommand.describe(wanted.keys.sorted(), cluster)
        let due = topics.flatMap { topic in
            let chosen = (wanted[topic.name ?? ""] ?? nil) ?? []
            return topic.partitions.filter { partition in
                (chosen.isEmpty || chosen.contains(partition.partitionIndex))
                    && isDue(partition, isUnclean: isUnclean)
            }.map { NamedPartition(topic.name ?? "", $0.partitionIndex) }
        }.sorted()
        if invocation.has("dry-run") {
            var results = Results(invocation, done: "would elect a leader for")
            for partition in due { results.add(partition, .none, nil) }
            return results.finish()
        }
        if isUnclean, !due.isEmpty {
            let list = due.prefix(5).map { "\($0)" }.joined(separator: ", ")
            try invocation.confirm(
                "Records of \(list)\(due.count > 5 ? ", …" : "") that are not on a live node will "
                    + "be lost permanently. Elect \(counted(due.count, "leader")) anyway?")
        }
        let named = wanted.isEmpty ? nil : partitions(of: topics, wanted)
        let answers = try blocking("election") { () async throws(ClientError) in
            try await client.electLeaders(of: named, isUnclean: isUnclean)
        }
        var results = Results(invocation, done: "elected a leader for")
        for answer in answers { results.add(answer.partition, answer.code, answer.words) }
        if answers.isEmpty, invocation.output != .json {
            Terminal.note(
                "no election held: each preferred replica is already the leader or is out of sync")
        }
        return results.finish()
    }

    /// Whether an election would change something.
    private static func isDue(
        _ partition: MetadataResponse.Topic.Partition, isUnclean: Bool
    ) -> Bool {
        guard !isUnclean, let preferred = partition.replicaNodes.first else {
            return partition.leaderId < 0
        }
        return partition.leaderId != preferred && partition.isrNodes.contains(preferred)
    }

    /// Each one that was named; those that are not there too, which the cluster refuses.
    private static func partitions(
        of topics: [MetadataResponse.Topic], _ wanted: [String: [Int32]?]
    ) -> [NamedPartition] {
        topics.flatMap { topic in
            let name = topic.name ?? ""
            let chosen = (wanted[name] ?? nil) ?? topic.partitions.map(\.partitionIndex)
            return chosen.map { NamedPartition(name, $0) }
        }
    }
}

extension Results {
    fileprivate mutating func add(
        _ partition: NamedPartition, _ error: ErrorCode, _ message: String?
    ) {
        let isNeeded = error != .electionNotNeeded
        add(
            "partition \(partition)", isNeeded ? error : .none, message,
            [("topic", .text(partition.topic)), ("partition", JSONValue(partition.index))],
            unchanged: isNeeded ? nil : "no election needed")
    }
}
