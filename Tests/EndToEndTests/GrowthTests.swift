import TestSupport
import Testing

/// Growing and shrinking a running cluster.
struct GrowthTests {
    @Test func clusterGrowsAndShrinksUnderLoad() async throws {
        try await Story.run("growth.py", timeout: .seconds(300))
    }

    @Test(.enabled(if: Soak.minutes != nil, "make soak"))
    func soakGrowthSurvivesKillsAndDeadNodes() async throws {
        try await Story.run("growth.py", ["--full"], timeout: .seconds(600))
    }

    @Test(.enabled(if: Soak.minutes != nil, "make soak"), arguments: ["--tls", "--secure"])
    func soakProtectedNodeGrowsToThree(flag: String) async throws {
        try await Story.run("growth_tls.py", [flag])
    }
}
