internal import MillraceBase
internal import MillraceNet
internal import Settings

/// The result of one check of one host.
package struct HostFinding: Sendable {
    /// Only a failure stops a deployment.
    package enum Status: String, Sendable { case pass, warning, failure }

    package let host: String
    package let check: String
    package let status: Status
    package let message: String
    package var exitCode: Int32 = 1
}

/// Judges the facts of one host, before `cluster deploy` changes anything.
struct HostChecks {
    private static let gibibyte = 1 << 20
    /// The oldest release that can run beside this one.
    private static let previousRelease = "0.5"

    private let host: ClusterInventory.Host
    private let facts: HostFacts
    private let format: PackageFile.Format?
    private var problems: [(status: HostFinding.Status, message: String)] = []
    private(set) var findings: [HostFinding] = []

    init(
        _ host: ClusterInventory.Host, _ facts: HostFacts, _ resources: JobResources?,
        format: PackageFile.Format?, allowsDowngrade: Bool
    ) {
        self.host = host
        self.facts = facts
        self.format = format
        checkSystem()
        conclude("system", "\(facts["system"] ?? "Linux"), \(facts["architecture"] ?? "")")
        checkPackage(allowsDowngrade: allowsDowngrade)
        conclude("package", facts["version"].map { "\($0) is installed" } ?? "not installed")
        checkPorts()
        conclude("ports", ports.map { "\($0.port)" }.joined(separator: ", "))
        checkSpace()
        checkData()
        let free = facts[host.nodeID == nil ? "system-free" : "data-free"].flatMap { Int($0) } ?? 0
        conclude(
            "disk",
            "\(free / Self.gibibyte) GiB free" + (facts.has("formatted") ? ", has data" : ""))
        checkClock()
        conclude("clock", "agrees with this machine's")
        checkNames()
        conclude("names", "the nodes' addresses resolve")

        guard let resources else { return }
        checkResources(resources)
        conclude(
            "jobs",
            "secrets: \(resources.secrets.count), writable paths: \(resources.writablePaths.count)")
    }

    private mutating func fail(_ message: String) { problems.append((.failure, message)) }
    private mutating func warn(_ message: String) { problems.append((.warning, message)) }

    private mutating func conclude(_ check: String, _ summary: String) {
        findings += (problems.isEmpty ? [(.pass, summary)] : problems).map {
            HostFinding(host: host.name, check: check, status: $0.0, message: $0.1)
        }
        problems = []
    }

    /// Compares versions such as 0.4.0.20261229141500 and 2.34.
    static func version(_ left: String, precedes right: String) -> Bool {
        func numbers(_ text: String) -> [Int] {
            text.split { !$0.isNumber }.compactMap { Int($0) }
        }
        return numbers(left).lexicographicallyPrecedes(numbers(right))
    }

    private mutating func checkSystem() {
        if facts.has("busy") {
            fail("another cluster deploy is changing this host: wait until it has finished")
        }
        if !facts.has("systemd") { fail("systemd is not running: use a host that boots with it") }
        if Self.version(facts["glibc"] ?? "0", precedes: "2.34") {
            fail(
                "glibc is \(facts["glibc"] ?? "missing"), but 2.34 is required: use Debian 12, "
                    + "Ubuntu 22.04, RHEL 9, Amazon Linux 2023 or a later release")
        }
        if facts.has("missing-tool") {
            fail(
                "install the missing programs: " + facts.all("missing-tool").joined(separator: ", ")
            )
        }
        if let name = facts["worker-name"], let expected = host.workerName, name != expected,
            facts.has("running", host.unit)
        {
            fail(
                "this host already runs the worker \(name): correct the address, or run "
                    + "systemctl disable --now millrace-worker there")
        }
        if let installed = facts["settings"], facts.has("deployed-settings"),
            !facts.words("deployed-settings").contains(installed)
        {
            warn(
                "/etc/millrace/\(host.settingsFile) was edited on the host and will be replaced: "
                    + "make the change in \(host.name)/\(host.settingsFile); a copy is kept as "
                    + "\(host.settingsFile).replaced")
        }
    }

    private mutating func checkPackage(allowsDowngrade: Bool) {
        let oldest = Self.previousRelease
        let isOutdated = Self.version(facts["version"] ?? "0", precedes: oldest)
        if isOutdated, let installed = facts["version"], facts.has("running", host.unit) {
            return fail(
                "Millrace \(installed) is running, but a rolling upgrade starts from \(oldest).0: "
                    + "deploy \(oldest).0 with its own millrace command first, or stop the cluster "
                    + "with `systemctl stop millrace millrace-worker` on every host, and deploy "
                    + "again")
        }

        guard let format else {
            if facts.has("incomplete") || isOutdated {
                fail("Millrace \(oldest).0 or later is not installed: give --package")
            }
            return
        }
        if format == .deb, !facts.has("apt") {
            return fail("this host has no apt-get: give the tar archive as --package")
        }
        if format == .tar, facts.has("deb") {
            return fail("Millrace is installed as a Debian package: give the .deb as --package")
        }
        guard let version = facts["package-version"] else {
            return fail("--package is damaged or is not Millrace: give a file from make package")
        }
        let names = ["x86_64": "amd64", "aarch64": "arm64"]
        let architecture = facts["architecture"].map { names[$0] ?? $0 } ?? "unknown"
        if let built = facts["package-architecture"], built != architecture {
            fail("the package is for \(built): build one on \(architecture) for this host")
        }
        if Self.version(version, precedes: oldest) {
            fail("the package has version \(version): give one of \(oldest).0 or later")
        } else if let installed = facts["version"], Self.version(version, precedes: installed),
            !allowsDowngrade
        {
            fail(
                "the package (\(version)) is older than the installed one (\(installed)): give a "
                    + "newer package, or --allow-downgrade")
        }
    }

