import MillraceBase
import TestSupport
import Testing

/// The examples with joins, sessions and keyed state equal a plain Python reference on a cluster
/// of three nodes and two workers.
struct ExampleJobTests {
    private static let steps = ["worker", "broker", "rescale", "upgrade"]

    /// Two of the four jobs keep their state in memory, and two in RocksDB.
    @Test func examplesAreExactThroughKillsRescaleAndUpgrade() async throws {
        try await Story.run(
            "example_jobs.py", ["--steps", Self.steps.joined(separator: ",")],
            timeout: .seconds(300))
    }

    @Test(.enabled(if: Soak.minutes != nil, "make soak"), arguments: ["memory", "rocksdb"])
    func soakExamplesThroughShuffledSteps(state: String) async throws {
        try await Soak.rounds("example jobs, state=\(state)", share: 0.05, from: 2) { seed in
            var random = SeededGenerator(seed: UInt64(seed))
            let steps = (Self.steps + Self.steps + Self.steps).shuffled(using: &random)
            try await Story.run(
                "example_jobs.py",
                [
                    "--states", state, "--steps", steps.joined(separator: ","),
                    "--lanes", "\([1, 2, 5][seed % 3])", "--rate", "10", "--seed", "\(seed)",
                ], timeout: .seconds(900))
        }
    }
}
