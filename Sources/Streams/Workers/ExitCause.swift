internal import Glibc
internal import MillraceBase
internal import MillraceRuntime

/// How a job process ended.
package enum ProcessExit: Equatable, Sendable {
    case code(Int32)
    case signal(Int32)
    case notStarted(String)
    /// The process or a descendant has reached the worker's limit. The signal is 0 after an exit.
    case memoryLimit(signal: Int32)

    /// Whether the process has finished, or has obeyed a request to stop.
    var isOrderly: Bool { [.code(0), .code(128 + SIGTERM), .signal(SIGTERM)].contains(self) }
}

/// Collects the cause of a process's exit from its output.
package struct ExitCause: Sendable {
    /// What the worker knows of a process beyond its output.
    package struct Context: Sendable {
        /// The process's memory limit in bytes, or 0.
        var memoryMax: Int
        /// Whether it is a PySpark program.
        var isProgram: Bool
        /// Whether the kernel has killed a process for lack of memory while this one ran.
        var hasKernelKilled: Bool
        /// Describes the worker's disk, if it is full.
        var diskProblem: String?

        package init(memoryMax: Int = 0, isProgram: Bool = false, hasKernelKilled: Bool = false) {
            self.memoryMax = memoryMax
            self.isProgram = isProgram
            self.hasKernelKilled = hasKernelKilled
        }
    }

    /// The fields of a JSON log line that explain an error.
    private struct LogLine: Decodable { var cause: String }

    /// Makes the Swift runtime's crash dump short enough for `job logs`.
    static let backtraceSettings =
        "threads=crashed,registers=none,images=none,limit=24,top=0,color=no,interactive=no,"
        + "warnings=suppressed"

    private static let signalNames: [Int32: String] = [
        SIGILL: "SIGILL", SIGTRAP: "SIGTRAP", SIGABRT: "SIGABRT", SIGBUS: "SIGBUS",
        SIGFPE: "SIGFPE", SIGSEGV: "SIGSEGV", SIGTERM: "SIGTERM",
    ]

    private static let errorPrefix = "millrace: error: "
    private static let limitSetting = "millrace.worker.memory.max.bytes"

    private var lastLine: String?
    /// A PySpark job's own report that it has run out of memory.
    private var memoryError: String?
    /// The Swift runtime's message.
    private var message: String?
    /// The innermost stack frame in the job's own source, and the innermost one in any source.
    private var jobFrame: String?
    private var anyFrame: String?
    /// The innermost function in the executable, for builds without debug information.
    private var function: String?
    private var reads: String?
    private(set) var isOutOfMemory = false
    private var isInStack = false

    package init() {}

    /// The number of processes that the kernel has killed for lack of memory, in this cgroup if
    /// that is known.
    static func kernelKills() -> Int {
        let lines = ["/sys/fs/cgroup/memory.events", "/proc/vmstat"].lazy.flatMap(SystemFiles.lines)
        return lines.first { $0.hasPrefix("oom_kill ") }.flatMap { Int($0.dropFirst(9)) } ?? 0
    }

    /// Examines one line of output.
    package mutating func read(_ line: String) {
        guard !line.allSatisfy(\.isWhitespace) else { return }
        lastLine = line
        if line.hasPrefix(CrashReport.outOfMemory)
            || line.hasPrefix("Fatal error: failed to allocate ")
            || line.hasSuffix("std::bad_alloc")
        {
            isOutOfMemory = true
        } else if line.hasPrefix(Self.errorPrefix + "out of memory") {
            memoryError = String(line.dropFirst(Self.errorPrefix.count))
        } else if line.hasPrefix(CrashReport.readsPrefix) {
            reads = String(line.drop { $0 != " " }.dropFirst())
        } else if isInStack {
            readFrame(line)
        } else if line.hasPrefix("Thread "), line.hasSuffix(" crashed:") {
            isInStack = true
        } else if line.hasPrefix("*** Swift runtime failure: ") {
            message = message ?? String(line.dropFirst(4).dropLast(4))
        } else if line.contains("Fatal error") || line.contains(": Precondition failed")
            || line.contains(": Assertion failed")
        {
            message = line
        }
    }

    /// Parses `3 [ra] 0x… FUNCTION + 9 in PROGRAM at /PATH/File.swift:2:56`.
    private mutating func readFrame(_ line: String) {
        if function == nil, !line.contains(".so"), let address = line.firstRange(of: " 0x"),
            let offset = line.ranges(of: " + ").last, address.upperBound < offset.lowerBound
        {
            let name = line[address.upperBound..<offset.lowerBound].drop { $0 != " " }
            function = String(name.dropFirst())
        }
        guard jobFrame == nil, let path = line.ranges(of: " at /").last,
            let file = line[path.upperBound...].split(separator: "/").last, file.contains(".swift:")
        else { return }
        anyFrame = anyFrame ?? String(file)
        // The library's modules are in `Sources/AREA`, or in `Sources` for a job built with 0.2.0.
        let directories = line[path.upperBound...].split(separator: "/").dropLast()
        let isLibrary = directories.indices.contains { index in
            directories[index] == "Sources"
                && directories[index...].prefix(3).contains { $0.hasPrefix("Millrace") }
        }
        if !isLibrary, !line.contains("/stdlib/") { jobFrame = String(file) }
    }

    /// Whether a process has failed for lack of something that another host may have.
    /// - Parameter description: The result of `describe`.
    package static func dependsOnHost(
        _ exit: ProcessExit, _ description: String, hasExecutors: Bool
    ) -> Bool {
        if case .notStarted = exit { return true }
        // A driver also reports the errors of functions that ran on other workers.
        guard !hasExecutors || !description.contains(": query ") else { return false }
        return [
            "ModuleNotFoundError: ", "ImportError: ", "cannot open shared object file",
            "error while loading shared libraries", "' not found (required by ",
            "cannot load PySpark's Spark Connect client",
        ].contains { description.contains($0) }
    }

    /// Describes the exit in one line.
    package func describe(_ exit: ProcessExit, in context: Context = Context()) -> String {
        let cause = cause(of: exit, in: context)
        return context.diskProblem.map { "\($0) (\(cause))" } ?? cause
    }

    private func cause(of exit: ProcessExit, in context: Context) -> String {
        let memoryMax = context.memoryMax
        switch exit {
        case .notStarted(let why): return why
        case .memoryLimit(signal: 0):
            if let memoryError, memoryError.contains(Self.limitSetting) { return memoryError }
            return "out of memory: a process of the job has reached the limit of "
                + "\(memoryMax >> 20) MiB (\(Self.limitSetting)): \(lastLine ?? "raise it")"
        case .code(0): return "exited with code 0"
        case .code(let code):
            if let memoryError { return memoryError }
            // A process that was asked to stop has not failed, so its last line is not a cause.
            guard let lastLine, code != 128 + SIGTERM else { return "exited with code \(code)" }
            let logged: LogLine? = try? PoolJSON.read(Array(lastLine.utf8))
            return "exited with code \(code): \(logged?.cause ?? lastLine)"
        case .signal(SIGKILL) where context.hasKernelKilled:
            return "out of memory: killed by signal 9 (SIGKILL) when the worker's host or "
                + "container had no memory left; give it more, or run fewer processes on it"
        case .signal(SIGKILL):
            return "killed by signal 9 (SIGKILL), possibly by the out-of-memory killer"
        case .signal where isOutOfMemory && context.isProgram,
            .memoryLimit where context.isProgram:
            let limit =
                memoryMax > 0
                ? "the limit of \(memoryMax >> 20) MiB (millrace.worker.memory.max.bytes)"
                : "the host's limit"
            return "out of memory in the Python program: \(limit) is reached. collect() and "
                + "toPandas() hold all rows in the program; aggregate first, or raise the limit"
        case .signal where isOutOfMemory,
            .memoryLimit:
            let advice =
                memoryMax > 0
                ? "the limit of \(memoryMax >> 20) MiB per process; raise "
                    + "millrace.worker.memory.max.bytes, run more processes"
                : "the host's memory; add workers"
            return "out of memory: the job's state and current batch do not fit in \(advice), or "
                + "keep the state in RocksDB"
        case .signal(let number):
            var text = "terminated by signal \(number)"
            if let name = Self.signalNames[number] { text += " (\(name))" }
            if let message { text += ": \(message)" }
            text += (jobFrame ?? anyFrame).map { " at \($0)" } ?? function.map { " in \($0)" } ?? ""
            if let reads { text += "; \(reads)" }
            return text
        }
    }
}
