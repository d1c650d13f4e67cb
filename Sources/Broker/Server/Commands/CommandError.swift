/// Why a command of the node failed: the one line that it prints, and its exit code.
package struct CommandError: Error, Equatable, CustomStringConvertible {
    package let description: String
    package let exitCode: Int32

    package init(_ description: String, exitCode: Int32 = 1) {
        (self.description, self.exitCode) = (description, exitCode)
    }
}

extension CommandError {
    /// An error in the command line.
    static func usage(_ description: String) -> CommandError {
        CommandError(description, exitCode: 64)
    }

    /// Runs `body`, and reports its error with the same text.
    static func wrapping<T>(_ body: () throws -> T) throws(CommandError) -> T {
        do {
            return try body()
        } catch {
            throw CommandError("\(error)")
        }
    }
}
