internal import Glibc
internal import MillraceBase

/// One input of `millrace produce`: a file, or standard input for `-`.
package struct ProduceSource {
    let path: String

    var isStandardInput: Bool { path == "-" }
    var name: String { isStandardInput ? "standard input" : path }

    /// The inputs that the arguments name, after checking that each can be read.
    package static func checked(_ paths: [String]) throws(CLIError) -> [ProduceSource] {
        let sources = (paths.isEmpty ? ["-"] : paths).map { ProduceSource(path: $0) }
        guard sources.count(where: \.isStandardInput) <= 1 else {
            throw .usage("- (standard input) was given more than once")
        }
        for source in sources where !source.isStandardInput {
            guard let code = source.openError() else { continue }
            throw CLIError(
                "cannot read \(source.name): \(errorText(code)); no records were sent")
        }
        return sources
    }

    /// Files are closed again, because there may be more of them than the descriptor limit allows.
    /// A named pipe is not opened: that would wait for its writer, and closing would break it.
    private func openError() -> Int32? {
        var status = stat()
        guard stat(path, &status) == 0 else { return errno }
        switch status.st_mode & S_IFMT {
        case S_IFDIR: return EISDIR
        case S_IFIFO: return access(path, R_OK) == 0 ? nil : errno
        default:
            let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
            guard descriptor >= 0 else { return errno }
            close(descriptor)
            return nil
        }
    }

    /// Calls `body` with a descriptor of the input.
    func withDescriptor(_ body: (Int32) throws(CLIError) -> Void) throws(CLIError) {
        guard !isStandardInput else { return try body(STDIN_FILENO) }
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            throw CLIError("cannot read \(name): \(errorText(errno))")
        }
        defer { close(descriptor) }
        try body(descriptor)
    }
}
