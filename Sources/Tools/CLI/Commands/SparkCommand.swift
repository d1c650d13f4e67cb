internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import Workers

/// `millrace spark`: replaces this process with the Spark Connect server in `millrace-sql`.
enum SparkCommand {
    static let all = [submit, serve, StateExportCommand.command]

    private static let submit = Command(
        path: ["spark", "submit"], summary: "Run a PySpark program on this machine",
        details: """
            Replaces spark-submit, and requires Python with pyspark-client 4 (pip install \
            pyspark-client) but no Java. Flags go before PROGRAM; everything after it goes to the \
            program. Queries use the cluster that a flag or a variable names, or else the \
            program's kafka.bootstrap.servers. They end with the program. Standard output carries \
            only the program's output and the console sink. The exit status is the program's.

            These flags of spark-submit are ignored with a warning: \
            \(ignored.map { "--\($0.name)" }.joined(separator: ", ")).

              millrace spark submit app.py
              millrace spark submit --conf spark.millrace.lanes=4 app.py --topic orders
            """,
        arguments: [
            Argument("program", "The Python file to run"),
            Argument("argument", optional: true, variadic: true, "The program's arguments"),
        ],
        flags: flags(defaultName: "the program's file name without .py") + [filesFlag, resetFlag],
        unlistedFlags: ignored,
        endsFlagsAtArgument: true, isClient: true, hasOutput: false, run: runSubmit)

    private static let filesFlag = Flag(
        "files", .text("PATH[#NAME][,...]"), repeated: true,
        "Let SparkFiles.get and a model's load find these files or directories by name")

    private static let resetFlag = Flag(
        "reset-watermark", "Reset the watermarks of the program's queries and keep their state")

    private static let serve = Command(
        path: ["spark", "serve"], summary: "Run a Spark Connect server for notebooks",
        details: """
            Listens on the loopback interface, prints SPARK_REMOTE=URL with a random token, and \
            runs until Ctrl-C or SIGTERM. Set that variable for the client, or pass the URL to \
            SparkSession.builder.remote. A query continues without its client until spark.stop() \
            or the server's exit. The console sink prints to the server's standard output, and \
            the functions of foreachBatch and foreach run in a child process of the server.

              millrace spark serve --port 0
            """,
        flags: [
            Flag(
                "port", .integer(0...65535),
                "Listen on this port; 0 selects a free one (default: 15002)")
        ] + flags(defaultName: "spark"),
        isClient: true, hasOutput: false, run: runServe)

    /// The flags of a program in `job submit` and `job upgrade`.
    static let jobFlags = flags(defaultName: "").filter {
        !["name", "secrets-dir", "state-dir"].contains($0.name)
    }

    private static func flags(defaultName: String) -> [Flag] {
        [
            Flag(
                "python", .file,
                "Use this interpreter, which has pyspark-client (default: PYSPARK_PYTHON, then "
                    + "python3)"),
            Flag(
                "conf", short: "c", .text("KEY=VALUE"), repeated: true,
                "Set a session setting; spark.millrace.lanes sets the parallel tasks of a query"),
            Flag(
                "interval", .text("MS"),
                "Run queries without a trigger at this interval, or with auto at the lowest latency"
            ),
            Flag(
                "secrets-dir", .directory,
                "Read ${secret:NAME} in options from the file NAME in this directory (default: "
                    + "MILLRACE_SECRETS_DIR)"),
            StateDirectoryFlag.flag,
            Flag("properties-file", .file, "Read session settings from this file"),
            Flag(
                "py-files", .text("PATH[,...]"),
                "Make these modules, directories or archives importable"),
            Flag(
                "name", .text("NAME"),
                "Start the names of the queries' state topics with this (default: \(defaultName))"),
        ]
    }

    /// The flags of spark-submit that concern Java or a cluster manager.
    private static let ignored =
        """
        master deploy-mode packages exclude-packages repositories jars archives \
        driver-memory driver-cores driver-java-options driver-library-path driver-class-path \
        executor-memory executor-cores total-executor-cores num-executors queue
        """.split(separator: " ").map { Flag(String($0), .text("VALUE"), repeated: true, "") }
        + ["supervise", "verbose", "load-spark-defaults"].map { Flag($0, "") }

