import Testing

/// Real nodes keep what they acknowledged when syncs are slow or unsynced writes are lost.
struct DurabilityTests {
    @Test(arguments: ["sync", "tail", "hole", "delete", "orphan"])
    func acknowledgedStateSurvives(scenario: String) async throws {
        try await Story.run("durability.py", [scenario], timeout: .seconds(180))
    }

    @Test func produceRequestsThatShareAWriteKeepTheirOrderAndResponses() async throws {
        try await Story.run("pipelined_produce.py")
    }
}
