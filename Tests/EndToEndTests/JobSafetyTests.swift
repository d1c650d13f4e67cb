import Testing

/// A job on a real node stays exact or fails with the cause when its topics are tampered with.
struct JobSafetyTests {
    @Test(arguments: [
        "policies", "deleted-topics", "truncation", "group-truncation", "small-batches",
        "existing-topics",
    ])
    func aJobNeverCountsWronglyWithoutAnError(scenario: String) async throws {
        try await Story.run("job_safety.py", ["--scenario", scenario], timeout: .seconds(180))
    }
}
