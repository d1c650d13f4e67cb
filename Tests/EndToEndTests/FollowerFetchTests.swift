import Testing

/// Three brokers in three racks, with the rack-aware replica selector.
struct FollowerFetchTests {
    @Test func consumersReadInTheirRackAndLowDisksTakeNoReplicas() async throws {
        try await Story.run("follower_fetch.py")
    }
}
