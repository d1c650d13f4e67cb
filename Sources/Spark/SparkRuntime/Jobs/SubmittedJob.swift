internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams
package import QueryHost
internal import SQLValues
internal import SparkWire

/// A program that a worker runs: it names the queries' checkpoints, reports their progress, and
/// decides whether the run has failed.
package final class SubmittedJob: Sendable {
    /// The server's exit status after it has printed the cause. spark/program.py expects it.
    private static let failedStatus: Int32 = 3
    /// The milliseconds in which a program can restart a failed query itself.
    private static let restartTime: Int64 = 10_000
    /// A check ends this many milliseconds after the last query has started, or without any.
    private static let checkTimes: (afterQuery: Int64, withoutQuery: Int64) = (10_000, 60_000)
    /// Older queries that have ended are no longer reported.
    private static let reportsMax = 100
    private static let summaryMax = 1000

    private struct State: Sendable {
        /// The latest run of each query, in the order of their first starts.
        var reports: [QueryReport] = []
        /// Nil until the first query starts.
        var numbered: NumberedCheckpoints?
        var checkEnd = SystemClock.milliseconds() + checkTimes.withoutQuery
        /// Whether the server has ended the program.
        var isCutShort = false
        var isWriting = false
        var isFinishing = false
    }

    /// Whether the queries are only compared with their checkpoints, for `job upgrade`.
    package let isCheck: Bool
    let name: String
    /// Replaces `spark.millrace.lanes` after `job rescale`.
    let lanes: Int?
    let submitted: Int64
    /// Nil if the job has one process.
    package let processes: JobProcesses?
    private let directory: String
    private let codeDigest: String
    /// Nil if `job upgrade` has checked this version, or is checking it.
    private let resubmissionCheck: ResubmissionCheck?
    private let state = Monitor(State())

    package init(
        name: String, bundle: ProgramBundle, arguments: [String], isCheck: Bool, lanes: Int?,
        submitted: Int64, isUpgrade: Bool, processes: JobProcesses?
    ) {
        self.processes = processes
        self.name = name
        self.isCheck = isCheck
        self.lanes = lanes
        self.submitted = submitted
        directory = bundle.directory
        resubmissionCheck =
            isCheck || isUpgrade ? nil : ResubmissionCheck(directory: bundle.directory + "-check")
        codeDigest = Manifest.hash([bundle.codeDigest] + arguments.map { "\0\($0)" })
    }

    // MARK: Queries

    /// The checkpoint of a query. One without a location gets a numbered one.
    /// - Parameters:
    ///   - isDefault: Whether the text comes from the session's settings. A query that has a
    ///     numbered checkpoint then keeps it.
    ///   - query: Plans the query, because its plan identifies a numbered checkpoint.
    func location(
        _ text: String?, isDefault: Bool, recovers: Bool, client: TopicClient,
        query: () throws(SparkError) -> QueryOwner
    ) throws(SparkError) -> CheckpointLocation? {
        if state.read(\.numbered) == nil {
            do {
                let stored = try NumberedCheckpoints(of: name, program: codeDigest, client: client)
                state.update { $0.numbered = $0.numbered ?? stored }
            } catch { throw SparkError(running: error) }
        }

        let number = text?.wholeMatch(of: /#([1-9][0-9]*)/).flatMap { Int($0.1) }
        if let text, number == nil {
            let path = try CheckpointLocation.localPath(text)
            let named = CheckpointLocation(hashing: path.map(stablePath) ?? text, prefix: name)
            guard isDefault, try state.read(\.numbered)?.hasOwner(like: query()) == true else {
                return named
            }
            do {
                if try Checkpoint.storedClaim(at: named, client: client) != nil { return named }
            } catch { throw SparkError(running: error) }
        }
        guard recovers || number != nil else { return nil }

        var owner = try query()
        if number == nil, state.read(\.numbered)?.needsCheck(of: codeDigest) == true {
            try resubmissionCheck?.requireUnambiguousQueries()
        }

        owner.program = codeDigest
        owner.submitted = submitted
        let result: Result<CheckpointLocation?, SparkError> = state.update { [owner] state in
            do throws(SparkError) {
                return .success(try assign(number, to: owner, in: &state))
            } catch { return .failure(error) }
        }
        return try result.get()
    }

    /// - Parameter given: The number that the query's `checkpointLocation` names.
    private func assign(
        _ given: Int?, to owner: QueryOwner, in state: inout State
    ) throws(SparkError) -> CheckpointLocation? {
        guard var numbered = state.numbered else { return nil }
        let ended = state.reports.compactMap { $0.state.read { $0.hasEnded ? $0.checkpoint : nil } }

        let number: Int
        if let given {
            try numbered.take(given, for: owner)
            number = given
        } else {
            number = try numbered.assign(owner, isCheck: isCheck) {
                ended.contains(NumberedCheckpoints.location($0, job: name).topics.job)
            }
        }
        state.numbered = numbered

        var location = NumberedCheckpoints.location(number, job: name)
        location.owner = numbered.taken[number]
        return location
    }

    /// Removes the process's own directories, which differ from run to run.
    private func stablePath(_ path: String) -> String {
        let home = directory.split(separator: "/").dropLast()
        var parts = (path.hasPrefix("/") ? path : "\(directory)/\(path)").split(separator: "/")
            .reduce(into: [Substring]()) { parts, part in
                if part == ".." { _ = parts.popLast() } else if part != "." { parts.append(part) }
            }
        if parts.starts(with: directory.split(separator: "/")) {
            parts.removeFirst(home.count + 1)
        } else {
            parts = parts.starts(with: home) ? ["~"] + parts.dropFirst(home.count) : [""] + parts
        }
        return parts.joined(separator: "/")
    }

    /// Reports a run from now on, in the place of the query's previous run.
    func add(_ report: QueryReport, of run: QueryRun, cluster: SparkCluster) {
        let label = (run.identity.name ?? run.location?.name).map { PublicText.shortened($0) }
        let checkpoint = run.location?.topics.job
        report.state.update { [outline = run.outline, clusters = run.sourceClusters] in
            ($0.name, $0.checkpoint) = (label ?? "unnamed", checkpoint)
            ($0.outline, $0.sourceClusters) = (outline, clusters)
        }
        let needsWriter = state.update { state in
            let previous = state.reports.firstIndex { other in
                other.state.read {
                    $0.checkpoint == checkpoint && (checkpoint != nil || $0.name == label)
                }
            }
            if let previous {
                state.reports[previous] = report
            } else {
                state.reports.append(report)
            }
            if state.reports.count > Self.reportsMax,
                let oldest = state.reports.firstIndex(where: { $0.state.read(\.hasEnded) })
            {
                state.reports.remove(at: oldest)
            }
            state.checkEnd = SystemClock.milliseconds() + Self.checkTimes.afterQuery
            defer { state.isWriting = !isCheck }
            return !isCheck && !state.isWriting
        }
        guard needsWriter else { return }
        let code = startThread("job-status", stackBytes: 4 << 20) { self.writeStatus(cluster) }
        if code != 0 { state.update { $0.isWriting = false } }
    }

    func noteCheck(_ result: String, of report: QueryReport?) {
        Console.note("query \(report?.state.read(\.name) ?? "") \(result)")
    }

    private func writeStatus(_ cluster: SparkCluster) {
        let writer = QueryStatusWriter(self, cluster: cluster)
        var isLast = false
        while !isLast {
            isLast = state.wait(seconds: writer.pause) { $0.isFinishing ? true : nil } ?? false
            writer.write(state.read(\.reports))
        }
        state.update { $0.isWriting = false }
    }

    // MARK: The end

    private var failures: [(name: String, message: String, time: Int64)] {
        state.read(\.reports).compactMap { report in
            report.state.read { run in run.failure.map { (run.name, $0.message, $0.time) } }
        }
    }

    /// Whether to end the program: it has left a query failed, or its check is complete.
    package func shouldEnd() -> Bool {
        let now = SystemClock.milliseconds()
        let isAbandoned = failures.contains { now - $0.time > Self.restartTime }
        return state.update {
            $0.isCutShort = isAbandoned || isCheck && now > $0.checkEnd
            return $0.isCutShort
        }
    }

    /// Writes the last reports, and prints the cause if the run has failed. Stop the queries first.
    /// - Parameter traceback: The traceback of an uncaught exception, or an empty string.
    /// - Returns: the server's exit status.
    package func finish(traceback: String) -> Int32 {
        state.update { $0.isFinishing = true }
        state.wait { $0.isWriting ? nil : () }
        var cause = traceback.isEmpty ? nil : summary(of: traceback)
        if let failure = failures.min(by: { $0.time < $1.time }),
            cause == nil || traceback.contains("StreamingQueryException")
                || state.read(\.isCutShort)
        {
            cause = "query \(failure.name): \(summary(of: failure.message))"
        }
        if isCheck, cause == nil, state.read(\.reports.isEmpty) {
            Console.note("the program started no streaming query")
        }
        if isCheck, cause == nil { cause = reportAbandonedCheckpoints() }
        guard let cause else { return 0 }
        Console.note(cause)
        return Self.failedStatus
    }

    /// - Returns: why the upgrade is refused.
    private func reportAbandonedCheckpoints() -> String? {
        do throws(SparkError) {
            for (number, name) in try state.read(\.numbered)?.abandoned() ?? [] {
                let owner = name.map { " of query \($0)" } ?? ""
                Console.note("no query has continued the checkpoint #\(number)\(owner); it is kept")
            }
            return nil
        } catch { return error.message }
    }

    /// An error in one line. A Python traceback becomes the program's file and line, and the error.
    func summary(of message: String) -> String {
        var lines = message.replacing(/^\[STREAM_FAILED\].*? exception:\s/, with: "")
            .split(separator: "\n")[...]
        var place = ""
        for (index, line) in zip(lines.indices, lines) {
            guard let frame = line.prefixMatch(of: /\s+File "(.*)", line (\d+)/) else { continue }
            if frame.1.hasPrefix(directory + "/") {
                place = "\(frame.1.dropFirst(directory.count + 1)):\(frame.2): "
            }
            lines = lines[(index + 1)...]
        }
        var text = lines.drop { $0.hasPrefix(" ") }.joined(separator: " ")
            .replacing(/^pyspark\.[a-z_.]+/, with: "")
        text = String(text.prefix(Self.summaryMax))
        if text.contains("ModuleNotFoundError: "), !text.contains("--requirements") {
            text +=
                "; list its package in a file for --requirements, or pass your own module with "
                + "--py-files"
        }
        return place + text
    }
}
