internal import MillraceBase

/// One worker of a local cluster: its files and its process.
struct LocalWorker {
    /// Absolute.
    let directory: String
    /// From 1.
    let position: Int

    var name: String { "worker-\(position)" }
    var folder: String { "\(directory)/worker-\(position)" }
    var configFile: String { "\(folder)/worker.properties" }
    var pidFile: String { "\(folder)/worker.pid" }
    var logFile: String { "\(folder)/worker.log" }

    var process: NotedProcess { NotedProcess(file: pidFile, argument: configFile) }

    /// The port of its metrics.
    var port: UInt16? {
        let key = "millrace.http.listener=\(LocalPlan.host):"
        return SystemFiles.text(of: configFile)?.split(separator: "\n")
            .first { $0.hasPrefix(key) }.flatMap { UInt16($0.dropFirst(key.count)) }
    }

    /// The lines of its worker.properties.
    /// - Parameters:
    ///   - directory: of the cluster.
    ///   - port: for its metrics.
    ///   - servers: the addresses that the worker connects to.
    ///   - hasTLS: whether those addresses use TLS.
    ///   - jobServers: the addresses that its jobs connect to; nil unless the cluster is secure.
    func settings(
        port: UInt16, servers: String, hasTLS: Bool, jobServers: String?
    ) -> [Setting] {
        var settings: [Setting] = [
            ("bootstrap.servers", servers), ("millrace.worker.name", name),
            ("millrace.worker.dir", "\(folder)/work"),
            ("millrace.http.listener", "\(LocalPlan.host):\(port)"),
            ("millrace.worker.secrets.dir", "\(directory)/secrets"),
        ]
        settings +=
            hasTLS
            ? [("security.protocol", "SSL"), ("millrace.ssl.ca.file", "\(directory)/ca/ca.crt")]
            : [("millrace.worker.allow.unsigned", "true")]
        guard let jobServers else { return settings }
        return settings + [
            ("millrace.ssl.certificate.file", "\(folder)/worker.crt"),
            ("millrace.ssl.key.file", "\(folder)/worker.key"),
            (SecurityDefaults.jobBootstrapKey, jobServers),
        ]
    }
}

extension LocalPlan {
    /// The lines of a worker's worker.properties.
    /// - Parameter port: for its metrics.
    func settings(ofWorker number: Int, port: UInt16) -> [Setting] {
        func addresses(_ port: KeyPath<Ports, UInt16>) -> String {
            ports.map { "\(Self.host):\($0[keyPath: port])" }.joined(separator: ",")
        }
        return LocalWorker(directory: directory, position: number).settings(
            port: port,
            servers: addresses(isSecure ? \.mtls : hasTLS ? \.tls : \.plaintext), hasTLS: hasTLS,
            jobServers: isSecure ? addresses(\.saslSSL) : nil)
    }
}
