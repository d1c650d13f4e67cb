internal import CommandIO
internal import MillraceClientCore
internal import Operations

/// The steps that all commands that move data share: show the plan, confirm, start and wait.
enum MoveFlow {
    static let flags = [
        TopicCommand.dryRun, TopicCommand.yes,
        Flag("no-wait", "Start all moves and return without waiting for them"),
    ]

    /// The closing paragraph of each command's help.
    static let help = """
        The command prints its plan, asks for confirmation and waits for the moves. --timeout limits
        each request, not the moves. Moves that have started continue if the command is interrupted;
        run it again to resume.
        """

    /// The number of moves that a plan shows without `-o wide`.
    private static let rowLimit = 40

    static func layout(_ cluster: ClusterOperations) throws(CLIError) -> ClusterLayout {
        try perform { () async throws(OperationError) in try await cluster.layout() }
    }

    /// Performs all steps for a command that consists of one plan.
    static func run(
        _ plan: MovePlan, _ cluster: ClusterOperations, _ invocation: Invocation,
        members: [(String, JSONValue)] = []
    ) throws(CLIError) -> ExitCode {
        show(plan, invocation)
        if !plan.isEmpty, !invocation.has("dry-run") {
            try invocation.confirm("Apply this plan?")
            try execute(plan, cluster, invocation, wait: !invocation.has("no-wait"))
        }
        return finish(plan, invocation, members: members)
    }

    /// Prints a plan, except with `-o json`.
    static func show(_ plan: MovePlan, _ invocation: Invocation) {
        guard invocation.output != .json else { return }
        guard !plan.isEmpty else { return Terminal.note("nothing to move") }
        let shown = plan.moves.prefix(invocation.output == .wide ? .max : rowLimit)
        if !shown.isEmpty { invocation.show(listing(Array(shown))) }
        if shown.count < plan.moves.count {
            Terminal.note("… and \(plan.moves.count - shown.count) more; -o wide lists all")
        }
        let running = plan.moves.count(where: \.isRunning)
        Terminal.note(
            "plan: \(counted(plan.moves.count, "move"))"
                + (running > 0 ? " (\(running) already running)" : "")
                + ", \(counted(plan.replicasMoved, "new replica"))"
                + ", \(formattedSize(plan.bytes)) to copy"
                + (plan.elections.isEmpty
                    ? "" : ", \(counted(plan.elections.count, "leader election"))"))
    }

    static func listing(_ moves: [Move]) -> Listing {
        func list(_ ids: [Int32]) -> String { ids.map { "\($0)" }.joined(separator: ",") }
        return Listing(
            columns: [
                Column("TOPIC"), Column("PARTITION", right: true), Column("FROM"), Column("TO"),
                Column("COPY", right: true),
            ],
            rows: moves.map {
                [
                    $0.partition.topic, "\($0.partition.index)", list($0.from), list($0.to),
                    formattedSize($0.bytes),
                ]
            }, json: .object([("moves", .list(moves.map(\.json)))]))
    }

    /// Starts a plan without asking, and shows its progress on standard error.
    static func execute(
        _ plan: MovePlan, _ cluster: ClusterOperations, _ invocation: Invocation, wait: Bool
    ) throws(CLIError) {
        guard !plan.isEmpty else { return }
        let isQuiet = invocation.output == .json
        try perform { () async throws(OperationError) in
            var bar = MoveProgressBar(isQuiet: isQuiet)
            defer { bar.clear() }
            try await cluster.execute(plan, wait: wait) { bar.show($0) }
        }
        guard !isQuiet else { return }
        let moves = counted(plan.moves.count, "move")
        if plan.moves.isEmpty {
            Terminal.note("elected the preferred leaders")
        } else if wait {
            Terminal.note("completed \(moves)")
        } else {
            Terminal.note("started \(moves); see millrace partition reassignments")
        }
    }

    /// Prints the JSON document, if one was requested.
    static func finish(
        _ plan: MovePlan, _ invocation: Invocation, members: [(String, JSONValue)] = []
    ) -> ExitCode {
        guard invocation.output == .json else { return .done }
        let isStarted = invocation.has("no-wait") && !plan.moves.isEmpty
        let state = invocation.has("dry-run") ? "planned" : isStarted ? "started" : "completed"
        let common: [(String, JSONValue)] = [
            ("state", .text(state)), ("replicas_moved", JSONValue(plan.replicasMoved)),
            ("bytes", JSONValue(plan.bytes)),
        ]
        invocation.write(.object(common + members + [("moves", plan.json)]))
        return .done
    }
}
