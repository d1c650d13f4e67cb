internal import CommandIO
internal import Glibc
internal import MillraceBase

/// `millrace sql`: replaces this process with `millrace-sql`, so that brokers do not link the
/// libraries of the SQL engine.
enum SQLCommand {
    static let command = Command(
        path: ["sql"], summary: "Run streaming SQL on this machine",
        details: """
            Runs a script: declarations, then one SELECT, INSERT or EXECUTE STATEMENT SET. A table \
            that is not declared is the topic of that name. Without a script, reads standard \
            input, or prompts on a terminal.

            A query reads committed records and follows its input until Ctrl-C. It keeps no \
            checkpoint; use `millrace job submit query.sql` for an exactly-once job. Results go to \
            standard output; counts, warnings and errors go to standard error.

              millrace sql "SELECT origin, COUNT(*) AS n FROM flights GROUP BY origin"
              millrace sql --bounded -o json -f report.sql
            """,
        arguments: [Argument("script", optional: true, "SQL statements, separated by semicolons")],
        flags: [
            Flag("file", short: "f", .file, "Read the script from this file"),
            Flag("bounded", "Read to the current end of the input, write the final rows and exit"),
            Flag(
                "lanes", .integer(1...256),
                "Split the query into this many lanes (default: 1, or enough for all cores if "
                    + "--bounded has large input)"),
            Flag(
                "memory-mb", .integer(1...16_000_000),
                "Move state and results beyond N MiB to disk (default: a quarter of the memory)"),
            Flag(
                "output", short: "o", .choice(["text", "json"]),
                "Print a table, or one JSON object per line (default: text)"),
            Flag(
                "secrets-dir", .directory,
                "Read ${secret:NAME} from the file NAME in this directory (default: "
                    + "MILLRACE_SECRETS_DIR)"),
            StateDirectoryFlag.flag, SharedFlags.schemaRegistry,
        ],
        isClient: true, hasOutput: false, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        guard !invocation.has("file") || invocation.arguments.isEmpty else {
            throw .usage("give either --file or a script, not both")
        }
        try StateDirectoryFlag.apply(invocation)
        var words = try invocation.prepareSQLProgram()
        for name in ["file", "lanes", "memory-mb", "output", "secrets-dir"] {
            if let value = invocation.text(name) { words += ["--\(name)", value] }
        }
        if invocation.has("bounded") { words.append("--bounded") }
        if let script = invocation.argument(0) { words += ["--script", script] }
        try execute(words)
    }

    /// Replaces this process with an executable from the same directory.
    static func execute(
        _ arguments: [String], in name: String = "millrace-sql"
    ) throws(CLIError) -> Never {
        let program = SystemFiles.executableDirectory + "/" + name
        execv(program, ([program] + arguments).map { strdup($0) } + [nil])
        throw CLIError(
            "cannot start \(program): \(errorText(errno)); install \(name) "
                + "in the same directory as millrace, or run make build in a source checkout")
    }
}
