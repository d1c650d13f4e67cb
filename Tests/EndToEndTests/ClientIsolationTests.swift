import Testing

/// One client cannot harm the others through the HTTP port or the batches that it produces.
struct ClientIsolationTests {
    @Test func idleHTTPConnectionsAffectNeitherStorageNorProbes() async throws {
        try await Story.run("http_limit.py")
    }

    @Test func javaReadsEveryBatchThatTheBrokerAccepts() async throws {
        try await Story.run("compressed_batches.py", ["--case", "produce"])
    }

    @Test func storedBatchesThatJavaCannotReadAreRecoveredConsumedAndCompacted() async throws {
        try await Story.run("compressed_batches.py", ["--case", "stored"])
    }

    @Test func theDefaultLZ4LevelUsesTheFastCompressor() async throws {
        try await Story.run("compressed_batches.py", ["--case", "level"])
    }
}
