internal import CommandIO
internal import MillraceClientCore
internal import Operations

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

                \(MoveFlow.help)

                  millrace partition reassign clicks:0 --replicas 2,3,4
                  millrace partition reassign clicks:0 --cancel
                """,
            arguments: [
                Argument("topic", optional: true, variadic: true, "TOPIC or TOPIC:PARTITION,...")
            ],
            flags: [
                Flag("replicas", .text("ID,..."), "Place the replicas on these brokers"),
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
        let plan = try MoveFlow.planning { () throws(OperationError) in
            try layout.planReplicationFactor(factor, topics: [topic])
        }
        return try MoveFlow.run(plan, cluster, invocation)
    }

    private static func reassign(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        guard invocation.has("replicas") != invocation.has("cancel") else {
            throw .usage("pass either --replicas or --cancel")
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
        let plan = try MoveFlow.planning { () throws(OperationError) in
            try layout.planReassignment(of: layout.partitions(in: selection), to: replicas)
        }
        return try MoveFlow.run(plan, cluster, invocation)
    }

    private static func cancel(
        _ selection: [String: [Int32]?], _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        let layout = try MoveFlow.layout(cluster)
        let moves = try MoveFlow.planning { () throws(OperationError) in
            try layout.runningMoves(of: selection.isEmpty ? nil : layout.partitions(in: selection))
        }
        let (isDry, count) = (invocation.has("dry-run"), counted(moves.count, "move"))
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
        let moves = try MoveFlow.planning { () throws(OperationError) in try layout.runningMoves() }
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
        let plan = try MoveFlow.planning { () throws(OperationError) in try layout.planRebalance() }
        let elapsed = ContinuousClock.now - start
        return try MoveFlow.run(
            plan, cluster, invocation,
            members: [
                ("elections", JSONValue(plan.elections.count)),
                ("planning_ms", JSONValue(elapsed.milliseconds)),
            ])
    }
}
