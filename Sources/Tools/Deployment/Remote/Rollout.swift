internal import Glibc
internal import MillraceBase
internal import MillraceNet
package import Server
internal import Settings

/// The second phase of `cluster deploy`: performs a plan with `change.sh`.
///
/// Services that are not running start together, because a node is not ready without a quorum.
/// Running ones change one at a time.
package struct Rollout: Sendable {
    package let cluster: ClusterInventory
    let shell: RemoteShell
    let package: PackageFile?
    package var allowsDowngrade = false
    /// Whether to restart a node even if the cluster cannot lose it.
    package var isForced = false
    /// How long a node may take to catch up.
    package var nodeTimeout = Duration.seconds(1800)
    /// Receives the name of a host and what is happening there, from any thread.
    package var report: @Sendable (String, String) -> Void = { _, _ in }

    package init(_ cluster: ClusterInventory, shell: RemoteShell, package: PackageFile?) {
        self.cluster = cluster
        self.shell = shell
        self.package = package
    }

    package func run(_ plan: DeployPlan) throws(CommandError) {
        let nodes = plan.steps.filter { $0.host.nodeID != nil }
        let workers = plan.steps.filter { $0.host.nodeID == nil }
        try startNodes(nodes.filter { [.create, .start].contains($0.action) })
        for step in nodes where step.action == .update {
            try copyFiles(step)
            try installNode(step)
        }
        try restartNodes(nodes, isChecked: !isForced && !plan.lacksRedundancy)
        if let node = nodes.first?.host {
            let isNew = nodes.contains { $0.action == .create }
            try awaitNodes(nodes, from: node, voters: isNew ? cluster.controllerCount : nil)
            for step in workers { try grantPending(of: step.host, from: node) }
        }
        for step in nodes where step.runsServices {
            try createAdministrator(from: step.host)
            try perform(["services", step.host.name, step.files.digest], on: step.host)
            for service in step.services { report(step.host.name, "the \(service) is ready") }
        }
        let started = inParallel(workers.filter { $0.action == .start }) {
            step throws(CommandError) in try installWorker(step, after: nodes)
        }
        try Self.check(started)
        for step in workers where [.update, .restart].contains(step.action) {
            try installWorker(step, after: nodes)
        }
    }

    // MARK: Nodes

    private func startNodes(_ steps: [DeployPlan.Step]) throws(CommandError) {
        try Self.check(
            inParallel(steps) { step throws(CommandError) in
                try installPackage(step)
                try copyFiles(step)
            })
        for step in steps where step.action == .create { try installNode(step) }
        try Self.check(
            inParallel(steps.filter { $0.action == .start }) { step throws(CommandError) in
                try installNode(step)
            })
    }

    private func restartNodes(_ nodes: [DeployPlan.Step], isChecked: Bool) throws(CommandError) {
        var pending = nodes.filter { $0.action == .restart }
        let others = nodes.filter { $0.action != .restart }
        // Only a fenced or serving broker, or a voter, has a line. A node without one cannot be
        // waited for, and the cluster does not depend on it.
        var lines: [String: [Substring]]?
        if let first = pending.first, let table = try? client(["cluster", "describe"], first.host) {
            let rows = table.map { $0.split(separator: " ") }.filter { !$0.isEmpty }
            lines = Dictionary(rows.map { (String($0[0]), $0) }) { $1 }
        }
        func rank(_ step: DeployPlan.Step) -> Int {
            guard let row = lines?["\(step.host.nodeID ?? 0)"] else { return lines == nil ? 2 : 0 }
            return row.contains("fenced") ? 1 : row.last == "active" ? 3 : 2
        }
        pending.sort { rank($0) < rank($1) }
        for (index, step) in pending.enumerated() {
            try installPackage(step)
            try copyFiles(step)
            if isChecked, index == 0, !others.isEmpty, rank(step) > 1 {
                try awaitNodes(others, from: step.host)
            }
            let flags = [
                "--node", "\(step.host.nodeID ?? 0)", "--node-timeout", timeoutText,
                "--bootstrap-server", brokers,
            ]
            try installNode(step, rollFlags: isChecked && rank(step) > 0 ? flags : [])
        }
    }

    private func installNode(_ step: DeployPlan.Step, rollFlags: [String] = []) throws(CommandError)
    {
        let host = step.host
        let verbs: [DeployPlan.Action: String] = [
            .create: "creating the cluster", .start: "starting the node",
            .update: "updating the node's files", .restart: "restarting the node",
        ]
        report(host.name, verbs[step.action] ?? "")
        let words = [
            "node", host.name, step.files.digest, host.settings?.metadataDirectory ?? "",
            step.action == .create ? "new" : "join",
        ]
        try perform(words + rollFlags, on: host)
        report(host.name, "the node is ready")
    }

    private func awaitNodes(
        _ steps: [DeployPlan.Step], from host: ClusterInventory.Host, voters: Int? = nil
    ) throws(CommandError) {
        let flags =
            steps.flatMap { ["--node", "\($0.host.nodeID ?? 0)"] }
            + (voters.map { ["--voters", "\($0)"] } ?? [])
        try client(["cluster", "wait", "--node-timeout", timeoutText] + flags, host)
    }

    private var timeoutText: String { "\(nodeTimeout.components.seconds)s" }
    private var brokers: String {
        cluster.nodes.compactMap(\.brokerAddress).map(\.description).joined(separator: ",")
    }

    // MARK: Workers and users

    /// A machine that is also a node has the package already.
    private func installWorker(
        _ step: DeployPlan.Step, after nodes: [DeployPlan.Step]
    ) throws(CommandError) {
        if !nodes.contains(where: { $0.machine != nil && $0.machine == step.machine }) {
            try installPackage(step)
        }
        try copyFiles(step)
        report(
            step.host.name, step.action == .start ? "starting the worker" : "updating the worker")
        var words = ["worker", step.host.name, step.files.digest]
        if let resources = step.files.resources {
            words += [resources.secretsDirectory, resources.user] + resources.writablePaths
        }
        try perform(words, on: step.host)
        report(step.host.name, "the worker is ready")
    }

    /// Creates the ACLs of an added worker once, so that a later run restores no revoked one.
    private func grantPending(
        of worker: ClusterInventory.Host, from node: ClusterInventory.Host
    ) throws(CommandError) {
        let path = "\(worker.directory)/\(ClusterAddition.pendingGrantsFile)"
        guard let text = SystemFiles.text(of: path) else { return }
        report(worker.name, "creating the worker's ACLs")
        let flags = text.split(whereSeparator: \.isWhitespace).map(String.init)
        try client(["acl", "grant"] + flags, node)
        unlink(path)
    }

    /// Gives the super user a password for the console and the registry, unless it has one.
    private func createAdministrator(from node: ClusterInventory.Host) throws(CommandError) {
        let name = ClusterSecurity.adminName
        guard let password = cluster.adminPasswordFile.flatMap({ SystemFiles.text(of: $0) }),
            !(try client(["user", "list"], node)).contains(where: { $0.hasPrefix("\(name) ") })
        else { return }
        try client(
            ["user", "create", name, "--password-file", "/dev/stdin"], node,
            input: Array(password.utf8))
    }

    // MARK: Steps

    private func installPackage(_ step: DeployPlan.Step) throws(CommandError) {
        guard step.newVersion != nil, let package else { return }
        report(step.host.name, "uploading the package (\(package.bytes.count >> 20) MiB)")
        try perform(
            ["package", package.format.rawValue, package.digest], on: step.host,
            input: package.bytes)
    }

    private func copyFiles(_ step: DeployPlan.Step) throws(CommandError) {
        let archive = try step.files.archive()
        try perform(
            ["stage", step.host.name, SHA256Digest.of(archive)], on: step.host, input: archive)
    }

    /// Runs `millrace` on a node, as a super user. This machine need not reach the brokers.
    @discardableResult
    package func client(
        _ arguments: [String], _ node: ClusterInventory.Host, input: [UInt8] = []
    ) throws(CommandError) -> [String] {
        try perform(["client", brokers] + arguments, on: node, input: input)
    }

    /// - Returns: The lines of the step's output.
    @discardableResult
    private func perform(
        _ arguments: [String], on host: ClusterInventory.Host, input: [UInt8] = []
    ) throws(CommandError) -> [String] {
        func content(_ line: some StringProtocol) -> String? {
            line.hasPrefix("millrace-step ") ? String(line.dropFirst(14)) : nil
        }
        let outcome = try shell.run(
            HostScripts.change, arguments: arguments, input: input, on: host.address
        ) { [report] line in
            guard let text = content(line) else { return }
            // `cluster roll` and `cluster wait` report their own progress.
            for prefix in ["deploy: ", "[1/1] "] where text.hasPrefix(prefix) {
                report(host.name, String(text.dropFirst(prefix.count)))
            }
            if text.hasPrefix("waiting for ") { report(host.name, text) }
        }
        var lines = outcome.outputText.split(separator: "\n").compactMap(content)
        let status = lines.last?.hasPrefix("exit ") == true ? lines.removeLast() : nil
        guard status != "exit 0" else { return lines }
        let tail = (lines + outcome.errorText.split(separator: "\n").map(String.init))
            .filter { !$0.isEmpty && !$0.hasPrefix("deploy: ") }.suffix(20)
        let step = arguments[0] == "client" ? arguments[2...3].joined(separator: " ") : arguments[0]
        throw CommandError(
            (["step '\(step)' failed on \(host.name) (\(host.address)):"] + tail)
                .joined(separator: ConfigError.itemSeparator))
    }

    /// Throws the first failure, and names the number of others.
    private static func check(_ results: [Result<Void, CommandError>]) throws(CommandError) {
        var errors: [CommandError] = []
        for case .failure(let error) in results { errors.append(error) }
        guard let first = errors.first else { return }
        throw CommandError(
            (errors.count > 1 ? "\(errors.count) hosts failed; " : "") + first.description,
            exitCode: first.exitCode)
    }
}
