internal import CommandIO
internal import Deployment
internal import MillraceClient
internal import Operations

/// The output of `cluster deploy`, and its final check.
struct DeployReport {
    let survey: HostSurvey
    let cluster: ClusterInventory
    let invocation: Invocation

    private var isText: Bool { invocation.output != .json }

    func showChecksAndPlan() {
        guard isText else { return }
        let rows = survey.findings.map {
            [$0.host, $0.check, $0.status == .failure ? "FAILURE" : $0.status.rawValue, $0.message]
        }
        let columns = ["HOST", "CHECK", "RESULT", "DETAILS"].map { Column($0) }
        invocation.show(Listing(columns: columns, rows: rows, json: .null))
        if cluster.lacksPrivateListeners {
            Terminal.warning(
                "workers and services use the nodes' external addresses; to use the internal ones, "
                    + "run millrace cluster add --private-listeners --dir "
                    + LocalCommand.quoted(invocation.argument(0) ?? ""))
        }
        guard let plan = survey.plan else { return }
        Terminal.write("\n" + plan.steps.map { "\($0.host.name): \($0.summary)\n" }.joined() + "\n")
        if plan.lacksRedundancy,
            plan.steps.contains(where: { $0.action == .restart && $0.host.nodeID != nil })
        {
            Terminal.warning("with fewer than three controllers, a restart interrupts the cluster")
        }
    }

    func writeJSON(doctor: JSONValue = .null) {
        guard !isText else { return }
        let checks = survey.findings.map {
            JSONValue.object([
                ("host", .text($0.host)), ("check", .text($0.check)),
                ("status", .text($0.status.rawValue)), ("message", .text($0.message)),
            ])
        }
        let steps = (survey.plan?.steps ?? []).map {
            JSONValue.object([
                ("host", .text($0.host.name)), ("action", .text($0.action.rawValue)),
                ("installed_version", JSONValue($0.installedVersion)),
                ("new_version", JSONValue($0.newVersion)),
                ("services", .list($0.services.map { .text($0.rawValue) })),
            ])
        }
        let urls = WebService.allCases.map {
            ("\($0)_url", JSONValue($0.location(in: cluster)?.url))
        }
        invocation.write(
            .object(
                [
                    ("dry_run", .boolean(invocation.has("dry-run"))), ("checks", .list(checks)),
                    ("plan", .list(steps)), ("bootstrap_servers", .text(cluster.bootstrap)),
                    ("doctor", doctor),
                ] + urls))
    }

    /// Runs `doctor` from this machine, or on a node if this machine cannot reach the cluster.
    func finish(_ rollout: Rollout, node: ClusterInventory.Host?) throws(CLIError) -> ExitCode {
        let administrator = ClusterTarget.administrator(of: cluster, invocation)
        let all = try administrator.clientSettings()
        Terminal.note("Running millrace doctor.")
        let report = try examine(all)
        // Jobs and applications with a password use other listeners.
        if report.failureKind == nil, cluster.isSecure, let password = cluster.adminPasswordFile {
            let login = [
                "bootstrap-server": [cluster.saslBootstrap], "ca": [cluster.caFile],
                "sasl-user": [ClusterSecurity.adminName], "sasl-password-file": [password],
            ]
            let second = try examine(invocation.with(arguments: [], flags: login).clientSettings())
            // The administrator may have changed the password.
            if second.failureKind != nil, second.failureKind != .denied {
                second.findings.filter { isText && $0.status == .failed }.forEach(
                    DoctorCommand.write)
                writeJSON(doctor: second.json)
                throw CLIError(
                    "the hosts are installed, but doctor failed on the SASL_SSL listeners, "
                        + "which jobs use", .unhealthy)
            }
        }
        if isText { report.findings.forEach(DoctorCommand.write) }
        writeJSON(doctor: report.json)
        if report.failureKind == .unreachable, let node {
            Terminal.note("Running millrace doctor on \(node.name).")
            try attempt { _ = try rollout.client(["doctor", "--timeout", "40s"], node) }
            Terminal.warning(
                "the cluster works, but this machine cannot reach \(cluster.bootstrap): open these "
                    + "ports in the firewall, or run clients inside the cluster's network")
        } else if report.failureKind != nil {
            throw CLIError("the hosts are installed, but millrace doctor failed", .unhealthy)
        }
        if isText { Terminal.write(nextSteps + example(all)) }
        return .done
    }

    /// Runs `doctor` without the addresses of skipped nodes.
    private func examine(_ all: ClientSettings) throws(CLIError) -> DoctorReport {
        var settings = all
        settings.bootstrap = zip(cluster.nodesByBootstrap, all.bootstrap)
            .filter { !invocation.all("skip").contains($0.0) }.map(\.1)
        let doctor = Doctor(
            settings: settings.bootstrap.isEmpty ? all : settings, timeout: .seconds(40))
        return try perform { await doctor.run(isInterrupted: { false }) { _ in } }
    }

    private var nextSteps: String {
        var lines = ["The cluster is ready.", ""]
        let name = ClusterSecurity.adminName
        if let url = WebService.console.location(in: cluster)?.url {
            let login =
                cluster.adminPasswordFile.map { "as \(name), with the password in \($0)" }
                ?? WebService.consolePasswordFile(in: cluster).map { "with the password in \($0)" }
            lines.append("Console:         \(url)" + (login.map { " (sign in \($0))" } ?? ""))
        }
        if let url = WebService.registry.location(in: cluster)?.url {
            lines.append("Schema registry: \(url)")
        }
        let path = LocalCommand.quoted(invocation.argument(0) ?? "")
        lines.append("Commands:        eval \"$(millrace cluster env \(path))\"")
        return "\n" + lines.joined(separator: "\n") + "\n\n"
    }

    private func example(_ settings: ClientSettings) -> String {
        let note =
            cluster.admin == nil
            ? ""
            : "# This is the administrator's certificate. Give applications their own users.\n"
        return "from kafka import KafkaProducer\n\n" + note
            + ClientSnippet.kafkaPython(for: settings)
            + "producer = KafkaProducer(**config, enable_idempotence=True)\n"
            + #"print(producer.send("hello", b"world").get(30))"# + "\n"
    }
}
