internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import MillraceStreams
internal import Operations
internal import Workers

/// `millrace job logs`
enum JobLogsCommand {
    static let command = Command(
        path: ["job", "logs"], summary: "Show a job's output",
        details: """
            The cluster keeps the output of all workers for 7 days, up to 64 MiB after compression,
            and also after the job is cancelled.

              millrace job logs orders --since 12h --search error --timestamps
            """,
        arguments: [Argument("name", "Job name")],
        flags: [
            Flag("follow", "Print new lines until Ctrl-C"),
            Flag(
                "since", .text("TIME"),
                "Start this long ago, such as 10m, 12h or 7d, or at a time such as "
                    + "2026-01-31T12:00:00Z"),
            Flag(
                "tail", .integer(0...JobLogs.tailMax),
                "Show the last N lines (default: \(JobLogs.defaultTail), or all with --since)"),
            Flag("search", .text("TEXT"), "Show only the lines with this text, in any case"),
            Flag("timestamps", "Start each line with its time"),
        ], isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let name = invocation.argument(0) ?? ""
        let since = try invocation.text("since").map(time)
        let tail = invocation.integer("tail") ?? (since == nil ? JobLogs.defaultTail : nil)
        let search = invocation.text("search")
        let cluster = try invocation.operations()

        var logs = try perform { () async throws(OperationError) in
            try await cluster.jobLogs(name, tail: tail, since: since, search: search)
        }
        if logs.hasEarlier, !invocation.has("tail") {
            Terminal.note("showing the last \(logs.lines.count) lines; pass --since 7d for all")
        }

        let isJSON = invocation.output == .json
        var collected: [JobLogLine] = []
        while true {
            if isJSON { collected += logs.lines } else { show(logs.lines, invocation) }
            if !logs.hasLater {
                guard invocation.has("follow"), !isJSON else { break }
                sleep(1)
            }
            logs = try perform { [logs] () async throws(OperationError) in
                try await cluster.jobLogs(after: logs)
            }
        }

        if isJSON { invocation.write(logs.json(of: collected)) }
        return .done
    }

    /// - Returns: Milliseconds since 1970.
    private static func time(_ text: String) throws(CLIError) -> Int64 {
        if let age = Invocation.duration(text) {
            return SystemClock.milliseconds() - age.milliseconds
        }
        do throws(OperationError) { return try OffsetPosition.milliseconds(at: text) } catch {
            throw .usage("--since: \(error.message), or a duration such as 10m")
        }
    }

    private static func show(_ lines: [JobLogLine], _ invocation: Invocation) {
        let hasTimes = invocation.has("timestamps")
        for line in lines {
            let time = hasTimes ? "\(Timestamp(line.time).bounded.rfc3339) " : ""
            // Tabs stay. A line feed would start a line without the worker's name.
            let text = "\(time)\(line.worker): \(line.text)".escapedForDisplay(keepingLayout: true)
            let hasLineFeed = strchr(text, 0x0A) != nil
            Terminal.write((hasLineFeed ? text.replacing("\n", with: #"\n"#) : text) + "\n")
        }
    }
}
