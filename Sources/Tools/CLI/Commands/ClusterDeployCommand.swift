internal import CommandIO
internal import Deployment
internal import Dispatch
internal import Glibc
internal import Synchronization

/// `millrace cluster deploy`: installs, repairs and upgrades the hosts of a cluster over SSH.
enum ClusterDeployCommand {
    static let command = Command(
        path: ["cluster", "deploy"], summary: "Install or upgrade the hosts of a cluster over SSH",
        details: """
            Installs what cluster init and cluster add have written to DIR: nodes, workers, the
            console and the schema registry. It uses ssh and sudo, which must not ask for a
            password. It checks all hosts first, and changes nothing if a check fails. It ends with
            millrace doctor and a kafka-python example.

            Run it again after you replace or add a host, edit a file in DIR, or get a new package.
            It changes only what differs. It restarts one node at a time, and only while the
            cluster can lose that node. An interrupted run can be repeated.

            Workers also get the secrets in DIR/secrets/JOB/, and write access to the directories
            that DIR/writable-paths lists.

            If a check fails, the exit code is 3 for an unreachable host, 4 for a refused login,
            host key or sudo, and otherwise 1.

              millrace cluster deploy cluster --package millrace_*.deb --user admin
            """,
        arguments: [ClusterTarget.directory],
        flags: [
            Flag(
                "package", .file,
                "Install this .deb or .tar.gz file (default: keep the installed version)")
        ] + ClusterTarget.sshFlags + [
            Flag(
                "skip", .text("NAME"), repeated: true, "Leave this host alone, such as a dead one"),
            Flag("skip-workers", "Leave all workers alone"),
            Flag(
                "node-timeout", .duration,
                "Stop if a node has not caught up after this time (default: 30m)"),
            Flag("allow-downgrade", "Accept a package that is older than the installed one"),
            Flag("force", "Restart nodes even if that makes partitions or the quorum unavailable"),
            Flag("insecure", "Accept from now on that the cluster does not authenticate clients"),
            Flag("dry-run", "Check the hosts and print the plan without changing anything"),
        ], run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try ClusterTarget.inventory(invocation)
        let hosts = try hosts(of: cluster, invocation)
        try prepare(cluster, invocation)
        let package = try attempt { try invocation.text("package").map(PackageFile.init) }
        var rollout = Rollout(cluster, shell: try ClusterTarget.shell(invocation), package: package)
        rollout.allowsDowngrade = invocation.has("allow-downgrade")
        rollout.isForced = invocation.has("force")
        rollout.nodeTimeout = invocation.duration("node-timeout") ?? rollout.nodeTimeout
        Terminal.note("Checking \(counted(hosts.count, "host")).")
        let survey = try attempt { try HostSurvey(rollout, hosts: hosts) }
        let report = DeployReport(survey: survey, cluster: cluster, invocation: invocation)
        report.showChecksAndPlan()
        report.warnAboutDatabaseJobs()
        guard let plan = survey.plan else {
            report.writeJSON()
            let failures = survey.findings.filter { $0.status == .failure }
            throw CLIError(
                "\(counted(failures.count, "check")) failed, and no host was changed",
                ExitCode(rawValue: failures.map(\.exitCode).max() ?? 1) ?? .failed)
        }
        guard !invocation.has("dry-run") else {
            report.writeJSON()
            Terminal.note("Dry run: no host was changed.")
            return .done
        }
        report.giveJobsToTheirSigners()
        try apply(plan, with: rollout)
        return try report.finish(rollout, node: hosts.first { $0.nodeID != nil })
    }

    /// Refuses a cluster that is open by accident, and updates the generated files.
    private static func prepare(
        _ cluster: ClusterInventory, _ invocation: Invocation
    ) throws(CLIError) {
        guard cluster.hasChosenSecurity || invocation.has("insecure") else {
            let path = LocalCommand.quoted(invocation.argument(0) ?? "")
            throw CLIError(
                "the cluster is open to anyone who can reach it, so no host was changed: close it "
                    + "with millrace cluster secure prepare --dir \(path), or keep it open with "
                    + "millrace cluster deploy \(path) --insecure")
        }
        try attempt {
            if !invocation.has("dry-run") { try cluster.acceptOpenAccess() }
            try MonitoringFiles.update(cluster)
        }
    }

    private static func hosts(
        of cluster: ClusterInventory, _ invocation: Invocation
    ) throws(CLIError) -> [ClusterInventory.Host] {
        let skipped = invocation.all("skip")
        let names = cluster.hosts.map(\.name)
        if let name = skipped.first(where: { !names.contains($0) }) {
            throw .usage(
                "--skip \(name) is not a host; use one of \(names.joined(separator: ", "))")
        }
        let hosts = (invocation.has("skip-workers") ? cluster.nodes : cluster.hosts)
            .filter { !skipped.contains($0.name) }
        guard !hosts.isEmpty else { throw .usage("all hosts are skipped") }
        return hosts
    }

    private static func apply(_ plan: DeployPlan, with given: Rollout) throws(CLIError) {
        signal(SIGINT) { _ in
            let text: StaticString = "\nInterrupted. Run the same command again to continue.\n"
            _ = write(STDERR_FILENO, text.utf8Start, text.utf8CodeUnitCount)
            _exit(130)
        }
        let progress = DeployProgress()
        var rollout = given
        rollout.report = { progress.report("\($0): \($1)") }
        let timer = DispatchSource.makeTimerSource()
        timer.schedule(deadline: .now() + 1, repeating: 1)
        timer.setEventHandler { @Sendable in progress.tick() }
        timer.resume()
        defer { timer.cancel() }
        do throws(CLIError) {
            try attempt { try rollout.run(plan) }
        } catch {
            Terminal.error(error.message)
            throw CLIError(
                "the deployment stopped: fix the cause and run the same command again",
                error.exitCode)
        }
    }
}

/// Prints each step with the elapsed time, and a sign of life during a long one.
private final class DeployProgress: Sendable {
    private let start = ContinuousClock.now
    private let last = Mutex(ContinuousClock.now)

    func report(_ text: String) {
        last.withLock { last in
            last = .now
            Terminal.note("[\((last - start).components.seconds) s] \(text)")
        }
    }

    func tick() {
        if last.withLock({ .now - $0 }) > .seconds(15) { report("still working") }
    }
}
