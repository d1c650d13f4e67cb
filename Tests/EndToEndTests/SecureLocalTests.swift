import Testing

/// `millrace local up --secure` with an unmodified client.
struct SecureLocalTests {
    @Test func scramClientIsDeniedUntilItHasAnAcl() async throws {
        try await Story.run("secure_local.py")
    }
}
