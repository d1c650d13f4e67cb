import TestSupport
import Testing

/// Quotas with unpatched clients, and `millrace quota`.
struct QuotaTests {
    @Test func clientsAreThrottledAndMetricsNameThem() async throws {
        try await Story.run("quotas.py")
    }
}
