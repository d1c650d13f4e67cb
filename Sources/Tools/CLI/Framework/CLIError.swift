internal import Operations

/// Why a command ends without having done what was asked: one line, and the exit code.
struct CLIError: Error {
    var message: String
    var exitCode: ExitCode

    init(_ message: String, _ exitCode: ExitCode = .failed) {
        (self.message, self.exitCode) = (Secrets.redacted(message), exitCode)
    }

    static func usage(_ message: String) -> CLIError { CLIError(message, .usage) }
}

extension CLIError {
    init(_ error: OperationError) { self.init(error.message, ExitCode(error.kind)) }
}

extension ExitCode {
    init(_ kind: OperationError.Kind) {
        switch kind {
        case .invalid: self = .usage
        case .notFound, .rejected, .failed: self = .failed
        case .unreachable: self = .unreachable
        case .denied: self = .denied
        }
    }
}
