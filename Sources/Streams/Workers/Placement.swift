/// Decides how many processes of a job each worker runs. Every worker computes it independently.
///
/// A job's processes are interchangeable, so only their number matters. The workers are ordered by
/// rendezvous hashing and get the processes in turn. If one joins or leaves, only its share moves.
package enum Placement {
    /// What a worker's name in the group says about its pool key.
    enum Key: Equatable {
        case missing
        case fingerprint(Substring)
    }

    private static let missingKey = "nokey"

    /// The name of one run of a worker in the workers' group: `NAME@RUN-KEY.START`.
    /// - Parameters:
    ///   - name: The worker's name.
    ///   - run: A random number.
    ///   - start: Milliseconds since 1970.
    ///   - key: The fingerprint of the worker's pool key.
    /// - Returns: The worker's client id.
    package static func member(
        name: String, run: UInt32, start: Int64, key: String? = nil
    ) -> String {
        "\(name)@\(String(run, radix: 16))-\(key ?? missingKey).\(start)"
    }

    /// The worker's name in its settings.
    package static func name(of member: String) -> String { String(member.prefix { $0 != "@" }) }

    static func key(of member: String) -> Key {
        let text = member.drop { $0 != "@" }.prefix { $0 != "." }.drop { $0 != "-" }.dropFirst()
        return text.isEmpty || text == missingKey ? .missing : .fingerprint(text)
    }

    /// How many of a job's processes a worker runs.
    /// - Parameters:
    ///   - worker: One of `workers`.
    ///   - job: The job's name.
    ///   - processes: The job's processes on all workers together.
    ///   - workers: The members of the workers' group. Only the name is hashed, so a restarted
    ///     worker gets its jobs back.
    ///   - stickySince: Workers that started after this time come last, in the order of their
    ///     start, so they never take another worker's only process.
    /// - Returns: The worker's number of processes.
    package static func share(
        of worker: String, job: String, processes: Int, workers: [String], stickySince: Int64? = nil
    ) -> Int {
        let order = ranked(workers, job: job, stickySince: stickySince)
        guard let place = order.firstIndex(of: worker) else { return 0 }
        return share(at: place, among: workers.count, processes: processes)
    }

    /// How many processes of a job without executors a worker runs, given who can start it.
    package static func share(of worker: String, in record: JobRecord, workers: [String]) -> Int {
        share(
            of: worker, job: record.name, processes: record.processes,
            workers: eligible(workers, for: record), stickySince: record.stickySince)
    }

    /// Whether a worker has started after the submission and has not prepared the bundle yet. It
    /// must not take a running job away and then install its requirements, or fail to.
    static func isAwaited(_ member: String, by record: JobRecord) -> Bool {
        record.isBundle && start(of: member) ?? 0 > record.submitted
            && !record.preparedOn.contains(member)
    }

    /// The workers that share a job: those that are ready for it, or else those that have not
    /// failed, or else those that can at least try again, or else all.
    static func eligible(_ workers: [String], for record: JobRecord) -> [String] {
        let all = workers.filter(record.mayRun)
        guard record.isBundle || !record.failsOn.isEmpty else { return all }
        let able = all.filter { !record.failsOn.contains($0) }
        let ready = able.filter { !isAwaited($0, by: record) || $0 == record.driver }
        let prepared = all.filter(record.preparedOn.contains)
        return [ready, able, prepared].first { !$0.isEmpty } ?? all
    }

    static func share(at place: Int, among workers: Int, processes: Int) -> Int {
        let (all, rest) = processes.quotientAndRemainder(dividingBy: workers)
        return all + (place < rest ? 1 : 0)
    }

    /// The workers in the order in which they get a job's processes.
    static func ranked(_ workers: [String], job: String, stickySince: Int64?) -> [String] {
        // All workers must agree on the order. Older versions have no start time and only hash.
        let since = stickySince.flatMap { workers.allSatisfy { start(of: $0) != nil } ? $0 : nil }
        func rank(_ member: String) -> (Int64, UInt64, String) {
            (since.map { max($0, start(of: member) ?? $0) } ?? 0, hash(member, job), member)
        }
        return workers.map(rank).sorted { $0 < $1 }.map(\.2)
    }

    private static func start(of member: String) -> Int64? {
        Int64(member.drop { $0 != "@" }.drop { $0 != "." }.dropFirst())
    }

    private static func hash(_ worker: String, _ job: String) -> UInt64 {
        let name = worker.prefix { $0 != "@" }
        // FNV-1a, then a mix: it alone leaves names that differ in the last letter near each other.
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in job.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        hash = (hash ^ 0xFF) &* 0x100_0000_01B3
        for byte in name.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        hash = (hash ^ (hash >> 30)) &* 0xBF58_476D_1CE4_E5B9
        hash = (hash ^ (hash >> 27)) &* 0x94D0_49BB_1331_11EB
        return hash ^ (hash >> 31)
    }
}
