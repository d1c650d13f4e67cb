import Testing

/// Job processes that keep their state in RocksDB.
struct RocksDBStateTests {
    @Test func standbyTakesOverAndDamagedCopyIsRebuilt() async throws {
        try await Story.run("rocksdb_state.py", timeout: .seconds(300))
    }

    @Test(.enabled("needs the right to create namespaces") { try await Story.canHaveOwnNetwork() })
    func fullStateDiskStopsLanesAndLosesNothing() async throws {
        try await Story.run(
            "rocksdb_state.py", ["--full-disk"], inOwnNetwork: true, timeout: .seconds(300))
    }
}
