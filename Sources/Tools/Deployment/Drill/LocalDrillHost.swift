internal import Glibc
internal import MillraceBase
package import Server

/// A node or a worker of a local cluster. A detached watchdog process restores it.
package final class LocalDrillHost: DrillHost {
    private static let timeout = Duration.seconds(60)

    /// Waits until the drill has exited or the time is over.
    private static let watchdogScript = #"""
        program=$1 directory=$2 member=$3 drill=$4 ticks=$(($5 * 5))
        while kill -0 "$drill" 2>/dev/null && [ $((ticks -= 1)) -ge 0 ]; do sleep 0.2; done
        "$program" local resume --dir "$directory" "$member" ||
            "$program" local start --dir "$directory" "$member"
        """#

    package let nodeID: Int32?
    package let workerName: String?
    package var address: String { LocalPlan.host }
    private let cluster: LocalCluster
    private var watchdog: Int32?

    private init(_ cluster: LocalCluster, nodeID: Int32? = nil, workerName: String? = nil) {
        self.cluster = cluster
        self.nodeID = nodeID
        self.workerName = workerName
    }

    /// The nodes that are not decommissioned, and the workers.
    package static func all(of cluster: LocalCluster) -> [LocalDrillHost] {
        cluster.nodes.filter { !$0.isDecommissioned }.map { LocalDrillHost(cluster, nodeID: $0.id) }
            + cluster.workers.map { LocalDrillHost(cluster, workerName: $0.name) }
    }

    /// Its name in `millrace local`.
    private var member: String { workerName ?? "\(nodeID ?? 0)" }

    private var processID: Int32? {
        guard let workerName else { return cluster.nodes.first { $0.id == nodeID }?.processID }
        return cluster.workers.first { $0.name == workerName }?.process.id
    }

    package func check() throws(CommandError) {
        guard let processID, !DetachedProcess.isStopped(processID) else {
            let (state, verb) = processID == nil ? ("not running", "start") : ("paused", "resume")
            throw CommandError(
                "\(name) is \(state): run millrace local \(verb) \(member) --dir "
                    + InstallScript.quoted(cluster.directory))
        }
        guard kill(processID, 0) == 0 else {
            throw CommandError(
                "\(name) belongs to another user: run the drill as that user", exitCode: 4)
        }
    }

    package func inject(_ fault: DrillFault, restoringAfter seconds: Int) throws(CommandError) {
        let arguments = [
            try DetachedProcess.ownProgram(), cluster.directory, member, "\(getpid())",
            "\(seconds)",
        ]
        watchdog = try DetachedProcess.start(
            "/bin/sh", ["-c", Self.watchdogScript, "millrace-drill-watchdog"] + arguments,
            environment: SettingsLoader.environment(), log: "\(cluster.directory)/drill.log")
        // A worker's jobs die with it.
        switch (fault, nodeID) {
        case (.kill, let id?): try cluster.stop(only: [id], graceful: false, timeout: Self.timeout)
        case (.kill, nil):
            try cluster.stopWorkers(only: [member], graceful: false, timeout: Self.timeout)
        case (.freeze, let id?): try cluster.pause(only: [id])
        case (.freeze, nil): try cluster.pauseWorkers(only: [member], resuming: false)
        }
    }

    package func restore() throws(CommandError) {
        if let processID {
            DetachedProcess.pause(processID, resuming: true)
        } else if let nodeID {
            try cluster.start(only: [nodeID], timeout: Self.timeout)
        } else {
            try cluster.startWorkers(only: [member], timeout: Self.timeout)
        }
        guard let watchdog = watchdog.take() else { return }
        kill(-watchdog, SIGKILL)
        ProcessStart.wait(for: watchdog)
    }
}
