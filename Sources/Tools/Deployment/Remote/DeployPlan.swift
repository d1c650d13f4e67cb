internal import MillraceBase
internal import Settings

/// What `cluster deploy` does on each host. It follows from the hosts' facts alone, so a run
/// continues wherever an earlier one has stopped.
package struct DeployPlan: Sendable {
    /// What happens to the service of a host.
    package enum Action: String, Sendable {
        /// Formats the first node, which creates the cluster.
        case create
        /// Starts a service that is not running.
        case start
        /// Replaces files of a running service, such as certificates. A worker may restart.
        case update
        case restart
        case none
    }

    /// The work on one host.
    package struct Step: Sendable {
        package let host: ClusterInventory.Host
        package fileprivate(set) var action: Action
        package let installedVersion: String?
        /// The version to install; nil if the host has it.
        package let newVersion: String?
        /// The console and the registry of this host, if they are started or restarted.
        package fileprivate(set) var services: [WebService] = []
        /// Whether `services.sh` runs, which also stops a service whose file was removed.
        fileprivate(set) var runsServices = false
        let files: HostFiles
        /// The same for a node and a worker on one machine.
        let machine: String?

        package var summary: String {
            let kind = host.nodeID == nil ? "worker" : "node"
            let version = newVersion ?? ""
            let install = installedVersion.map { "replace \($0) with " } ?? "install "
            let verbs: [Action: String] = [
                .create: "create the cluster", .start: "start the \(kind)",
                .update: "update the \(kind)'s files", .restart: "restart the \(kind)",
            ]
            let parts =
                [newVersion == nil ? nil : install + version, verbs[action]].compactMap { $0 }
                + services.map { "start the \($0)" }
            return parts.isEmpty ? "nothing to change" : parts.joined(separator: ", ")
        }
    }

    /// A host with its files on this machine and its facts.
    typealias Observation = (host: ClusterInventory.Host, files: HostFiles, facts: HostFacts)

    package private(set) var steps: [Step]
    /// The problems that involve several hosts.
    private(set) var findings: [HostFinding] = []
    /// Whether a node restart is an outage, because the cluster has fewer than three controllers.
    package let lacksRedundancy: Bool

    /// - Parameter observed: The hosts of `cluster` that are not skipped.
    init(_ cluster: ClusterInventory, _ observed: [Observation]) {
        steps = observed.map(Self.step)
        lacksRedundancy = cluster.controllerCount < 3
        var machines: [String: String] = [:]
        for (host, _, facts) in observed {
            guard let machine = facts["machine"],
                let other = machines.updateValue(host.name, forKey: "\(host.unit) \(machine)")
            else { continue }
            fail(host, "names", "\(other) and \(host.name) are one machine: correct an address")
        }
        let nodes = observed.filter { $0.host.nodeID != nil }
        let founder = nodes.firstIndex { $0.host.isFounder }
        // A node that has never reached a cluster has formatted its directory, but has no log.
        guard !nodes.isEmpty, !nodes.contains(where: { $0.facts.has("metadata-log") }),
            founder.map({ !nodes[$0].facts.has("formatted") }) ?? true
        else { return }
        if nodes.count < cluster.nodes.count {
            fail(nodes[0].host, "disk", "no checked node has data: do not skip a node")
        } else if let marked = nodes.first(where: { $0.facts.has("founded") }) {
            fail(
                marked.host, "disk",
                "a cluster was created here, but no node has its data: mount the disks or restore "
                    + "a backup; to create an empty cluster, delete /etc/millrace/founded")
        } else if let founder {
            steps[founder].action = .create
        } else {
            fail(
                nodes[0].host, "disk",
                "no node has data, and the first host of cluster init was removed: restore a "
                    + "backup, or run cluster init again")
        }
    }

    private mutating func fail(_ host: ClusterInventory.Host, _ check: String, _ message: String) {
        findings.append(
            HostFinding(host: host.name, check: check, status: .failure, message: message))
    }

    private static func step(for observation: Observation) -> Step {
        let (host, files, facts) = observation
        let newVersion = facts["package-version"].flatMap {
            $0 != facts["version"] || facts.has("incomplete") ? $0 : nil
        }
        var action = Action.none
        if !facts.has("running", host.unit) {
            action = .start
        } else if newVersion != nil || facts.has("stale", host.unit) || facts.has("restart-pending")
            || facts["settings"] != files.settingsDigest
        {
            action = .restart
        } else if facts["files"] != files.digest || !facts.has("enabled", host.unit)
            || host.nodeID == nil && !facts.has("python") || facts.has("edited-secret")
        {
            action = .update
        }
        var step = Step(
            host: host, action: action, installedVersion: facts["version"], newVersion: newVersion,
            files: files, machine: facts["machine"])
        guard host.has(WebService.script) else { return step }
        step.services = WebService.allCases.filter {
            host.has($0.settingsFile)
                && (newVersion != nil || !facts.has("running", $0.unit)
                    || facts.has("stale", $0.unit))
        }
        step.runsServices = !step.services.isEmpty || facts["services"] != files.digest
        return step
    }
}

extension ClusterInventory {
    var controllerCount: Int { nodes.count { $0.settings?.roles.contains(.controller) == true } }
}

extension ClusterInventory.Host {
    fileprivate var isFounder: Bool {
        SystemFiles.text(of: "\(directory)/install.sh")?.contains("--new-cluster") == true
    }
}
