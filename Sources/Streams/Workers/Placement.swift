/// Which workers run a job: each worker finds it out by itself, from who is alive.
///
/// All processes of a job are alike: they share its lanes. So only their number matters. For each
/// job the workers stand in an order of its own (rendezvous hashing), and get its processes in
/// turn. When one comes or goes, the others keep what they have, but for its share.
package enum Placement {
    /// How many of a job's processes a worker runs.
    /// - Parameters:
    ///   - worker: one of `workers`.
    ///   - workers: all that live, `NAME@RUN`. What is before the @ decides, so that one that comes
    ///     back gets its jobs back.
    package static func share(
        of worker: String, job: String, processes: Int, workers: [String]
    ) -> Int {
        guard !workers.isEmpty else { return 0 }
        let own = rank(worker, job)
        let place = workers.reduce(0) { rank($1, job) < own ? $0 + 1 : $0 }
        let (all, rest) = processes.quotientAndRemainder(dividingBy: workers.count)
        return all + (place < rest ? 1 : 0)
    }

    private static func rank(_ worker: String, _ job: String) -> (UInt64, String) {
        let name = worker.prefix { $0 != "@" }
        // FNV-1a, then a mix: it alone leaves names that differ in the last letter near each other.
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in job.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        hash = (hash ^ 0xFF) &* 0x100_0000_01B3
        for byte in name.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        hash = (hash ^ (hash >> 30)) &* 0xBF58_476D_1CE4_E5B9
        hash = (hash ^ (hash >> 27)) &* 0x94D0_49BB_1331_11EB
        return (hash ^ (hash >> 31), worker)
    }
}
