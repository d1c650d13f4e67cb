internal import MillraceBase
package import MillraceClient
internal import MillraceClientCore

/// Which workers can start a job.
extension JobPool {
    /// How long a command waits for a preparation. pip has 30 minutes.
    static let preparationTimeMax: Duration = .seconds(35 * 60)

    /// Records whether a worker can start a job, unless the job has changed.
    /// - Parameter living: The other members are removed from the record.
    func setReadiness(
        _ fitness: WorkerFitness, of member: String, for record: JobRecord, living: [String]
    ) async throws(ClientError) {
        _ = try await update(record.key) { stored in
            guard stored.submitted == record.submitted, stored.runsTheSame(as: record) else {
                return nil
            }
            var next = stored
            next.set(fitness, of: member, among: living)
            return next
        }
    }

    /// The record with what the workers have added to it; nil if the job has been replaced.
    func stored(_ record: JobRecord) async throws(ClientError) -> JobRecord? {
        guard case .found(.success(let found)) = try await find(record.name) else { return nil }
        return found.submitted == record.submitted ? found : nil
    }

    /// Waits until each worker that may run a bundle has prepared it, or has failed to.
    /// - Returns: the names of the workers that have not.
    package func awaitPreparations(
        of record: JobRecord, within timeout: Duration
    ) async throws(ClientError) -> [String] {
        guard record.isBundle, record.processes > 0 else { return [] }
        let end = ContinuousClock.now + timeout
        while true {
            let living = try await workers().filter(record.mayRun)
            guard living.count > 1, let current = try await stored(record),
                current.isFinished != true
            else { return [] }
            let done = try await reports(of: living)[record.name, default: []]
                .filter { $0.submitted == record.submitted && $0.state.isPreparing != true }
            let pending = living.filter { !done.map(\.worker).contains($0) }
            guard !pending.isEmpty, .now < end else { return pending.map(Placement.name(of:)) }
            guard (try? await Task.sleep(for: .milliseconds(250))) != nil else { throw .closed }
        }
    }
}

/// The workers that have reported that they cannot start a job.
struct StartObstacles {
    /// Each cause with its workers.
    private var causes: [(workers: [String], cause: String)] = []
    /// Whether the job has no worker left to move to.
    let isStuck: Bool

    /// - Parameter living: The workers that may run the job.
    init(_ reports: [JobReport], living: [String]) {
        let blocked = reports.filter { $0.state.obstacle != nil }
        isStuck =
            blocked.contains { $0.state.wanted > 0 }
            && living.allSatisfy(blocked.map(\.worker).contains)
        for report in blocked {
            let cause = report.state.obstacle ?? ""
            if let index = causes.firstIndex(where: { $0.cause == cause }) {
                causes[index].workers.append(report.workerName)
            } else {
                causes.append(([report.workerName], cause))
            }
        }
    }

    /// Why no worker can start the job; nil unless it is stuck.
    var failure: String? {
        guard isStuck else { return nil }
        return "no worker can start the job: "
            + causes.map { "[\($0.workers.joined(separator: ", "))] \($0.cause)" }
            .joined(separator: " ")
    }

    /// The workers that the job avoids.
    var warnings: [String] {
        isStuck
            ? []
            : causes.map { workers, cause in
                "\(workers.count == 1 ? "worker" : "workers") \(workers.joined(separator: ", ")) "
                    + "cannot start the job: \(cause)"
            }
    }
}
