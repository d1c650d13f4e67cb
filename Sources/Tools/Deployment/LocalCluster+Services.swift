internal import Glibc
internal import MillraceBase
internal import MillraceNet
package import Server

/// The optional HTTP services of a local cluster. Each is a `millrace NAME` process with files in
/// `DIR/NAME`.
extension LocalCluster {
    /// In starting order: the console needs the registry's URL.
    package enum Service: String, CaseIterable, Sendable {
        case registry, console
    }

    /// The current state of a service.
    package struct ServiceState: Sendable {
        package var url: String
        package var processID: Int32?
        /// The service exited without being stopped.
        package var hasDied: Bool
        package var logFile: String
    }

    private static let defaultConsolePort: UInt16 = 9646

    private func portFile(_ service: Service) -> String { "\(directory)/\(service)/port" }
    private func logFile(_ service: Service) -> String { "\(directory)/\(service)/\(service).log" }

    private func port(of service: Service) -> UInt16? {
        SystemFiles.text(of: portFile(service)).flatMap { UInt16($0.filter(\.isNumber)) }
    }

    /// Whether the service has been started for this cluster before.
    package func has(_ service: Service) -> Bool { port(of: service) != nil }

    private func process(_ service: Service, _ port: UInt16) -> NotedProcess {
        NotedProcess(
            file: "\(directory)/\(service)/\(service).pid",
            argument: "--listen=\(LocalPlan.host):\(port)")
    }

    func describeServices() -> [Service: ServiceState] {
        var states: [Service: ServiceState] = [:]
        for service in Service.allCases {
            guard let port = port(of: service) else { continue }
            let process = process(service, port)
            let running = process.id
            states[service] = ServiceState(
                url: "http://\(LocalPlan.host):\(port)", processID: running,
                hasDied: running == nil && process.isNoted, logFile: logFile(service))
        }
        return states
    }

    /// Starts a service unless it is running. It keeps its previous port if that port is free.
    package func start(_ service: Service, timeout: Duration) throws(CommandError) {
        guard describeServices()[service]?.processID == nil else { return }
        try LocalFiles.makeDirectory("\(directory)/\(service)")
        PrivateFiles.close("\(directory)/\(service)")
        let log = logFile(service)
        rename(log, "\(log).previous")
        let deadline = ContinuousClock.now + timeout
        let preferred = port(of: service) ?? (service == .console ? Self.defaultConsolePort : nil)
        let ports = (preferred.map { [$0] } ?? []) + (try FreePorts.take(2))
        // Only binding shows that a port is free: two clusters may start at the same time.
        for port in ports where try launch(service, port: port, deadline: deadline) { return }
        try LocalFiles.write("\(ports[0])\n", to: portFile(service), isSecret: true)
        let cause = LocalFiles.lastLine(of: log) ?? "its log is empty"
        throw CommandError("the \(service) exited: \(cause) (\(log))")
    }

    private func connectionFlags(_ service: Service, _ cluster: Description) -> [String] {
        let trust = cluster.ca.map { ["--ca=\($0)"] } ?? []
        if service == .registry, let security = cluster.security, let address = security.saslSSL {
            return trust + [
                "--bootstrap-server=\(address)", "--sasl-login", "--sasl-user=admin",
                "--sasl-password-file=\(security.users[0].passwordFile)",
            ]
        }
        if let security = cluster.security, let address = security.mtls {
            return trust + [
                "--bootstrap-server=\(address)", "--cert=\(security.admin.certificate)",
                "--key=\(security.admin.key)",
            ]
        }
        return ["--bootstrap-server=\(cluster.plaintext ?? cluster.tls ?? "")"]
            + (cluster.plaintext == nil ? trust : [])
    }

    /// Returns true when the service listens, and false if it exits first.
    private func launch(
        _ service: Service, port: UInt16, deadline: ContinuousClock.Instant
    ) throws(CommandError) -> Bool {
        let cluster = try describe()
        let process = process(service, port)
        let log = logFile(service)
        var environment = SettingsLoader.environment().filter {
            !$0.key.hasPrefix("MILLRACE_") || $0.key == "MILLRACE_CONSOLE_ASSETS"
        }
        // The console acts as the administrator, so it admits no job.
        environment[OwnerCheck.variable] = service == .console ? "" : directory
        if service == .console, let registry = cluster.services[.registry] {
            environment["MILLRACE_SCHEMA_REGISTRY"] = registry.url
            environment["MILLRACE_SCHEMA_REGISTRY_LOGIN"] = cluster.security
                .flatMap { SystemFiles.text(of: $0.users[0].passwordFile) }
                .map { "admin:\($0.trimmed)" }
        }
        try LocalFiles.write("\(port)\n", to: portFile(service), isSecret: true)
        let started = try DetachedProcess.start(
            try programForOwner(),
            ["\(service)", process.argument, "--output=json"] + connectionFlags(service, cluster),
            environment: environment, log: log)
        try LocalFiles.write("\(started)\n", to: process.file, isSecret: true)
        while SystemFiles.text(of: log)?.contains("{\"url\"") != true {
            guard process.id != nil || process.isStarting else { return false }
            guard ContinuousClock.now < deadline else {
                throw CommandError("the \(service) is not ready yet: see \(log)", exitCode: 3)
            }
            usleep(10_000)
        }
        return true
    }

    /// Stops a service, if the cluster has it, and waits until it has exited.
    package func stop(_ service: Service, graceful: Bool, timeout: Duration) throws(CommandError) {
        guard let process = port(of: service).map({ process(service, $0) }) else { return }
        let deadline = ContinuousClock.now + timeout
        if let id = process.id {
            Glibc.kill(id, graceful ? SIGTERM : SIGKILL)
            while process.id != nil || DetachedProcess.isEnding(id) {
                guard ContinuousClock.now < deadline else {
                    throw CommandError(
                        "the \(service) (process \(id)) has not stopped yet; run millrace local "
                            + "kill \(service) to stop it immediately", exitCode: 3)
                }
                usleep(5_000)
            }
        }
        unlink(process.file)
    }
}
