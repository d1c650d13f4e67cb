internal import CMillrace
internal import Glibc
internal import MillraceBase
internal import MillraceClient
package import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRuntime
internal import MillraceStreamCore

/// One line of a job's output.
package struct JobLogLine: Sendable {
    package let worker: String
    /// Milliseconds since 1970, accurate to a second.
    package let time: Int64
    package let text: String
}

/// Reads a job's log topic, and then the lines of the workers' reports that the topic lacks.
package struct JobLogReader: Sendable {
    /// The most records that one step reads.
    private static let stepMax: Int64 = 2048

    private let pool: JobPool
    private let partition: NamedPartition
    private let since: Int64
    private let search: String
    /// The offset after the last record that was returned.
    private var position: Int64?
    /// By worker, the `LogChunk.end` of the newest line that was read.
    private var ends: [String: Int] = [:]
    /// By worker, the numbers of the lines that came from reports. The topic may get them later.
    private var reported: [String: Set<Int>] = [:]
    /// Whether `last` has stopped before the start of the log.
    package private(set) var hasEarlier = false
    /// Whether `next` has stopped before the end of the log.
    package private(set) var hasLater = false

    /// - Parameters:
    ///   - since: Skips the lines before this time.
    ///   - search: Skips the lines without this text, in any case.
    package init(_ job: String, in pool: JobPool, since: Int64? = nil, search: String? = nil) {
        self.pool = pool
        self.since = since ?? 0
        self.search = search ?? ""
        partition = NamedPartition(JobTopics(job).log, 0)
    }

    /// The newest lines. `next` continues after them.
    package mutating func last(_ count: Int, reports: [JobReport]) async throws(ClientError)
        -> [JobLogLine]
    {
        let offsets = try await offsets(reports)
        position = offsets.upperBound

        var lines: [JobLogLine] = []
        var end = offsets.upperBound
        var step: Int64 = 16
        while end > offsets.lowerBound, lines.count <= count {
            let start = max(end - step, offsets.lowerBound)
            let chunks = try await read(start..<end)
            for chunk in chunks { ends[chunk.member] = max(ends[chunk.member] ?? 0, chunk.end) }

            lines = chunks.flatMap(matches) + lines
            end = start
            step = min(step * 4, Self.stepMax)
        }

        lines += unstored(in: reports)
        hasEarlier = lines.count > count
        return lines.suffix(count)
    }

    /// The lines after those that were returned, or the oldest ones.
    package mutating func next(reports: [JobReport]) async throws(ClientError) -> [JobLogLine] {
        let offsets = try await offsets(reports)
        let start = min(max(position ?? 0, offsets.lowerBound), offsets.upperBound)
        let end = min(start + Self.stepMax, offsets.upperBound)
        position = end
        hasLater = end < offsets.upperBound

        var lines: [JobLogLine] = []
        for chunk in try await read(start..<end) {
            ends[chunk.member] = max(ends[chunk.member] ?? 0, chunk.end)
            lines += matches(in: chunk)
        }
        return hasLater ? lines : lines + unstored(in: reports)
    }

    /// A worker before 0.5.0 stores no log, and a later one cannot on a full cluster.
    private mutating func unstored(in reports: [JobReport]) -> [JobLogLine] {
        reports.flatMap { report -> [JobLogLine] in
            let count = Int(clamping: Int128(report.written) - Int128(ends[report.worker] ?? 0))
            guard count > 0, report.time >= since, report.isLogStored != true else { return [] }
            ends[report.worker] = report.written
            let numbers = (0..<min(count, report.lines.count)).map { report.written &- 1 &- $0 }
            reported[report.worker, default: []].formUnion(numbers)

            return report.lines.suffix(count).filter { isMatch($0, of: report.workerName) }
                .map { JobLogLine(worker: report.workerName, time: report.time, text: $0) }
        }
    }

    private func matches(in chunk: LogChunk) -> [JobLogLine] {
        let worker = Placement.name(of: chunk.member)
        guard chunk.time >= since, isMatch(String(decoding: chunk.text, as: UTF8.self), of: worker)
        else { return [] }

        let all = chunk.lines
        let first = chunk.end &- all.count
        let new = all.indices.filter { reported[chunk.member]?.contains(first &+ $0) != true }
        return new.map { all[$0] }.filter { isMatch($0, of: worker) }
            .map { JobLogLine(worker: worker, time: chunk.time, text: $0) }
    }

    private func isMatch(_ text: String, of worker: String) -> Bool {
        guard !search.isEmpty else { return true }
        let line = "\(worker): \(text)"
        guard search.utf8.count == search.count, strlen(line) == line.utf8.count else {
            return line.lowercased().contains(search.lowercased())
        }
        return millrace_contains_ignoring_case(line, search) != 0
    }

    /// The records from `since` on; none if the topic does not exist.
    private func offsets(_ reports: [JobReport]) async throws(ClientError) -> Range<Int64> {
        let topic = try await pool.admin.describeTopics([partition.topic]).first
        if topic?.errorCode == ErrorCode.topicAuthorizationFailed.rawValue,
            reports.allSatisfy({ $0.isLogStored == true || $0.lines.isEmpty })
        {
            throw .refused(
                .topicAuthorizationFailed,
                "cannot read topic \(partition.topic); see millrace acl grant --job --submitter")
        }
        guard topic?.partitions.isEmpty == false else { return 0..<0 }

        let end = try await offset(at: .latest)
        let start = try await offset(at: since > 0 ? .time(Timestamp(since)) : .earliest)
        return (start < 0 ? end : min(start, end))..<end
    }

    private func offset(at position: StartPosition) async throws(ClientError) -> Int64 {
        let offsets = try await pool.admin.awaitOffsets(of: [partition], at: position)
        return offsets[partition]?.rawValue ?? 0
    }

    private func read(_ offsets: Range<Int64>) async throws(ClientError) -> [LogChunk] {
        guard !offsets.isEmpty else { return [] }
        let reading = try await TopicReading(
            partition.topic, pool.client, from: .offset(Offset(offsets.lowerBound)))
        defer { Task { await reading.close() } }

        var chunks: [LogChunk] = []
        while true {
            let records = try await reading.nextUntilEnd(timeout: pool.client.requestTimeout)
            chunks += records.filter { offsets.contains($0.offset.rawValue) }
                .compactMap { LogChunk(key: $0.key, value: $0.value) }
            if records.last?.offset.rawValue ?? .max >= offsets.upperBound - 1 { return chunks }
        }
    }
}
