import TestSupport
import Testing

/// The short sessions of job processes, against real brokers.
struct JobSessionTests {
    @Test func jobFallsBackIfTheNodeRefusesItsSession() async throws {
        try await Story.run("job_sessions.py", ["--scenario", "refused"], timeout: .seconds(240))
    }

    @Test(.enabled(if: Soak.minutes != nil, "make soak"), arguments: ["slow", "brokers"])
    func soakOnlyAFrozenProcessLosesItsLanes(scenario: String) async throws {
        try await Story.run("job_sessions.py", ["--scenario", scenario], timeout: .seconds(400))
    }
}
