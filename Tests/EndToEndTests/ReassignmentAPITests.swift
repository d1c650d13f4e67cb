import TestSupport
import Testing

/// Reassignment through Kafka's admin API.
@Suite struct ReassignmentAPITests {
    @Test func reassignmentUnderLoadLosesNothing() async throws {
        try await Story.run("reassignment.py")
    }
}
