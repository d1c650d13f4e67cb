import Testing

/// The `user` and `acl` commands, and a job that logs in with delegation tokens.
struct SecureJobTests {
    @Test func jobRunsAsItsOwnPrincipalAcrossTokenReplacements() async throws {
        try await Story.run("secure_jobs.py", timeout: .seconds(240))
    }
}
