internal import CommandIO
internal import MillraceClientCore
internal import Operations

/// `millrace cluster roll`: restarts the nodes one at a time.
struct ClusterRollCommand {
    static let command = Command(
        path: ["cluster", "roll"], summary: "Restart or upgrade the nodes one at a time",
        details: """
            Runs CMD with /bin/sh for each node, with {id} and {host} replaced. The active
            controller is last. Before each node, it checks that the quorum and every
            min.insync.replicas survive without that node. Afterwards, it waits until the node has
            registered again and is in all its ISRs. It stops if CMD fails. It prints each
            broker's version before and after the restart.

            Running the same command again within a day resumes an unfinished roll. The progress
            is stored in $XDG_STATE_HOME/millrace (default: ~/.local/state/millrace).

              millrace cluster roll --exec 'ssh {host} sudo systemctl restart millrace'
            """,
        flags: [
            Flag("exec", .text("CMD"), required: true, "Restart a node with this shell command"),
            Flag(
                "node-timeout", .duration,
                "Stop if a node has not caught up this long after CMD (default: 30m)"),
            Flag(
                "node", .integer(0...Int(Int32.max)), repeated: true,
                "Restart only the node with this id (default: all nodes)"),
            Flag("start-over", "Restart all nodes instead of resuming an unfinished roll"),
            Flag("dry-run", "Check the cluster and print the plan without restarting anything"),
            TopicCommand.yes,
        ], isClient: true
    ) { invocation throws(CLIError) in
        var roll = try ClusterRollCommand(invocation)
        return try roll.run()
    }

    /// How long an obstacle may last between two nodes before the roll stops.
    private static let settleTimeout = Duration.seconds(15)

    private let invocation: Invocation
    private let restart: RestartCommand
    private let cluster: ClusterOperations
    private var journal: RollJournal
    private var versions: [Int32: (before: NodeVersion, after: NodeVersion)] = [:]

    private init(_ invocation: Invocation) throws(CLIError) {
        self.invocation = invocation
        restart = try attempt { try RestartCommand(invocation.text("exec") ?? "") }
        let cluster = try invocation.operations()
        self.cluster = cluster
        let id = try perform { () async throws(OperationError) in
            try await cluster.requireRollPermissions()
            return try await cluster.describeCluster().id
        }
        journal = RollJournal(
            clusterID: id, command: restart.template, resumes: !invocation.has("start-over"))
    }

    private mutating func run() throws(CLIError) -> ExitCode {
        let cluster = cluster
        let skipped = journal.finished
        let check = try perform { () async throws(OperationError) in try await cluster.rollCheck() }
        let chosen = invocation.all("node").compactMap { Int32($0) }
        if let id = chosen.first(where: { !check.nodes.map(\.id).contains($0) }) {
            throw CLIError("node \(id) is not in the cluster; see millrace cluster describe")
        }
        var nodes = check.nodes.filter {
            !skipped.contains($0.id) && (chosen.isEmpty || chosen.contains($0.id))
        }
        for (index, node) in nodes.enumerated() {
            _ = try command(for: node)
            if let obstacle = check.obstacle(to: node.id, after: nodes[..<index].map(\.id)) {
                throw CLIError("cannot restart node \(node.id): \(obstacle)")
            }
        }
        let unavailable = check.singleReplicaPartitions(on: nodes.map(\.id))
        if invocation.output != .json { showPlan(nodes, unavailable: unavailable) }
        let isDryRun = invocation.has("dry-run")
        if !isDryRun {
            try invocation.confirm("Restart \(counted(nodes.count, "node"))?")
            if skipped.isEmpty { journal.remove() }
            for index in nodes.indices {
                // An election may have made one of the remaining nodes the active controller.
                let active = try? perform { () async throws(OperationError) in
                    try await cluster.describeQuorum(within: .seconds(3)).leaderID
                }
                if let found = nodes[index...].firstIndex(where: { $0.id == active }) {
                    nodes.append(nodes.remove(at: found))
                }
                try roll(nodes[index], step: "[\(index + 1)/\(nodes.count)]")
            }
            journal.remove()
        }
        invocation.report(
            "\(isDryRun ? "would restart" : "restarted") \(counted(nodes.count, "node"))",
            json: .object([
                ("nodes", .list(nodes.map(json))),
                ("skipped", .list(skipped.map { JSONValue($0) })),
                ("single_replica_partitions", .list(unavailable.map { .text($0.description) })),
                ("dry_run", .boolean(isDryRun)),
            ]))
        return .done
    }

    private func json(of node: RollCheck.Node) -> JSONValue {
        .object([
            ("id", JSONValue(node.id)), ("host", .text(node.host)),
            ("version_before", versions[node.id]?.before.exact.map(JSONValue.text) ?? .null),
            ("version_after", versions[node.id]?.after.exact.map(JSONValue.text) ?? .null),
        ])
    }

    private func version(of node: RollCheck.Node) throws(CLIError) -> NodeVersion {
        let cluster = cluster
        return try perform { () async throws(OperationError) in await cluster.version(of: node) }
    }

    private func command(for node: RollCheck.Node) throws(CLIError) -> String {
        try attempt { try restart.text(id: node.id, host: node.host) }
    }

    private func showPlan(_ nodes: [RollCheck.Node], unavailable: [NamedPartition]) {
        if !journal.finished.isEmpty {
            Terminal.write(
                "Resuming after \(nodeList(journal.finished)); --start-over restarts all nodes.\n")
        }
        for (index, node) in nodes.enumerated() {
            let role = node.isActiveController ? ", the active controller" : ""
            Terminal.write("\(index + 1). node \(node.id) on \(node.host)\(role)\n")
        }
        guard !unavailable.isEmpty else { return }
        Terminal.write(
            "Partitions with one replica are unavailable while their node restarts: "
                + "\(abbreviated(unavailable))\n")
    }

    private mutating func roll(_ node: RollCheck.Node, step: String) throws(CLIError) {
        let cluster = cluster
        let timeout = invocation.duration("node-timeout") ?? .seconds(1800)
        let resume = "run the same command again to resume"
        let earlier = try perform { () async throws(OperationError) in
            try await cluster.prepareRestart(of: node.id, within: min(Self.settleTimeout, timeout))
        }
        let before = try version(of: node)
        Terminal.note("\(step) restarting node \(node.id) (\(before))")
        let start = ContinuousClock.now
        if let failure = ShellCommand.run(try command(for: node)) {
            throw CLIError(
                "the command for node \(node.id) \(failure); fix the cause and \(resume)")
        }
        do throws(CLIError) {
            try perform { () async throws(OperationError) in
                var next = ContinuousClock.now + .seconds(2)
                try await cluster.awaitRestart(of: node.id, since: earlier, within: timeout) {
                    guard .now >= next else { return }
                    next = .now + .seconds(10)
                    Terminal.note("\(step) waiting for node \(node.id): \($0)")
                }
            }
        } catch {
            throw CLIError(
                "stopped waiting for node \(node.id): \(error.message); check that the command "
                    + "restarts it and read its log, then \(resume)",
                error.exitCode == .denied ? .denied : .unreachable)
        }
        journal.add(node.id)
        let seconds = ((ContinuousClock.now - start) / .milliseconds(100)).rounded() / 10
        let after = try version(of: node)
        versions[node.id] = (before, after)
        Terminal.note(
            "\(step) node \(node.id) is in sync after \(seconds) s "
                + "(\(after.description(since: before)))")
    }
}
