import Testing

/// The data of a reassignment: throttle, cold reads, transaction state and directories.
struct MoveDataTests {
    @Test func aThrottledMoveKeepsTransactionsAndDeletesOldDirectories() async throws {
        try await Story.run("move_data.py", timeout: .seconds(180))
    }
}
