internal import Glibc
@_exported public import struct MillraceBase.Timestamp
@_exported public import MillraceConnectors
@_exported public import MillraceRuntime
@_exported public import MillraceStreams

/// A streaming job: the type that its author writes, and marks with `@main`.
///
/// ```swift
/// @main struct WordCount: StreamJob {
///     func build(_ job: Job) {
///         job.topic("lines", as: .text)
///             .split(separator: " ")
///             .countByValue()
///             .to(.topic("words", as: .json))
///     }
/// }
/// ```
///
/// The executable runs the job against a cluster, as often as one likes beside each other: they
/// share the work. `WordCount plan` shows what it does, `WordCount --help` how it is run.
public protocol StreamJob {
    /// Creates the job. Read parameters in `build`, from `job.parameters`.
    init()
    /// Says what the job does. It is called once in each process, and must say the same each time.
    func build(_ job: Job) throws
}

extension StreamJob {
    // `@main` finds nothing else in a package that runs async functions on their caller.
    /// Runs the executable.
    @concurrent public static func main() async {
        let words = Array(CommandLine.arguments.dropFirst())
        let code = await JobCommand.main(name: "\(Self.self)", words) { try Self().build($0) }
        exit(code)
    }
}
