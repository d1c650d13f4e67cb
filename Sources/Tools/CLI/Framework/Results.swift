internal import CommandIO
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceProtocol
internal import Operations

/// What became of several things that were asked for in one command. A thing that failed makes the
/// command fail, after all the others were told.
struct Results {
    private let invocation: Invocation
    private let done: String
    private var changes: [Change] = []
    private var code = ExitCode.done

    /// - Parameter done: what is said of what went well, `created`.
    init(_ invocation: Invocation, done: String) {
        (self.invocation, self.done) = (invocation, done)
    }

    /// - Parameter unchanged: what is said instead where nothing had to be done.
    mutating func add(
        _ what: String, _ error: ErrorCode, _ message: String?, _ members: [(String, JSONValue)],
        unchanged: String? = nil
    ) {
        add(Change(what, error, message, members, unchanged: unchanged))
    }

    private mutating func add(_ change: Change) {
        changes.append(change)
        if let failure = change.failure {
            code = ExitCode(failure.kind)
            Terminal.error(failure.message)
        } else if invocation.output != .json {
            let subject = change.subject
            let line = change.unchanged.map { "\(subject): \($0)" } ?? "\(done) \(subject)"
            Terminal.note(line.escapedForDisplay())
        }
    }

    /// Prints the outcomes of a write operation and returns the command's exit code.
    static func show(_ changes: [Change], _ invocation: Invocation, done: String) -> ExitCode {
        var results = Results(invocation, done: done)
        for change in changes { results.add(change) }
        return results.finish()
    }

    /// Does one thing and adds what became of it: done or refused.
    /// - Throws: when it is not known.
    mutating func add(
        _ what: String, _ members: [(String, JSONValue)],
        _ body: @escaping @Sendable () async throws(ClientError) -> Void
    ) throws(CLIError) {
        add(
            try perform { () async throws(OperationError) in
                try await Change.attempt(what, members, body)
            })
    }

    /// Prints the document, if one is wanted.
    func finish() -> ExitCode {
        if invocation.output == .json {
            invocation.write(changes.json)
        }
        return code
    }
}
