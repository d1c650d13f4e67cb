internal import CommandIO
internal import MillraceClientCore
internal import Operations
internal import Server

/// `partition reassign`, `partition reassignments`, `cluster rebalance` and the replication factor
/// of `topic alter`.
enum ReassignCommands {
    static let partition: [Command] = [
        Command(
            path: ["partition", "reassign"], summary: "Move partitions to other brokers",
            details: """
                The first broker of --replicas becomes the preferred leader. A new target replaces a
                running move. --cancel restores the original replicas; without a partition, it
                cancels all moves.

                --file reads the partitions and their replicas from a JSON plan in the format of
                kafka-reassign-partitions.sh. With --cancel, it cancels the plan's moves. A single
                argument that ends in .json needs neither --file nor --replicas.

                \(MoveFlow.help)

                  millrace partition reassign clicks:0 --replicas 2,3,4
                  millrace partition reassign clicks:0 --cancel
                  millrace partition reassign --file plan.json
                """,
            arguments: [
                Argument("topic", optional: true, variadic: true, "TOPIC or TOPIC:PARTITION,...")
            ],
            flags: [
                Flag("replicas", .text("ID,..."), "Place the replicas on these brokers"),
                Flag("file", .file, "Read the moves from this plan in Kafka's JSON format"),
                Flag("cancel", "Cancel the running moves of the partitions"),
            ] + MoveFlow.flags, isClient: true, run: reassign),
        Command(
            path: ["partition", "reassignments"], summary: "List the running partition moves",
            isClient: true, run: list),
    ]

    static let rebalance = Command(
        path: ["cluster", "rebalance"], summary: "Spread replicas and leaders over the brokers",
        details: """
            Spreads each partition over the racks, evens out the replica counts, then evens out and
            elects the preferred leaders. It balances counts, not bytes or traffic. Brokers that are
            down or cordoned neither gain nor lose replicas.

            \(MoveFlow.help)
            """, flags: MoveFlow.flags, isClient: true, run: runRebalance)

    static func changeReplicationFactor(
        of topic: String, to factor: Int, _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        _ = try TopicCommand.describe([topic], cluster)
        let layout = try MoveFlow.layout(cluster)
        let plan = try attempt { try layout.planReplicationFactor(factor, topics: [topic]) }
        return try MoveFlow.run(plan, cluster, invocation)
    }

    private static func reassign(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        if let path = try planPath(invocation) { return try reassign(file: path, invocation) }
        guard invocation.has("replicas") != invocation.has("cancel") else {
            throw .usage("pass either --replicas or --cancel, or a plan with --file")
        }
        let selection = try chosenPartitions(invocation.arguments)
        guard let text = invocation.text("replicas") else {
            return try cancel(selection, invocation)
        }
        guard !selection.isEmpty else {
            throw .usage("--replicas requires a partition, such as clicks:0")
        }
        let words = text.split(separator: ",", omittingEmptySubsequences: false)
        let replicas = words.compactMap { Int32($0.drop(while: \.isWhitespace)) }
        guard replicas.count == words.count else {
            throw .usage("--replicas \(text) is not a list of broker IDs, such as 2,3,4")
        }
        let cluster = try invocation.operations()
        let layout = try MoveFlow.layout(cluster)
        let plan = try attempt {
            try layout.planReassignment(of: layout.partitions(in: selection), to: replicas)
        }
        return try MoveFlow.run(plan, cluster, invocation)
    }

    private static func planPath(_ invocation: Invocation) throws(CLIError) -> String? {
        let arguments = invocation.arguments
        guard let path = invocation.text("file") else {
            // A topic's name may end in .json too, but a topic needs one of these flags.
            let isTopic = invocation.has("replicas") || invocation.has("cancel")
            guard !isTopic, arguments.count == 1 else { return nil }
            return arguments.first { $0.lowercased().hasSuffix(".json") }
        }
        guard arguments.isEmpty, !invocation.has("replicas") else {
            throw .usage("--file names the partitions and replicas: remove TOPIC and --replicas")
        }
        return path
    }

    private static func reassign(
        file path: String, _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let text = try attempt {
            try SettingsLoader.file(at: path, kind: "reassignment plan", mebibytesMax: 32).text
        }
        let file = try attempt { try ReassignmentFile(text, name: path) }
        if invocation.has("cancel") {
            let topics = Dictionary(grouping: file.targets.keys, by: \.topic)
            return try cancel(topics.mapValues { $0.map(\.index) }, invocation)
        }
        if file.namesDirectories {
            Terminal.warning("log_dirs in \(path) is ignored: each broker has one log directory")
        }
        let cluster = try invocation.operations()
        let layout = try MoveFlow.layout(cluster)
        let plan = try attempt { try layout.planReassignment(file.targets) }
        return try MoveFlow.run(plan, cluster, invocation)
    }

    private static func cancel(
        _ selection: [String: [Int32]?], _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        let layout = try MoveFlow.layout(cluster)
        let moves = try attempt {
            try layout.runningMoves(of: selection.isEmpty ? nil : layout.partitions(in: selection))
        }
        let isDry = invocation.has("dry-run")
        let count = counted(moves.count, "move")
        let listing = MoveFlow.listing(moves)
        if !moves.isEmpty, invocation.output != .json { invocation.show(listing) }
        if !moves.isEmpty, !isDry {
            if selection.isEmpty { try invocation.confirm("Cancel \(count)?") }
            try perform { () async throws(OperationError) in try await cluster.cancel(moves) }
        }
        invocation.report(
            moves.isEmpty
                ? "no move to cancel" : "\(isDry ? "would cancel" : "cancelled") \(count)",
            json: listing.json)
        return .done
    }

    private static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let layout = try MoveFlow.layout(try invocation.operations())
        let moves = try attempt { try layout.runningMoves() }
        invocation.show(MoveFlow.listing(moves))
        return .done
    }

    private static func runRebalance(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        let layout = try MoveFlow.layout(cluster)
        for broker in layout.brokers where !broker.acceptsReplicas {
            Terminal.warning(
                "broker \(broker.id) is \(broker.isLive ? "cordoned" : "down") and is left out")
        }
        let start = ContinuousClock.now
        let plan = try attempt { try layout.planRebalance() }
        let elapsed = ContinuousClock.now - start
        return try MoveFlow.run(
            plan, cluster, invocation,
            members: [
                ("elections", JSONValue(plan.elections.count)),
                ("planning_ms", JSONValue(elapsed.milliseconds)),
            ])
    }
}
