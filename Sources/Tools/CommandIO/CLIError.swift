package import OperationsCore

/// Why a command ends without having done what was asked: one line, and the exit code.
package struct CLIError: Error {
    package var message: String
    package var exitCode: ExitCode

    package init(_ message: String, _ exitCode: ExitCode = .failed) {
        (self.message, self.exitCode) = (Secrets.redacted(message), exitCode)
    }

    package static func usage(_ message: String) -> CLIError { CLIError(message, .usage) }
}

extension ExitCode {
    package init(_ kind: OperationError.Kind) {
        switch kind {
        case .invalid: self = .usage
        case .notFound, .rejected, .failed: self = .failed
        case .unreachable: self = .unreachable
        case .denied: self = .denied
        }
    }
}
