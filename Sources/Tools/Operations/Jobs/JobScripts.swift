internal import MillraceAuth
internal import MillraceClient
internal import MillraceClientCore
internal import Synchronization
package import Workers

extension JobSource {
    var json: JSONValue {
        .object([
            ("file", .text(file)), ("text", .text(text)), ("truncated", .boolean(isTruncated)),
            ("settings", JobSecrets.json(settings)),
        ])
    }

    /// Hides the literal after a name such as `'password' =`, `"password",` or `secret_key=`.
    package static func hidingPasswords(in text: String) -> String {
        let literal =
            #/
            (?i)((?:password|secret|secret.?key|access.?key|jaas.config|user.info
            |api.?key|[._\-]token)
            (?:['"]\s*[=,:]|\s*=)\s*)
            (?:'(?!\$\{)(?:[^']|'')*'|"(?!\$\{)[^"]*")
            /#
        return Secrets.redacted(text.replacing(literal) { "\($0.1)'[hidden]'" })
    }
}

extension ClusterOperations {
    private struct KnownSource {
        let source: JobSource?
        let readAt = ContinuousClock.now
    }

    private static let sourcesMax = 16
    /// After this time, a user who has lost the right to read a script no longer gets it.
    private static let sourceAgeMax = Duration.seconds(60)
    /// By bundle and user, because a page describes its job every two seconds.
    private static let sources = Mutex<[[UInt8]: KnownSource]>([:])

    /// Returns nil if the script cannot be read, which does not concern the job's status.
    func source(of record: JobRecord, in pool: JobPool) async -> JobSource? {
        guard record.isBundle else { return nil }
        let key = Array(
            "\(record.executable) \(record.submitted) \(settings.sasl?.user ?? "")".utf8)
        if let known = Self.sources.withLock({ $0[key] }),
            known.source == nil || ContinuousClock.now < known.readAt + Self.sourceAgeMax
        {
            return known.source
        }

        var source: JobSource?
        do { source = try await pool.source(of: record) } catch { return nil }
        if let text = source?.text { source?.text = JobSource.hidingPasswords(in: text) }
        if let given = source?.settings { source?.settings = JobSecrets.hiding(settings: given) }

        Self.sources.withLock { [source] sources in
            if sources.count >= Self.sourcesMax { sources = [:] }
            sources[key] = KnownSource(source: source)
        }
        return source
    }

    /// Submits the bundle of a SQL script. A job that all workers reject is removed again.
    package func submitScript(
        _ bundle: [UInt8], name: String, processes: Int, dryRun: Bool
    ) async throws(OperationError) {
        let executable = Executable(bundle: bundle)
        var record = JobRecord(
            name: name, executable: executable.hash, size: bundle.count, arguments: [],
            processes: processes, submitted: SystemClock.milliseconds())
        record.isBundle = true
        if let problem = record.problem { throw OperationError(problem, .invalid) }
        let pool = try await jobPool()
        try await Self.changeJob { () async throws(ClientError) in
            if case .found = try await pool.find(name) {
                return PoolError("job '\(name)' already exists; cancel it or choose another name")
            }
            guard !dryRun else { return nil }
            if let refusal = try await pool.submit(record, executable) { return refusal }
            guard case .refused(let why) = try await pool.verdict(on: record, within: .seconds(3))
            else { return nil }
            _ = try await pool.cancel(name)
            return PoolError("the workers rejected job \(name): \(why)")
        }
    }
}
