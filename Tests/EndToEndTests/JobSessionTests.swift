import TestSupport
import Testing

/// The short sessions of job processes, against real brokers.
struct JobSessionTests {
    @Test(arguments: ["refused", "slow"])
    func onlyAFrozenProcessLosesItsLanes(scenario: String) async throws {
        try await Story.run("job_sessions.py", ["--scenario", scenario], timeout: .seconds(240))
    }

    @Test(.enabled(if: Soak.minutes != nil, "make soak"))
    func soakBrokerFaultsRemoveNoProcess() async throws {
        try await Story.run("job_sessions.py", ["--scenario", "brokers"], timeout: .seconds(400))
    }
}
