internal import CommandIO
internal import Glibc
internal import MillraceBase

/// `millrace spark export-state`: runs `Assets/export_state.py` on the user's Apache Spark.
enum StateExportCommand {
    static let command = Command(
        path: ["spark", "export-state"], summary: "Export the state of a query of Apache Spark",
        details: """
            Prepares the checkpoint of a stopped query with state, so that the same program can \
            continue it on Millrace. Requires Apache Spark 4 with Java, which also reads the \
            checkpoints of Spark 3.5. Adds the directory millrace-state to the checkpoint, and \
            changes none of Spark's files.

              millrace spark export-state /data/checkpoints/orders
              millrace spark export-state --spark-submit spark-venv/bin/spark-submit s3a://b/orders
              millrace spark export-state --script > export_state.py
            """,
        arguments: [
            Argument("checkpoint", optional: true, variadic: true, "The query's checkpointLocation")
        ],
        flags: [
            Flag(
                "spark-submit", .file,
                "Run this command of Apache Spark (default: that of SPARK_HOME, then of PATH)"),
            Flag(
                "conf", short: "c", .text("KEY=VALUE"), repeated: true,
                "Pass a setting to Spark, such as spark.driver.memory or spark.master"),
            Flag("script", "Print the PySpark script instead, to run it elsewhere"),
        ],
        isClient: false, hasOutput: false, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let script = embeddedAssets[0].text.description
        if invocation.has("script") {
            Terminal.write(Array(script.utf8))
            return .done
        }
        guard !invocation.arguments.isEmpty else {
            throw .usage("name the checkpointLocation of the query, or pass --script")
        }

        let program = try sparkSubmit(invocation)
        let settings = invocation.all("conf").flatMap { ["--conf", $0] }
        let failure = try withFile(of: script) {
            ShellCommand.run(
                program: program, settings + [$0] + invocation.arguments, output: STDOUT_FILENO)
        }
        if let failure { throw CLIError("\(program) \(failure)") }
        return .done
    }

    /// Spark runs only a file whose name ends in `.py`.
    private static func withFile<Result>(
        of script: String, _ body: (_ path: String) -> Result
    ) throws(CLIError) -> Result {
        let directory = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        var template = Array("\(directory)/export_state_XXXXXX.py".utf8CString)
        let file = mkstemps(&template, 3)
        let path = String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
        defer {
            if file >= 0 { unlink(path) }
            close(file)
        }
        guard file >= 0, write(file, script, script.utf8.count) == script.utf8.count else {
            throw CLIError(
                "cannot write to \(directory): \(errorText(errno)); set TMPDIR")
        }

        // Ctrl-C ends Spark, and this process then removes the file.
        signal(SIGINT) { _ in }
        return body(path)
    }

    private static func sparkSubmit(_ invocation: Invocation) throws(CLIError) -> String {
        func variable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }

        let path = variable("PATH")?.split(separator: ":").map(String.init) ?? []
        let directories = variable("SPARK_HOME").map { ["\($0)/bin"] + path } ?? path
        let named = invocation.text("spark-submit").map { $0.contains("/") ? $0 : "./\($0)" }
        let candidates = named.map { [$0] } ?? directories.map { "\($0)/spark-submit" }
        guard let program = candidates.first(where: { access($0, X_OK) == 0 }) else {
            throw CLIError(
                "cannot find \(named ?? "spark-submit"); install Apache Spark 4 with `pip install "
                    + "pyspark` in a new virtual environment, and pass --spark-submit "
                    + "ENVIRONMENT/bin/spark-submit")
        }

        // The launcher from PyPI finds Spark through the Python in its own directory.
        let directory = String(program[..<(program.lastIndex(of: "/") ?? program.startIndex)])
        setenv("PATH", ([directory] + path).joined(separator: ":"), 1)
        return program
    }
}
