internal import CommandIO

/// `millrace simulate`: replaces this process with `millrace-simulate`, so that `millrace` is built
/// without the simulator.
enum SimulateCommand {
    static let command = Command(
        path: ["simulate"], summary: "Run a deterministic cluster simulation with injected faults",
        details: """
            Runs the real node code with simulated time, network and disks. The same seed always
            produces the same run and prints the same hash. The exit code is 2 if an invariant
            is violated.

              millrace simulate --seed 7 --seconds 60
            """,
        flags: [
            Flag("seed", .integer(0...Int.max), required: true, "Use this random seed"),
            Flag("count", .integer(1...1_000_000), "Run N consecutive seeds (default: 1)"),
            Flag("seconds", .integer(1...100_000), "Simulate N seconds (default: 60)"),
            Flag("nodes", .integer(1...9), "Simulate N nodes (default: chosen by the seed)"),
            Flag("transactions", "Include transactions and log compaction"),
            Flag("consumer-protocol", "Include a group that uses the consumer protocol (KIP-848)"),
            Flag("share-group", "Include a share group (KIP-932)"),
            Flag("triggers", "Run a query with the runtime of PySpark instead of other clients"),
            Flag("executors", "Run the query of --triggers in several processes"),
            Flag("tiered", "Use tiered topics and a faulty remote store"),
            Flag("reassignments", "Include partition reassignments, and self-repair on even seeds"),
            Flag(
                "storage-faults",
                .choice(["lost-writes", "power-cuts", "full-disks", "flipped-bits"]),
                "Add storage faults: lost-writes (syncs are off, and volumes lose writes), "
                    + "power-cuts (all hosts lose power often), "
                    + "full-disks (nodes run out of space for a while) or "
                    + "flipped-bits (stored batches are damaged)"),
            Flag(
                "controller-restore",
                "Restore the controllers from a backup while brokers keep their newer metadata"),
            Flag("break", .text("RULE"), "Inject this bug; \"list\" prints the available names"),
            Flag("trace", .file, "Write every simulated event to this file"),
        ], hasOutput: false, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let given = invocation.command.flags.map(\.name).filter(invocation.has)
        let words = given.map { "--\($0)=\(invocation.text($0) ?? "")" }
        try SQLCommand.execute(words, in: "millrace-simulate")
    }
}
