internal import CommandIO
internal import Operations

/// `millrace broker`: draining and decommissioning.
enum BrokerCommand {
    private static let id = Argument("id", "The broker's node.id")

    static let all: [Command] = [
        Command(
            path: ["broker", "drain"], summary: "Move all replicas off a broker",
            details: """
                Cordons the broker (cordoned.log.dirs=*), so that it gets no new replicas, and moves
                its replicas to the other brokers. The broker may be down. --undo removes the
                cordon; millrace cluster rebalance then moves replicas back.

                \(MoveFlow.help)
                """, arguments: [id],
            flags: [Flag("undo", "Allow new replicas on the broker again")] + MoveFlow.flags,
            isClient: true, run: drain),
        Command(
            path: ["broker", "decommission"], summary: "Remove a node from the cluster permanently",
            details: """
                Drains the node, removes it from the controller quorum, unregisters it and revokes
                its certificate. The node may be down. Nothing changes if too few brokers, too
                little disk space or no majority of voters would remain. With --no-wait, run the
                command again after the moves to remove the node.

                \(MoveFlow.help)
                """, arguments: [id], flags: MoveFlow.flags, isClient: true, run: decommission),
    ]

    private static func brokerID(_ invocation: Invocation) throws(CLIError) -> Int32 {
        let text = invocation.argument(0) ?? ""
        guard let id = Int32(text), id >= 0 else {
            throw .usage("\"\(text)\" is not a valid broker ID; see millrace cluster describe")
        }
        return id
    }

    private static func drain(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let id = try brokerID(invocation)
        let cluster = try invocation.operations()
        if invocation.has("undo") { return try uncordon(id, cluster, invocation) }
        func plan() throws(CLIError) -> MovePlan {
            let layout = try MoveFlow.layout(cluster)
            return try attempt { try layout.planDrain(id) }
        }
        let first = try plan()
        MoveFlow.show(first, invocation)
        if !invocation.has("dry-run") {
            if !first.isEmpty { try invocation.confirm("Drain broker \(id)?") }
            try perform { () async throws(OperationError) in
                try await cluster.setCordoned(true, broker: id)
            }
            if try empty(first, cluster, invocation, replan: plan), invocation.output != .json {
                Terminal.note("broker \(id) is cordoned and has no replicas")
            }
        }
        return MoveFlow.finish(first, invocation, members: [("node_id", JSONValue(id))])
    }

    /// Executes a drain, and then moves the replicas that were created before the cordon applied.
    /// - Returns: Whether the broker has no replicas.
    private static func empty(
        _ first: MovePlan, _ cluster: ClusterOperations, _ invocation: Invocation,
        replan: () throws(CLIError) -> MovePlan
    ) throws(CLIError) -> Bool {
        let wait = !invocation.has("no-wait")
        var plan = first
        repeat {
            try MoveFlow.execute(plan, cluster, invocation, wait: wait)
            guard wait || plan.isEmpty else { return false }
            plan = try replan()
        } while !plan.isEmpty
        return true
    }

    private static func uncordon(
        _ id: Int32, _ cluster: ClusterOperations, _ invocation: Invocation
    ) throws(CLIError) -> ExitCode {
        let isDry = invocation.has("dry-run")
        try perform { () async throws(OperationError) in
            _ = try await cluster.layout().broker(id)
            if !isDry { try await cluster.setCordoned(false, broker: id) }
        }
        if invocation.output != .json {
            Terminal.note(
                isDry
                    ? "would uncordon broker \(id)"
                    : "uncordoned broker \(id); millrace cluster rebalance moves replicas back")
        }
        return MoveFlow.finish(MovePlan(), invocation, members: [("node_id", JSONValue(id))])
    }

    private static func decommission(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let id = try brokerID(invocation)
        let cluster = try invocation.operations()
        func note(_ text: String) { if invocation.output != .json { Terminal.note(text) } }
        func plan() throws(CLIError) -> DecommissionPlan {
            try perform { () async throws(OperationError) in try await cluster.planDecommission(id)
            }
        }
        let first = try plan()
        var latest = first
        var isRemoved = false
        MoveFlow.show(first.drain, invocation)
        let vote = first.quorum.removesVoter ? " and its vote" : ""
        note("without node \(id)\(vote), \(outcome(first))")
        if !invocation.has("dry-run") {
            try invocation.confirm("Decommission node \(id) permanently?")
            try perform { () async throws(OperationError) in
                if first.isBroker { try await cluster.setCordoned(true, broker: id) }
            }
            // Each new plan checks the quorum again: a voter may have failed during the moves.
            isRemoved = try empty(first.drain, cluster, invocation) { () throws(CLIError) in
                latest = try plan()
                return latest.drain
            }
            if isRemoved {
                try perform { () async throws(OperationError) in
                    try await cluster.removeNode(id)
                }
                note("decommissioned node \(id); \(outcome(latest))")
            } else {
                note("run this command again to remove node \(id)")
            }
        }
        return MoveFlow.finish(
            first.drain, invocation,
            members: [
                ("node_id", JSONValue(id)), ("removed", .boolean(isRemoved)),
                ("brokers", JSONValue(latest.remainingBrokers)),
                ("voters", JSONValue(latest.quorum.voters)),
                ("tolerated_failures", JSONValue(latest.quorum.toleratedFailures)),
            ])
    }

    private static func outcome(_ plan: DecommissionPlan) -> String {
        let tolerated = plan.quorum.toleratedFailures
        return "the cluster has \(counted(plan.remainingBrokers, "running broker")), and its "
            + "quorum of \(counted(plan.quorum.voters, "voter")) tolerates "
            + (tolerated == 0 ? "no failure" : counted(tolerated, "failure"))
    }
}
