import Testing

/// Rescaling, savepoints and upgrades against a real broker.
struct JobUpgradeTests {
    @Test(arguments: ["rescale", "windows", "builds"])
    func aJobStaysExactThroughChanges(scenario: String) async throws {
        try await Story.run("job_upgrade.py", ["--scenario", scenario], timeout: .seconds(240))
    }
}
