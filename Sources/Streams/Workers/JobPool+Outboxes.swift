package import MillraceClient
internal import MillraceClientCore
internal import MillraceRuntime

/// The pool's part of `millrace job delete`.
extension JobPool {
    /// Whether an outbox or a journal has a committed record at or after the job's position.
    package func hasUnreadRecords(
        in topic: String, of job: String
    ) async throws(ClientError) -> Bool {
        try await admin.hasUnreadRecords(in: topic, of: job, client)
    }
}