    private static func runSubmit(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let program = invocation.arguments[0]
        guard !program.hasSuffix(".jar") else {
            throw .usage("Millrace does not run Java or Scala programs; submit a Python file")
        }
        try checkReadable(program)
        for flag in ignored where invocation.has(flag.name) {
            Terminal.warning("--\(flag.name) is ignored: \(reasonToIgnore(flag.name))")
        }
        let file = program.split(separator: "/").last ?? ""
        let name = String(file.dropLast(file.hasSuffix(".py") ? 3 : 0))
        var words = try arguments(of: invocation, defaultName: name)
        if let packages = invocation.text("packages") {
            words += ["--conf", "spark.jars.packages=\(packages)"]
        }
        if invocation.has("files") {
            words += ["--conf", "spark.files=" + invocation.all("files").joined(separator: ",")]
        }
        try SQLCommand.execute(["spark-submit"] + words + ["--"] + invocation.arguments)
    }

    private static func runServe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let words = try arguments(of: invocation, defaultName: "spark")
        try SQLCommand.execute(
            ["spark-serve", "--port", invocation.text("port") ?? "15002"] + words)
    }

    private static func reasonToIgnore(_ flag: String) -> String {
        switch flag {
        case "packages", "exclude-packages", "repositories", "jars":
            "Millrace runs no Java code, and has its own connectors"
        case "archives": "the program runs on this machine; unpack them, and use --files"
        default: "the program runs on this machine without a JVM"
        }
    }

    private static func arguments(
        of invocation: Invocation, defaultName: String
    ) throws(CLIError) -> [String] {
        try StateDirectoryFlag.apply(invocation)
        return try invocation.sqlConnectionArguments(marksDefault: true)
            + ["--name", topicPrefix(invocation.text("name") ?? defaultName)]
            + programArguments(of: invocation, settings: sessionSettings(invocation))
    }

    /// The arguments of `millrace-sql spark-bundle`. The pool's readers can read a bundle.
    static func bundleArguments(of invocation: Invocation) throws(CLIError) -> [String] {
        let settings = try sessionSettings(invocation)
        for (key, value) in settings {
            let isSecret = ["password", "secret"].contains { key.lowercased().contains($0) }
            let hasPassword = isSecret || (try? JobRecord.refusePasswords(in: [value])) == nil
            guard hasPassword, !value.contains("${secret:") else { continue }
            throw .usage(
                "the setting \(key) has a password, which every reader of the job could read; "
                    + "store it in /etc/millrace/secrets/JOB on the workers, and let the program "
                    + "read it from the directory MILLRACE_SECRETS_DIR")
        }
        return try programArguments(of: invocation, settings: settings)
    }

    private static func programArguments(
        of invocation: Invocation, settings: [(key: String, value: String)]
    ) throws(CLIError) -> [String] {
        let python = invocation.text("python") ?? environmentVariable("PYSPARK_PYTHON") ?? "python3"
        if let path = invocation.text("secrets-dir") { setenv("MILLRACE_SECRETS_DIR", path, 1) }
        var words = ["--python", python]
        for setting in settings {
            words += ["--conf", "\(setting.key)=\(setting.value)"]
        }
        if let interval = invocation.text("interval") {
            guard interval.lowercased() == "auto" || Int(interval) != nil else {
                throw .usage("--interval must be auto or milliseconds, not '\(interval)'")
            }
            words += ["--conf", "spark.millrace.interval=\(interval)"]
        }
        if invocation.has("reset-watermark") {
            words += ["--conf", "spark.millrace.watermarkReset=\(SystemClock.milliseconds())"]
        }
        for path in invocation.text("py-files")?.split(separator: ",") ?? [] {
            try checkReadable(String(path.trimmingPrefix("file://")))
        }
        if let files = invocation.text("py-files") { words += ["--py-files", files] }
        return words
    }

    private static func checkReadable(_ path: String) throws(CLIError) {
        guard access(path, R_OK) != 0 else { return }
        throw .usage("cannot read \(path): \(errorText(errno))")
    }

    /// Spark allows any application name, so other characters than a topic's become dashes.
    private static func topicPrefix(_ name: String) -> String {
        let allowed = name.prefix(100).map {
            $0.isASCII && ($0.isLetter || $0.isNumber || "._".contains($0)) ? $0 : "-"
        }
        return allowed.isEmpty ? "spark" : String(allowed)
    }

    /// The settings of `--properties-file`, then of `--conf`. The file may be a pipe, which can be
    /// read only once.
    private static func sessionSettings(
        _ invocation: Invocation
    ) throws(CLIError) -> [(key: String, value: String)] {
        let given = try invocation.pairs("conf")
        guard let path = invocation.text("properties-file") else { return given }
        return try SparkPropertiesFile.settings(at: path) + given
    }
}
