internal import Storage

/// Commits a node's journal and retires its files, as the journal's threads do in a process.
final class SimulatedJournal {
    private unowned let process: SimulatedProcess
    private let directory: LogDirectory
    private let commits: SimulatedThread
    private let retirements: SimulatedThread
    /// Tells each shard that waits for the next commit.
    private var waiting: [() -> Void] = []

    init(_ process: SimulatedProcess, _ directory: LogDirectory) {
        self.process = process
        self.directory = directory
        commits = SimulatedThread(process)
        retirements = SimulatedThread(process)
    }

    func commit(then tell: @escaping () -> Void) {
        waiting.append(tell)
        guard waiting.count == 1 else { return }
        commits.run(taking: process.syncTime()) { [unowned self] in
            // The shards find a fault in the directory.
            try? directory.commitJournal()
            for tell in waiting { tell() }
            waiting = []
            for job in directory.journal?.takeRetirements() ?? [] {
                retirements.run(taking: 4 * process.syncTime()) { [directory] in
                    job.perform(in: directory)
                }
            }
        }
    }
}
