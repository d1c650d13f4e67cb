/// One worker of a local cluster: its files and its process.
struct LocalWorker {
    /// Absolute.
    let folder: String
    /// From 1.
    let position: Int

    var name: String { "worker-\(position)" }
    var configFile: String { "\(folder)/worker.properties" }
    var pidFile: String { "\(folder)/worker.pid" }
    var logFile: String { "\(folder)/worker.log" }

    var process: NotedProcess { NotedProcess(file: pidFile, argument: configFile) }

    /// Where it serves metrics: once it does, it has found nothing wrong with its settings.
    var port: UInt16? {
        let key = "millrace.http.listener=\(LocalPlan.host):"
        return LocalFiles.text(of: configFile)?.split(separator: "\n")
            .first { $0.hasPrefix(key) }.flatMap { UInt16($0.dropFirst(key.count)) }
    }
}

extension LocalPlan {
    /// The lines of a worker's worker.properties.
    /// - Parameter port: for its metrics.
    func settings(ofWorker number: Int, port: UInt16) -> [Setting] {
        let folder = "\(directory)/worker-\(number)"
        func addresses(_ port: KeyPath<Ports, UInt16>) -> String {
            ports.map { "\(Self.host):\($0[keyPath: port])" }.joined(separator: ",")
        }
        let credentials: [Setting] = [
            ("millrace.ssl.certificate.file", "\(folder)/worker.crt"),
            ("millrace.ssl.key.file", "\(folder)/worker.key"),
            (SecurityDefaults.jobBootstrapKey, addresses(\.saslSSL)),
        ]
        return [
            ("bootstrap.servers", addresses(isSecure ? \.mtls : hasTLS ? \.tls : \.plaintext)),
            ("millrace.worker.name", "worker-\(number)"), ("millrace.worker.dir", "\(folder)/work"),
            ("millrace.http.listener", "\(Self.host):\(port)"),
            ("millrace.worker.secrets.dir", "\(directory)/secrets"),
        ]
            + (hasTLS
                ? [
                    ("security.protocol", "SSL"),
                    ("millrace.ssl.ca.file", "\(directory)/ca/ca.crt"),
                ] : [("millrace.worker.allow.unsigned", "true")]) + (isSecure ? credentials : [])
    }
}
