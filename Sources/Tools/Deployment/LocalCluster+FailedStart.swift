internal import Glibc
internal import MillraceBase
package import Server
internal import Storage

/// Undoes a `local up` that failed, so that the same command can run again.
extension LocalCluster {
    /// The only file that a failed start leaves. A new cluster may be created next to it.
    static let failureLog = "failed-start.log"
    private static let stopTimeout = Duration.seconds(30)

    /// Kills the processes of a cluster that never became ready, and removes its files.
    /// - Returns: the error, with the path of the saved logs in place of the removed ones.
    package func discard(after error: CommandError) throws(CommandError) -> CommandError {
        let found = try describe()
        try stopProcesses(notRunningIn: nil)
        let saved = "\(directory)/\(Self.failureLog)"
        let logs =
            found.nodes.map(\.logFile) + found.workers.map(\.logFile)
            + found.services.values.map(\.logFile).sorted()
        let sections = logs.compactMap { log in
            SystemFiles.text(of: log).map { "==> \(log.dropFirst(directory.count + 1)) <==\n\($0)" }
        }
        try LocalFiles.write(sections.joined(separator: "\n"), to: saved)
        let folders =
            nodes.map(\.folder) + workers.map(\.folder)
            + ["ca", "users", "console", "registry"].map { "\(directory)/\($0)" }
        for folder in folders where access(folder, F_OK) == 0 {
            try withCommandError { try PosixFileSystem().removeTree(folder) }
        }
        let cause = logs.reduce(error.description) { $0.replacing($1, with: saved) }
        return CommandError(
            "\(cause); the new cluster was stopped and removed", exitCode: error.exitCode)
    }

    /// Stops the processes that were started since `before`.
    /// - Parameter before: nil for a new cluster, whose processes are killed.
    package func stopProcesses(notRunningIn before: Description?) throws(CommandError) {
        let graceful = before != nil
        let timeout = Self.stopTimeout
        // A child cannot be recognized until it has its own command line.
        let deadline = ContinuousClock.now + timeout
        while ContinuousClock.now < deadline,
            nodes.contains(where: { $0.processID == nil && $0.isStarting })
                || workers.contains(where: { $0.process.id == nil && $0.process.isStarting })
        {
            usleep(1000)
        }
        for service in Service.allCases where before?.services[service]?.processID == nil {
            try stop(service, graceful: false, timeout: timeout)
        }
        let names = workers.map(\.name).filter { name in
            before?.workers.first { $0.name == name }?.processID == nil
        }
        if !names.isEmpty { try stopWorkers(only: names, graceful: graceful, timeout: timeout) }
        let ids = nodes.map(\.id).filter { id in
            before?.nodes.first { $0.id == id }?.processID == nil
        }
        if !ids.isEmpty { try stop(only: ids, graceful: graceful, timeout: timeout) }
    }
}
