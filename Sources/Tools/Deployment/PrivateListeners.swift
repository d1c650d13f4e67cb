internal import MillraceBase
package import Server
internal import Settings

/// Client listeners at the nodes' internal addresses, for workers, jobs, the console and the
/// registry. These cannot use the inter-broker listener, which admits only nodes.
package enum PrivateListeners {
    static let ssl = "PRIVATE_SSL"
    static let sasl = "PRIVATE_SASL"

    /// Adds the listeners to the nodes in a directory from `cluster init`, and makes its workers
    /// and services use them. An interrupted run can be repeated.
    /// - Returns: The paths of the changed files.
    @discardableResult
    package static func add(
        in directory: String, isDryRun: Bool = false
    ) throws(CommandError) -> [String] {
        let cluster = try ClusterSecurity(directory: directory)
        var texts: [(path: String, text: String)] = []
        var moves: [String: String] = [:]
        for var node in cluster.nodes {
            try node.addPrivateListeners()
            texts.append((node.file.path, node.file.text))
            moves["\(node.clientAddress)"] = "\(node.workerAddress)"
            moves["\(node.saslAddress)"] = "\(node.jobAddress)"

            if let port = WebService.registry.port(in: "\(cluster.directory)/\(node.name)") {
                let outside = NodeSettings.Address(host: node.clientAddress.host, port: port)
                let inside = NodeSettings.Address(host: node.workerAddress.host, port: port)
                moves["\(outside)"] = "\(inside)"
            }
        }

        for (_, file) in cluster.workers { texts.append((file.path, moved(file.text, by: moves))) }
        let services = cluster.nodeNames.flatMap { name in
            WebService.allCases.map { "\(name)/\($0.settingsFile)" }
        }
        for file in services + cluster.workerNames.map({ "\($0)/install.sh" }) {
            let path = "\(cluster.directory)/\(file)"
            if let text = SystemFiles.text(of: path) {
                texts.append((path, moved(text, by: moves)))
            }
        }

        texts.removeAll { SystemFiles.text(of: $0.path) == $0.text }
        for (path, text) in texts where !isDryRun { try LocalFiles.replace(path, with: text) }
        return texts.map(\.path)
    }

    /// Replaces whole addresses, so that 1.2.3.4:9092 does not match 11.2.3.4:9092.
    private static func moved(_ text: String, by moves: [String: String]) -> String {
        var result = ""
        var word = ""
        for character in text {
            if character.isWhitespace || ",=/\\\"'".contains(character) {
                result += moves[word] ?? word
                result.append(character)
                word = ""
            } else {
                word.append(character)
            }
        }
        return result + (moves[word] ?? word)
    }
}

extension ClusterInventory {
    /// Whether workers or services can reach a node only at its external address.
    package var lacksPrivateListeners: Bool {
        hosts.contains { !$0.clientSettings.isEmpty }
            && nodes.contains { node in
                node.addresses(of: [PrivateListeners.ssl]).isEmpty
                    && node.addresses(of: ["SSL"]).first?.host != node.brokerAddress?.host
            }
    }

    /// The names of the listeners to which a host's worker, console or registry connects.
    func clientListeners(of host: Host) -> [String] {
        let settings = host.clientSettings
        guard !settings.isEmpty else { return [] }

        let names = [PrivateListeners.ssl, PrivateListeners.sasl]
        let addresses = nodes.flatMap { $0.addresses(of: names) }
        return addresses.contains { settings.contains($0.description) }
            ? names : ["SSL", "SASL_SSL"]
    }
}

extension ClusterInventory.Host {
    fileprivate var clientSettings: String {
        let files = nodeID == nil ? [settingsFile] : WebService.allCases.map(\.settingsFile)
        return files.compactMap { SystemFiles.text(of: "\(directory)/\($0)") }.joined()
    }
}
