internal import CommandIO
internal import OperationsCore
internal import Server

/// Runs `body`, and turns its error into a message and an exit code.
func attempt<Value>(_ body: () throws -> Value) throws(CLIError) -> Value {
    do {
        return try body()
    } catch let error as CommandError {
        throw CLIError(error.description, ExitCode(rawValue: error.exitCode) ?? .failed)
    } catch let error as OperationError {
        throw CLIError(error)
    } catch {
        throw error as? CLIError ?? CLIError("\(error)")
    }
}
