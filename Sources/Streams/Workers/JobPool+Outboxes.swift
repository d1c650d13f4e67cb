package import MillraceClient
internal import MillraceClientCore
internal import MillraceRuntime

/// The pool's part of `millrace job delete`.
extension JobPool {
    /// Whether an outbox has a committed record at or after the position of its sink.
    package func hasUndeliveredRecords(
        in outbox: String, of job: String
    ) async throws(ClientError) -> Bool {
        try await admin.hasUnreadRecords(in: outbox, of: job, client)
    }
}
