internal import Glibc
internal import MillraceBase
internal import MillraceNet
package import Server
internal import Storage

extension LocalCluster {
    /// Starts the nodes that do not run, all together, and waits until each serves.
    /// - Parameters:
    ///   - only: these nodes; all if none is named.
    ///   - timeout: for all together.
    /// - Returns: the nodes that ran before.
    @discardableResult
    package func start(only: [Int32] = [], timeout: Duration) throws(CommandError) -> [Int32] {
        let deadline = ContinuousClock.now + timeout
        let program = try programForOwner()
        // Settings by environment are for one node, these of a client are for none.
        var environment = SettingsLoader.providerEnvironment()
        environment[OwnerCheck.variable] = directory
        let wanted = try chosen(only).filter { !only.isEmpty || !$0.isDecommissioned }
        // A node that has acknowledged records must find its settings after a power cut.
        try? Self.syncFiles(in: directory, depth: 2)
        var running: [Int32] = []
        for node in wanted {
            guard node.processID == nil else {
                running.append(node.id)
                continue
            }
            PrivateFiles.close(node.folder)
            let started = try DetachedProcess.start(
                program, ["server", "--config", node.configFile], environment: environment,
                log: node.logFile)
            try LocalFiles.write("\(started)\n", to: node.pidFile, isSecret: true)
        }
        for node in wanted where !node.isPaused {
            do throws(CommandError) {
                try waitUntilServing(node, among: wanted, until: deadline)
            } catch {
                // A node that was down learns only now that it was decommissioned.
                guard only.isEmpty, node.isDecommissioned else { throw error }
            }
        }
        return running
    }

    /// Syncs the settings and keys, but no logs or data. A disk that fails here also fails a node.
    private static func syncFiles(in folder: String, depth: Int) throws(FileFault) {
        let files = PosixFileSystem()
        for entry in try files.list(folder) where !entry.name.hasSuffix(".log") {
            let path = "\(folder)/\(entry.name)"
            if !entry.attributes.isDirectory {
                try? files.open(path, .read).sync()
            } else if depth > 1 {
                try? syncFiles(in: path, depth: depth - 1)
            }
        }
        try files.syncDirectory(folder)
    }

    /// - Parameter peers: their exit ends the wait too, because the node may need their votes.
    private func waitUntilServing(
        _ node: LocalNode, among peers: [LocalNode], until deadline: ContinuousClock.Instant
    ) throws(CommandError) {
        let settings = try node.settings()
        var pause: UInt32 = 2_000
        while true {
            for peer in peers where peer.processID == nil && !peer.isStarting {
                guard peer.position == node.position || !peer.isDecommissioned else { continue }
                let why = LocalFiles.lastLine(of: peer.logFile) ?? "its log is empty"
                throw CommandError("node \(peer.id) exited: \(why) (\(peer.logFile))")
            }
            if node.isServing(settings) { return }
            guard ContinuousClock.now < deadline else {
                throw CommandError(
                    "node \(node.id) is not ready yet: see \(node.logFile)", exitCode: 3)
            }
            usleep(pause)
            pause = min(pause * 2, 50_000)
        }
    }

    /// Halts nodes where they stand (SIGSTOP), as a host that hangs, or lets them go on (SIGCONT).
    package func pause(only: [Int32] = [], resuming: Bool = false) throws(CommandError) {
        for node in try chosen(only) {
            guard let running = node.processID else {
                throw CommandError(
                    "node \(node.id) is not running: start it with millrace local start")
            }
            DetachedProcess.pause(running, resuming: resuming)
        }
    }

    /// Ends nodes and waits until they have ended.
    /// - Parameters:
    ///   - graceful: asks (SIGTERM) instead of killing (SIGKILL).
    ///   - removing: the files go next: what the log ended with is told, not where it is.
    /// - Returns: a line for each node that had died before, and one for each that was asked and
    ///   did not stop in good order.
    @discardableResult
    package func stop(
        only: [Int32] = [], graceful: Bool, removing: Bool = false, timeout: Duration
    ) throws(CommandError) -> (died: [String], unclean: [String]) {
        let deadline = ContinuousClock.now + timeout
        let wanted = try chosen(only)
        let died = wanted.filter { $0.hasPidFile && $0.processID == nil && !$0.isDecommissioned }
        var asked: [(node: LocalNode, process: Int32)] = []
        for node in wanted {
            guard let running = node.processID else { continue }
            asked.append((node, running))
            Glibc.kill(running, graceful ? SIGTERM : SIGKILL)

            // A paused node cannot handle SIGTERM.
            if graceful, node.isPaused { DetachedProcess.pause(running, resuming: true) }
        }
        for node in wanted {
            if let (_, process) = asked.first(where: { $0.node.position == node.position }) {
                try waitForEnd(of: node, process, until: deadline)
            }
            unlink(node.pidFile)
        }
        guard graceful else { return ([], []) }
        var unclean: [String] = []
        for (node, _) in asked where try !node.wasStoppedCleanly() {
            unclean.append(
                "node \(node.id) did not stop cleanly"
                    + (removing ? ": " : " and will recover its logs at the next start: ")
                    + log(of: node, removing))
        }
        return (
            died.map { "node \($0.id) had already exited unexpectedly: \(log(of: $0, removing))" },
            unclean
        )
    }

    private func waitForEnd(
        of node: LocalNode, _ process: Int32, until deadline: ContinuousClock.Instant
    ) throws(CommandError) {
        while node.processID != nil || DetachedProcess.isEnding(process) {
            guard ContinuousClock.now < deadline else {
                throw CommandError(
                    "node \(node.id) (process \(process)) has not stopped yet: see \(node.logFile)"
                        + "; run millrace local kill to stop it immediately", exitCode: 3)
            }
            usleep(5_000)
        }
    }

    private func log(of node: LocalNode, _ removing: Bool) -> String {
        guard removing else { return "see \(node.logFile)" }
        return "its last log line was \"\(LocalFiles.lastLine(of: node.logFile) ?? "")\""
    }

    /// Removes the cluster's directory and all its data.
    package func remove() throws(CommandError) {
        for node in nodes where node.processID != nil {
            throw CommandError("node \(node.id) is running: stop it first with millrace local down")
        }
        let contents = (SystemFiles.names(in: directory) ?? []).map { "\(directory)/\($0)" }
        for path in contents + [directory] where !SystemFiles.remove(path) {
            throw CommandError("cannot remove \(path): \(errorText(errno))")
        }
    }
}
