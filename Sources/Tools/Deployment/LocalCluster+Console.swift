internal import Glibc
package import Server

/// The web console of a local cluster: a `millrace console` process with files in `DIR/console`.
extension LocalCluster {
    /// The current state of the console.
    package struct WebConsole: Sendable {
        package var url: String
        package var processID: Int32?
        /// The console exited without being stopped.
        package var hasDied: Bool
        package var logFile: String
    }

    private static let defaultConsolePort: UInt16 = 9646

    private var consolePortFile: String { "\(directory)/console/port" }
    private var consolePIDFile: String { "\(directory)/console/console.pid" }
    private var consoleLogFile: String { "\(directory)/console/console.log" }

    private var consolePort: UInt16? {
        LocalFiles.text(of: consolePortFile).flatMap { UInt16($0.filter(\.isNumber)) }
    }

    /// Whether a console has been started for this cluster before.
    package var hasConsole: Bool { consolePort != nil }

    private func consoleProcess(_ port: UInt16) -> NotedProcess {
        NotedProcess(file: consolePIDFile, argument: "--listen=\(LocalPlan.host):\(port)")
    }

    func describeConsole() -> WebConsole? {
        guard let port = consolePort else { return nil }
        let process = consoleProcess(port)
        let running = process.id
        return WebConsole(
            url: "http://\(LocalPlan.host):\(port)", processID: running,
            hasDied: running == nil && process.isNoted, logFile: consoleLogFile)
    }

    /// Starts the console unless it is running. It keeps its previous port if that port is free.
    package func startConsole(timeout: Duration) throws(CommandError) {
        guard describeConsole()?.processID == nil else { return }
        try LocalFiles.makeDirectory("\(directory)/console")
        rename(consoleLogFile, "\(consoleLogFile).previous")
        let deadline = ContinuousClock.now + timeout
        // Only binding shows that a port is free: two clusters may start at the same time.
        for port in [consolePort ?? Self.defaultConsolePort] + (try FreePorts.take(2)) {
            if try launchConsole(port: port, deadline: deadline) { return }
        }
        let cause = LocalFiles.lastLine(of: consoleLogFile) ?? "its log is empty"
        throw CommandError("the console exited: \(cause) (\(consoleLogFile))")
    }

    /// Returns true when the console listens, and false if it exits first.
    private func launchConsole(
        port: UInt16, deadline: ContinuousClock.Instant
    ) throws(CommandError) -> Bool {
        let (cluster, process) = (try describe(), consoleProcess(port))
        var arguments = ["console", process.argument, "--output=json"]
        if let security = cluster.security, let address = security.mtls, let ca = cluster.ca {
            arguments += [
                "--bootstrap-server=\(address)", "--ca=\(ca)",
                "--cert=\(security.admin.certificate)", "--key=\(security.admin.key)",
            ]
        } else {
            arguments.append("--bootstrap-server=\(cluster.plaintext ?? cluster.tls ?? "")")
            if cluster.plaintext == nil, let ca = cluster.ca { arguments.append("--ca=\(ca)") }
        }
        let environment = SettingsLoader.environment().filter {
            !$0.key.hasPrefix("MILLRACE_") || $0.key == "MILLRACE_CONSOLE_ASSETS"
        }
        try LocalFiles.write("\(port)\n", to: consolePortFile)
        let started = try DetachedProcess.start(
            try DetachedProcess.ownProgram(), arguments, environment: environment,
            log: consoleLogFile)
        try LocalFiles.write("\(started)\n", to: consolePIDFile)
        while LocalFiles.text(of: consoleLogFile)?.contains("{\"url\"") != true {
            guard process.id != nil || process.isStarting else { return false }
            guard ContinuousClock.now < deadline else {
                throw CommandError(
                    "the console is not ready yet: see \(consoleLogFile)", exitCode: 3)
            }
            usleep(10_000)
        }
        return true
    }

    /// Stops the console, if there is one, and waits until it has exited.
    package func stopConsole(graceful: Bool, timeout: Duration) throws(CommandError) {
        guard let process = consolePort.map(consoleProcess) else { return }
        let deadline = ContinuousClock.now + timeout
        if let id = process.id {
            Glibc.kill(id, graceful ? SIGTERM : SIGKILL)
            while process.id != nil || DetachedProcess.isEnding(id) {
                guard ContinuousClock.now < deadline else {
                    throw CommandError(
                        "the console (process \(id)) has not stopped yet; run millrace local kill "
                            + "console to stop it immediately", exitCode: 3)
                }
                usleep(5_000)
            }
        }
        unlink(consolePIDFile)
    }
}