    private var ports: [(port: UInt16, unit: String)] {
        host.ports.map { ($0, host.unit) }
            + WebService.allCases.compactMap { service in
                service.port(in: host.directory).map { ($0, service.unit) }
            }
    }

    private mutating func checkPorts() {
        for (port, unit) in ports
        where facts.has("listening", "\(port)") && !facts.has("running", unit)
            && !facts.has("changing", unit)
        {
            fail("port \(port) is in use: stop the program that ss -ltnp shows for it")
        }
        for listener in host.settings?.listeners ?? [] {
            guard let advertised = listener.advertisedPort, advertised != listener.port else {
                continue
            }
            warn(
                "\(listener.name) listens on port \(listener.port) but advertises \(advertised): "
                    + "correct advertised.listeners, unless that port is forwarded")
        }
        let blocked = facts.all("blocked").sorted()
        guard !blocked.isEmpty else { return }
        fail(
            "cannot reach \(blocked.joined(separator: ", ")) from this host: check the addresses, "
                + "and open these ports in the firewall")
    }

    private mutating func checkSpace() {
        // The package with its upload, and on a worker also Python's packages.
        let needed =
            (facts["package-version"].map { $0 != facts["version"] } == true ? 1 : 0)
            + (host.nodeID == nil && !facts.has("python") ? 1 : 0)
        if let free = facts["system-free"].flatMap({ Int($0) }), free < needed * Self.gibibyte {
            fail(
                "the system disk has \(free / 1024) MiB free: the installation needs \(needed) GiB")
        }
        guard let free = facts["data-free"].flatMap({ Int($0) }) else { return }
        let fix = "the data directory has \(free / 1024) MiB free: mount a larger disk there"
        if free < Self.gibibyte, !facts.has("formatted") {
            fail(fix)
        } else if free < 10 * Self.gibibyte {
            warn(fix)
        }
    }

    private mutating func checkData() {
        for path in Set(facts.all("unmounted")).sorted() {
            fail("\(path) is in /etc/fstab but is not mounted: mount it")
        }
        guard let settings = host.settings else { return }
        let data = settings.metadataDirectory
        if facts["data-file-system"] == "tmpfs" {
            warn("\(data) is in memory and is lost at a reboot: mount a disk there")
        }
        if let file = facts["foreign-file"] {
            fail(
                "\(data) holds files (\(file)) but no meta.properties, so it is not formatted: "
                    + "empty it, or restore that file")
        }
        let fix = "correct the address, or move that data away"
        if let id = facts["data-cluster"], let expected = settings.clusterID, id != expected {
            fail("\(data) belongs to cluster \(id), not \(expected): \(fix)")
        } else if let id = facts["data-node"], id != "\(settings.nodeID.rawValue)" {
            fail("\(data) belongs to node \(id), not \(settings.nodeID.rawValue): \(fix)")
        } else if facts.has("running", host.unit), !facts.has("formatted") {
            fail(
                "a node with another data directory runs on this host: correct the address, or "
                    + "stop that node and move its data to \(data)")
        }
    }

    private mutating func checkResources(_ resources: JobResources) {
        for path in facts.all("missing-parent") {
            fail("\(path), the parent of a writable path, does not exist: mount or create it")
        }
        for name in facts.all("edited-secret") {
            warn(
                "the secret \(name) was changed on the host and will be replaced: make the change "
                    + "in secrets/\(name) in the cluster's directory")
        }

        let risk = "only on this host, so a replacement would lack it"
        for name in facts.all("own-secret") where resources.secrets["secrets/\(name)"] == nil {
            warn(
                "the secret \(name) is \(risk): copy it to secrets/\(name) in the cluster's "
                    + "directory")
        }
        for line in facts.all("own-writable") {
            warn(
                "\(line) is set \(risk): move the paths to \(JobResources.pathsFile) in the "
                    + "cluster's directory")
        }
    }

    private mutating func checkClock() {
        let skew = facts.clockSkew
        let message =
            "the clock is \(Int(abs(skew))) s \(skew > 0 ? "ahead of" : "behind") this "
            + "machine's: enable time synchronization (timedatectl set-ntp true) on both"
        // Certificates and tokens have validity periods, and retention follows the clock.
        if abs(skew) >= 600 { fail(message) } else if abs(skew) >= 2 { warn(message) }
    }

    private mutating func checkNames() {
        let own = host.settings?.listeners.compactMap(\.advertisedHost) ?? []
        for words in facts.all("resolved").map({ $0.split(separator: " ").map(String.init) }) {
            if words.count < 2 {
                fail("\(words[0]) does not resolve on this host: add it to DNS or /etc/hosts")
            } else if words[1].hasPrefix("127.") || words[1] == "::1", host.nodeID != nil,
                !own.contains(words[0])
            {
                fail("\(words[0]) resolves to \(words[1]) on this host: correct /etc/hosts")
            }
        }
        if let inside = host.brokerAddress?.host, let address = IPAddress(inside),
            !inside.hasPrefix("127."), facts.has("addresses"),
            !facts.words("addresses").contains(where: { IPAddress($0) == address })
        {
            warn(
                "\(inside) is not an address of this host, so traffic between nodes passes through "
                    + "NAT: prefer --host NAME=INTERNAL,EXTERNAL")
        }
    }
}

extension ClusterInventory.Host {
    /// The advertised addresses of a node's listeners with these names.
    func addresses(of names: [String]) -> [NodeSettings.Address] {
        (settings?.listeners ?? []).filter { names.contains($0.name) }
            .compactMap(\.advertisedAddress)
    }

    var brokerAddress: NodeSettings.Address? { addresses(of: ["INTERNAL"]).first }
}
