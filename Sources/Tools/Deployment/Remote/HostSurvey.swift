internal import Dispatch
internal import MillraceBase
internal import MillraceNet
package import Server
internal import Settings
internal import Synchronization

/// The first phase of `cluster deploy`: checks all hosts at once and changes none.
package struct HostSurvey {
    /// In the order of the hosts.
    package private(set) var findings: [HostFinding] = []
    /// Nil if a check has failed.
    package private(set) var plan: DeployPlan?

    package init(_ deployment: Rollout, hosts: [ClusterInventory.Host]) throws(CommandError) {
        let files = try hosts.map { host throws(CommandError) in
            try HostFiles(host, cluster: deployment.cluster.directory)
        }
        let results = inParallel(Array(hosts.indices)) { index throws(CommandError) in
            try Self.facts(of: hosts[index], files[index].resources, among: hosts, deployment)
        }
        var observed: [DeployPlan.Observation] = []
        var dead: [String] = []
        for case (let host, .failure(let error)) in zip(hosts, results) where error.exitCode == 3 {
            dead += host.settings?.listeners.compactMap(\.advertisedHost) ?? []
        }
        for (index, host) in hosts.enumerated() {
            switch results[index] {
            case .success(var facts):
                // That a dead host is unreachable says nothing about a firewall.
                facts.remove("blocked") { address in dead.contains { address.hasPrefix("\($0):") } }
                let access = "\(host.address), with root's rights"
                findings +=
                    [HostFinding(host: host.name, check: "ssh", status: .pass, message: access)]
                    + HostChecks(
                        host, facts, files[index].resources, format: deployment.package?.format,
                        allowsDowngrade: deployment.allowsDowngrade
                    ).findings
                observed.append((host, files[index], facts))
            case .failure(let error):
                let skip = error.exitCode == 3 ? "; to leave it out, pass --skip \(host.name)" : ""
                findings.append(
                    HostFinding(
                        host: host.name, check: "ssh", status: .failure,
                        message: error.description + skip,
                        exitCode: error.exitCode))
            }
        }
        guard observed.count == hosts.count else { return }
        findings += WorkerReach.check(observed.map { ($0.0, $0.2) }, over: deployment.shell)
        let plan = DeployPlan(deployment.cluster, observed)
        findings += plan.findings
        if !findings.contains(where: { $0.status == .failure }) { self.plan = plan }
    }

    private static func facts(
        of host: ClusterInventory.Host, _ resources: JobResources?,
        among hosts: [ClusterInventory.Host], _ deployment: Rollout
    ) throws(CommandError) -> HostFacts {
        let listeners =
            (host.nodeID == nil ? [] : ["INTERNAL", "CONTROLLER"])
            + deployment.cluster.clientListeners(of: host)
        let peers = hosts.flatMap { $0.addresses(of: listeners) }
        let names = Set(peers.map(\.host)).filter { IPAddress($0) == nil }
        var arguments =
            [
                host.name, host.unit, host.settingsFile, host.settings?.metadataDirectory ?? "",
                deployment.package?.format.rawValue ?? "none",
            ] + names.sorted().map { "resolve=\($0)" }
            + peers.map { "connect=\($0.host):\($0.port)" }
        if host.nodeID == nil { arguments += peers.map { "source=\($0.host)" } }
        if let resources {
            arguments.append("secrets=\(resources.secretsDirectory)")
            arguments += resources.writablePaths.map { "writable=\($0)" }
        }

        let start = now()
        let outcome = try deployment.shell.run(
            HostScripts.check, arguments: arguments, input: deployment.package?.head ?? [],
            on: host.address, timeout: .seconds(180))
        let facts = HostFacts(output: outcome.outputText, interval: start...max(start, now()))
        guard facts.has("last-time") else {
            throw CommandError("the checks did not finish on \(host.address): \(outcome.errorText)")
        }
        return facts
    }

    private static func now() -> Double { Double(SystemClock.milliseconds()) / 1000 }
}

/// Runs `body` for all items at once, each on its own thread, and waits for all of them.
func inParallel<Item: Sendable, Value: Sendable>(
    _ items: [Item], _ body: @escaping @Sendable (Item) throws(CommandError) -> Value
) -> [Result<Value, CommandError>] {
    let results = Results<Value>()
    let group = DispatchGroup()
    for (index, item) in items.enumerated() {
        DispatchQueue(label: "host").async(group: group) {
            let result = Result { () throws(CommandError) in try body(item) }
            results.byIndex.withLock { $0[index] = result }
        }
    }
    group.wait()
    return results.byIndex.withLock { found in items.indices.compactMap { found[$0] } }
}

/// The results of `inParallel`.
private final class Results<Value: Sendable>: Sendable {
    let byIndex = Mutex<[Int: Result<Value, CommandError>]>([:])
}
