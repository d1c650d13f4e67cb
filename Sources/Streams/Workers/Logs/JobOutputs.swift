/// The output of all jobs and upgrade checks on a worker, by the keys of their records.
struct JobOutputs {
    private let access: JobLogWriter.Access
    private var writers: [String: JobLogWriter] = [:]
    private var checks: [String: LogTail] = [:]

    init(_ access: JobLogWriter.Access) { self.access = access }

    /// Where the output of a new process goes.
    mutating func tail(for record: JobRecord) -> LogTail {
        guard record.check == nil else {
            // The output of a check is its result, so each check starts with an empty tail.
            let tail = LogTail(bytesPerLine: LogTail.longLineBytesMax)
            checks[record.key] = tail
            return tail
        }

        let writer = writers[record.key] ?? JobLogWriter(job: record.name, access)
        writers[record.key] = writer
        return writer.tail
    }

    /// Forgets the other jobs once their output is stored.
    mutating func keep(only keys: Set<String>) {
        writers = writers.filter { keys.contains($0) || !$1.isIdle }
        checks = checks.filter { keys.contains($0.key) }
    }

    /// The lines for the worker's report, if there are new ones.
    func takeChanged(of key: String) -> LogTail.Lines? {
        guard let writer = writers[key] else { return checks[key]?.takeChanged() }
        return writer.takeReport()
    }

    /// Starts to store new output.
    /// - Parameter keys: Those of the records that exist.
    func store(for keys: Set<String>) {
        for (job, writer) in writers { writer.update(isEnding: !keys.contains(job)) }
    }

    func finish() async {
        store(for: [])
        for writer in writers.values { await writer.wait() }
    }
}
