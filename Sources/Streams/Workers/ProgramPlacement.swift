/// Where the driver and the executors of a PySpark job with several processes run. Workers and
/// commands compute it independently.
///
/// The driver stays on the worker that the record names while that worker lives. Executors run only
/// on workers that have the pool key of the driver's worker.
package struct ProgramPlacement: Equatable, Sendable {
    /// The workers that share the processes in turn, starting with the driver's. It is empty if no
    /// worker may run the job.
    package let members: [String]
    /// How many processes run, including the driver.
    package let processes: Int
    /// The other workers that may run the job.
    private let excluded: [String]

    /// Returns nil unless the job has executors.
    /// - Parameter workers: The members of the workers' group.
    package init?(_ record: JobRecord, workers: [String]) {
        guard record.hasExecutors else { return nil }
        let ranked = Placement.ranked(
            Placement.eligible(workers, for: record), job: record.name,
            stickySince: record.stickySince)
        let keys = ranked.map(Placement.key(of:))
        // How many workers could take part with this one as the driver's.
        func reach(_ member: String) -> Int {
            switch Placement.key(of: member) {
            case .missing: 0
            case .fingerprint(let text): keys.count { $0 == .fingerprint(text) }
            }
        }
        let best = ranked.map(reach).max()
        let driver = ranked.first { $0 == record.driver } ?? ranked.first { reach($0) == best }
        var members = driver.map { [$0] } ?? []
        if let driver, reach(driver) > 0 {
            let key = Placement.key(of: driver)
            members += ranked.filter { $0 != driver && Placement.key(of: $0) == key }
        }
        self.members = members
        processes = driver.map(reach) == 0 ? 1 : record.processes
        excluded = ranked.filter { !members.contains($0) }.sorted()
    }

    /// The member of the workers' group that runs the driver.
    package var driver: String? { members.first }

    /// How many processes a worker runs, including the driver.
    package func share(of worker: String) -> Int {
        guard let place = members.firstIndex(of: worker) else { return 0 }
        return Placement.share(at: place, among: members.count, processes: processes)
    }

    /// Why workers run no executor of the job, and the fix.
    package var warnings: [String] {
        guard let driver else { return [] }
        let fix = "run `\(PoolKey.command)` and follow its steps"
        var warnings: [String] = []
        if case .fingerprint(let own) = Placement.key(of: driver) {
            for worker in excluded {
                let start = "worker \(Placement.name(of: worker)) runs no executor, because"
                switch Placement.key(of: worker) {
                case .missing: warnings.append("\(start) it has no pool key; \(fix)")
                case .fingerprint(let other):
                    warnings.append(
                        "\(start) its pool key (\(other)) differs from that of worker "
                            + "\(Placement.name(of: driver)) (\(own)); \(fix)")
                }
            }
        } else {
            warnings.append(
                "the job runs in one process, because worker \(Placement.name(of: driver)) has no "
                    + "pool key; \(fix)")
        }
        return warnings
    }
}
