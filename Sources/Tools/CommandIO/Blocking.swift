internal import Dispatch
internal import MillraceClient
package import MillraceClientCore
package import OperationsCore
internal import Synchronization

/// The result of a task, for the thread that waits for it.
private final class Outcome<R: Sendable>: Sendable {
    private let result = Mutex<Result<R, OperationError>?>(nil)
    private let done = DispatchSemaphore(value: 0)

    func set(_ value: Result<R, OperationError>) {
        result.withLock { $0 = value }
        done.signal()
    }

    func wait() -> Result<R, OperationError> {
        done.wait()
        return result.withLock { $0 } ?? .failure(OperationError(ClientError.closed))
    }
}

/// Runs an operation, blocks until it is complete and maps its error to an exit code.
package func perform<R: Sendable>(
    _ body: @escaping @Sendable () async throws(OperationError) -> R
) throws(CLIError) -> R {
    let outcome = Outcome<R>()
    Task.detached {
        do throws(OperationError) {
            outcome.set(.success(try await body()))
        } catch {
            outcome.set(.failure(error))
        }
    }
    do throws(OperationError) {
        return try outcome.wait().get()
    } catch {
        throw CLIError(error)
    }
}

/// Runs a client call like `perform`.
/// - Parameter what: The subject of an error message, such as `topic clicks`.
package func blocking<R: Sendable>(
    _ what: String? = nil,
    _ body: @escaping @Sendable () async throws(ClientError) -> R
) throws(CLIError) -> R {
    try perform { () async throws(OperationError) -> R in try await request(what, body) }
}

extension CLIError {
    package init(_ error: OperationError) { self.init(error.message, ExitCode(error.kind)) }

    package init(_ error: ClientError, about what: String? = nil) {
        self.init(OperationError(error, about: what))
    }
}
