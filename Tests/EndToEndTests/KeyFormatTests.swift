import Testing

/// Keys, certificates and client settings as users have them.
struct KeyFormatTests {
    @Test func storesOfOpenSSLAndKeytoolAreReadCheckedAndRenewed() async throws {
        try await Story.run("key_formats.py")
    }
}
