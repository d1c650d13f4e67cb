internal import MillraceClient
internal import MillraceClientCore

/// A client that must be closed, which `defer` cannot await.
protocol Closable {
    associatedtype Summary
    func close() async -> Summary
}

extension Admin: Closable {}
extension Consumer: Closable {}
extension Producer: Closable {}

extension Closable {
    /// Calls `body` and then closes the client, even if `body` fails.
    func use<Value>(
        _ body: (Self) async throws(ClientError) -> Value
    ) async throws(ClientError) -> Value {
        do throws(ClientError) {
            let value = try await body(self)
            _ = await close()
            return value
        } catch {
            _ = await close()
            throw error
        }
    }
}
