internal import MillraceClient
internal import MillraceClientCore
package import Workers

/// Some lines of a job's log.
package struct JobLogs: Sendable {
    package static let defaultTail = 1000
    package static let tailMax = 1_000_000

    package let name: String
    package fileprivate(set) var lines: [JobLogLine] = []
    fileprivate var reports: [JobReport]
    fileprivate var reader: JobLogReader

    /// Whether `tail` has left out matching lines.
    package var hasEarlier: Bool { reader.hasEarlier }
    /// Whether the log has more lines now.
    package var hasLater: Bool { reader.hasLater }

    /// The lines by worker, with the job's state on each.
    package func json(of lines: [JobLogLine]) -> JSONValue {
        let texts = Dictionary(grouping: lines, by: \.worker).mapValues { $0.map(\.text) }
        let former = texts.keys.filter { !reports.map(\.workerName).contains($0) }.sorted()

        return .list(
            (reports + former.map { JobReport(job: name, formerWorker: $0) }).map { found in
                var report = found
                report.lines = texts[report.workerName] ?? []
                return report.statusJSON
            })
    }

    /// The lines in their order, for the console.
    package var searchJSON: JSONValue {
        let entries = lines.map { line -> JSONValue in
            .object([
                ("worker", .text(line.worker)), ("time", .integer(line.time)),
                ("text", .text(line.text)),
            ])
        }
        return .object([("lines", .list(entries)), ("has_earlier", .boolean(hasEarlier))])
    }
}

extension ClusterOperations {
    /// The lines that `job describe` has for each worker.
    private static let describedLines = 50

    /// Reads the log of a job that is submitted, or was cancelled recently.
    /// - Parameters:
    ///   - tail: The number of the newest lines; nil starts with the oldest ones.
    ///   - since: Milliseconds since 1970.
    package func jobLogs(_ name: String, tail: Int?, since: Int64? = nil, search: String? = nil)
        async throws(OperationError) -> JobLogs
    {
        let pool = try await jobPool()
        let logs = JobLogs(
            name: name, reports: [],
            reader: JobLogReader(name, in: pool, since: since, search: search))
        return try await read(logs, tail: tail)
    }

    /// Reads the lines that follow.
    package func jobLogs(after logs: JobLogs) async throws(OperationError) -> JobLogs {
        try await read(logs, tail: nil)
    }

    private func read(_ previous: JobLogs, tail: Int?) async throws(OperationError) -> JobLogs {
        let job = try await Self.job(
            previous.name, in: try await jobPool(), includingCancelled: true)
        let reports = job.reports + job.standbys.filter { $0.state.obstacle != nil }

        return try await request { () async throws(ClientError) in
            var logs = previous
            logs.reports = reports
            if let tail {
                logs.lines = try await logs.reader.last(tail, reports: reports)
            } else {
                logs.lines = try await logs.reader.next(reports: reports)
            }
            return logs
        }
    }

    /// Adds the last lines to the reports that omit them, if the caller may read the log.
    static func addingLines(to reports: [JobReport], of job: String, in pool: JobPool) async
        -> [JobReport]
    {
        guard reports.contains(where: { $0.isLogStored == true && $0.lines.isEmpty }) else {
            return reports
        }
        var reader = JobLogReader(job, in: pool)
        let lines = (try? await reader.last(describedLines * reports.count, reports: reports)) ?? []

        return reports.map { found in
            var report = found
            report.lines = lines.filter { $0.worker == found.workerName }.suffix(describedLines)
                .map(\.text)
            return report
        }
    }
}
