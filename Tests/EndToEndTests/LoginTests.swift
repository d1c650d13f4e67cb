import TestSupport
import Testing

/// SASL and certificate logins through real clients.
struct LoginTests {
    @Test func mechanismsAcceptGoodAndRejectBadCredentials() async throws {
        try await Story.run("logins.py")
    }

    @Test(.enabled(if: Soak.minutes != nil, "make soak"))
    func soakEveryClientLogsInWithEveryMechanism() async throws {
        try await Story.run("logins.py", ["--all"], timeout: .seconds(600))
    }
}
