internal import CommandIO
internal import Deployment
internal import Operations

/// `millrace cluster grow`: uses new nodes for the controller quorum and the internal topics.
enum ClusterGrowCommand {
    static let command = Command(
        path: ["cluster", "grow"],
        summary: "Add new controllers as voters and raise the replication defaults",
        details: """
            Run this command after starting new nodes. It makes static voters dynamic, which cannot
            be undone, and adds each caught-up controller as a voter. It raises the default
            replication factors, the internal topics and the topics that got their replicas by
            default to as many as three replicas. With three brokers, it then raises the minimum ISR
            to 2. A topic that was created with a replication factor keeps it.

            \(MoveFlow.help)
            """, flags: MoveFlow.flags, isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        var plan = try plan(cluster)
        show(plan, invocation)
        if !plan.isEmpty, !invocation.has("dry-run") {
            try invocation.confirm("Apply this plan?")
            plan.moves = try apply(plan, cluster, invocation)
        }
        advise(plan)
        return MoveFlow.finish(plan.moves, invocation, members: plan.members)
    }

    static func plan(_ cluster: ClusterOperations) throws(CLIError) -> GrowthPlan {
        try perform { () async throws(OperationError) in
            try await cluster.planGrowth(defaults: ClusterDefaults.replication)
        }
    }

    /// Performs a plan and returns the moves that it started.
    static func apply(
        _ plan: GrowthPlan, _ cluster: ClusterOperations, _ invocation: Invocation
    ) throws(CLIError) -> MovePlan {
        try perform { () async throws(OperationError) in try await cluster.beginGrowth(plan) }
        // Clients may have created an internal topic before the new defaults took effect.
        let rest = try Self.plan(cluster)
        let waits = !invocation.has("no-wait")
        try MoveFlow.execute(rest.moves, cluster, invocation, wait: waits)
        if waits || rest.moves.isEmpty {
            try perform { () async throws(OperationError) in try await cluster.finishGrowth(rest) }
        } else if !rest.minimums.isEmpty || rest.transactionMinimum != nil {
            Terminal.note("Run millrace cluster grow again to raise the minimum ISR.")
        }
        return rest.moves
    }

    private static func show(_ plan: GrowthPlan, _ invocation: Invocation) {
        guard invocation.output != .json else { return }
        guard !plan.isEmpty else { return Terminal.note("nothing to change") }
        var steps = plan.makesVotersDynamic ? ["make the voters dynamic (irreversible)"] : []
        steps += plan.newVoters.map { "add node \($0.id) at \($0.address) as a voter" }
        steps += plan.factors.map { "set \($0.key)=\($0.value)" }
        Terminal.write(steps.map { $0 + "\n" }.joined())
        if !plan.moves.isEmpty { MoveFlow.show(plan.moves, invocation) }
        steps = plan.minimums.map { "set \($0.key)=\($0.value)" }
        if let minimum = plan.transactionMinimum {
            steps.append("set min.insync.replicas=\(minimum) on __transaction_state")
        }
        Terminal.write(steps.map { $0 + "\n" }.joined())
    }

    /// Reports the weaknesses that remain after the plan.
    static func advise(_ plan: GrowthPlan) {
        for id in plan.laggingControllers {
            Terminal.note(
                "Controller \(id) is stopped or behind and is not added: run millrace cluster grow "
                    + "again when it has caught up.")
        }
        if plan.voters.count + plan.newVoters.count == 2 {
            Terminal.note("Two voters tolerate no failure: add a third controller.")
        }
        if plan.keepsStaticVoters {
            Terminal.note(
                "The voters stay static: dedicated controllers do not report their directory ids.")
        }
        advise(raising: plan.unreplicatedTopics, "Topics with one replica", plan)
        advise(
            raising: plan.twoReplicaTopics,
            "Topics with two replicas, which stop accepting acks=all if one fails", plan)
    }

    private static func advise(raising topics: [String], _ title: String, _ plan: GrowthPlan) {
        guard !topics.isEmpty else { return }
        Terminal.note(
            "\(title): \(abbreviated(topics))"
                + ". To add replicas, run: millrace topic alter NAME --replication-factor "
                + "\(min(plan.brokers.count, 3))")
    }
}
