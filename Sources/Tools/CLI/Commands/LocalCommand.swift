internal import CommandIO
internal import Deployment
internal import Operations
internal import Server

/// `millrace local`: a cluster on this machine that outlives the command.
enum LocalCommand {
    static let directory = Flag(
        "dir", .directory, required: true, "Use this cluster directory")
    static let wait = Flag(
        "timeout", .duration, "Wait this long for the nodes (default: 60s)")
    private static let nodes = Argument(
        "id", optional: true, variadic: true,
        "Node IDs, worker names such as worker-1, console or registry (default: all nodes and "
            + "workers)")
    private static let pausable = Argument(
        "id", optional: true, variadic: true, "Node IDs, or worker names such as worker-1")
    private static let node = Flag(
        "node", .integer(0...Int(Int32.max)), "Select a node, like the ID argument")

    static let all: [Command] = [
        Command(
            path: ["local", "up"], summary: "Create a cluster in a new directory and start it",
            details: """
                Returns when every node is ready. The nodes keep running on free loopback ports.
                If the start fails or times out, the command stops and removes the new cluster, and
                keeps its logs in DIR/failed-start.log.

                The first three nodes are also controllers (five if there are at least five nodes).
                With three or more nodes, topics have three replicas by default.

                --tls adds a TLS listener to the plaintext one and creates a development CA in
                DIR/ca. Workers then run only signed jobs; millrace local env sets up the signing
                key.

                --secure implies --tls and denies every request that no ACL allows. It adds the
                listeners MTLS (client certificates), SASL (plaintext) and SASL_SSL, the super user
                admin and the user app, which has no ACLs. Their passwords are in DIR/users and
                their certificates in DIR/ca. Clients of the PLAINTEXT and SSL listeners are
                anonymous. The console connects as admin.

                --console also starts the read-only web console, on port 9646 if that port is free.
                --registry starts a schema registry; with --secure, it requires a user's login.
                Both can be added to an existing cluster.

                  millrace local up --dir /tmp/m --tls -o json
                  millrace local up --dir /tmp/n --nodes 3 --workers 2
                  millrace local down --dir /tmp/m
                """,
            flags: [
                directory,
                Flag("nodes", .integer(1...99), "Start N nodes (default: 1)"),
                Flag("workers", .integer(0...99), "Start N workers, which run jobs (default: 0)"),
                Flag("tls", "Add a TLS listener with certificates from a development CA"),
                Flag("secure", "Require authentication and ACLs; implies --tls"),
                Flag("console", "Start the web console and print its URL"),
                Flag("registry", "Start a schema registry and print its URL"),
                Flag(
                    "config", .text("KEY=VALUE"), repeated: true,
                    "Override a setting on all nodes"),
                wait,
            ], run: up),
        LocalAddCommand.command,
        Command(
            path: ["local", "down"], summary: "Stop all processes of a cluster",
            details: """
                Keeps the data unless --delete is given. The exit code is 1 if a node does not stop
                cleanly. A node that had already crashed is reported but does not change the exit
                code.
                """,
            flags: [directory, Flag("delete", "Delete the directory and all its data"), wait],
            run: down),
        Command(
            path: ["local", "status"], summary: "Show the nodes of a cluster",
            details:
                "The exit code is 2 if a node is not serving, a worker is not running or the "
                + "console or registry has crashed.",
            flags: [directory], run: status
        ),
        Command(
            path: ["local", "env"], summary: "Print shell variables for connecting to a cluster",
            details: """
                The variables select the TLS listener if the cluster has one. On a secure cluster,
                they select the MTLS listener and the certificate of the super user admin. They also
                name the schema registry, if the cluster has one.

                  eval "$(millrace local env --dir /tmp/m)"
                  millrace cluster health
                """, flags: [directory], hasOutput: false, run: env),
        Command(
            path: ["local", "start"], summary: "Start stopped nodes",
            arguments: [nodes], flags: [directory, node, wait], run: start),
        Command(
            path: ["local", "stop"], summary: "Stop nodes gracefully (SIGTERM)",
            details: "The exit code is 1 if a node had already crashed or does not stop cleanly.",
            arguments: [nodes], flags: [directory, node, wait],
            run: { invocation throws(CLIError) in try end(invocation, graceful: true) }),
        Command(
            path: ["local", "kill"], summary: "Kill nodes immediately (SIGKILL)",
            arguments: [nodes], flags: [directory, node, wait],
            run: { invocation throws(CLIError) in try end(invocation, graceful: false) }),
        Command(
            path: ["local", "pause"], summary: "Suspend nodes or workers (SIGSTOP)",
            details: """
                Simulates an unresponsive host until local resume or local kill. A worker is
                suspended with its jobs. Without an ID, the command suspends all nodes.
                """,
            arguments: [pausable], flags: [directory, node],
            run: { invocation throws(CLIError) in try halt(invocation, resuming: false) }),
        Command(
            path: ["local", "resume"], summary: "Resume suspended nodes or workers (SIGCONT)",
            details: "Without an ID, the command resumes all nodes and workers.",
            arguments: [pausable], flags: [directory, node],
            run: { invocation throws(CLIError) in try halt(invocation, resuming: true) }),
    ]

    static func timeout(_ invocation: Invocation) -> Duration {
        invocation.duration("timeout") ?? .seconds(60)
    }

    static func open(_ invocation: Invocation) throws(CLIError) -> LocalCluster {
        try attempt { try LocalCluster(existing: invocation.text("dir") ?? "") }
    }

    private static func up(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let config = try invocation.pairs("config")
        let existing = clusterForServices(invocation)
        let cluster = try attempt {
            if let existing { return existing }
            return try LocalCluster.make(
                directory: invocation.text("dir") ?? "", nodes: invocation.integer("nodes") ?? 1,
                workers: invocation.integer("workers") ?? 0, tls: invocation.has("tls"),
                secure: invocation.has("secure"), config: config)
        }
        let before = try attempt { try existing?.describe() }
        let directory = quoted(invocation.text("dir") ?? "")
        do throws(CommandError) {
            try cluster.start(timeout: timeout(invocation))
            try cluster.startWorkers(timeout: timeout(invocation))
            for service in LocalCluster.Service.allCases where invocation.has(service.rawValue) {
                try cluster.start(service, timeout: timeout(invocation))
            }
        } catch let failure {
            var message = failure.description
            do throws(CommandError) {
                if let before {
                    try cluster.stopProcesses(notRunningIn: before)
                } else {
                    message = try cluster.discard(after: failure).description
                }
            } catch {
                message += "; cleaning up failed too: \(error.description); run millrace local "
                message += "down --dir \(directory)"
            }
            throw CLIError(message, ExitCode(rawValue: failure.exitCode) ?? .failed)
        }
        try show(cluster, invocation)
        if invocation.output != .json {
            Terminal.note("To connect, run: eval \"$(millrace local env --dir \(directory))\"")
        }
        return .done
    }

    /// The existing cluster that `up` adds a service to, if it matches the other flags.
    private static func clusterForServices(_ invocation: Invocation) -> LocalCluster? {
        guard invocation.has("console") || invocation.has("registry"), !invocation.has("config"),
            let cluster = try? open(invocation), let found = try? cluster.describe(),
            invocation.integer("nodes") ?? found.nodes.count == found.nodes.count,
            invocation.integer("workers") ?? found.workers.count == found.workers.count,
            !invocation.has("tls") || found.tls != nil,
            !invocation.has("secure") || found.security != nil
        else { return nil }
        return cluster
    }

    private static func env(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try open(invocation)
        let found = try attempt { try cluster.describe() }
        let bootstrap = found.security?.mtls ?? found.tls ?? found.plaintext ?? ""
        Terminal.write("export MILLRACE_BOOTSTRAP_SERVER=\(quoted(bootstrap))\n")
        let ca = found.tls == nil ? nil : found.ca
        let identity = found.tls == nil ? nil : found.security?.admin ?? found.submitter
        for (variable, path) in [
            ("MILLRACE_CA", ca), ("MILLRACE_CERT", identity?.certificate),
            ("MILLRACE_KEY", identity?.key),
        ] {
            let line = path.map { "export \(variable)=\(quoted($0))\n" } ?? "unset \(variable)\n"
            Terminal.write(Array(line.utf8))
        }
        guard let registry = found.services[.registry] else { return .done }
        let variable = "MILLRACE_SCHEMA_REGISTRY"
        let login = found.security.map {
            "export \(variable)_LOGIN=\"admin:$(cat \(quoted($0.users[0].passwordFile)))\"\n"
        }
        Terminal.write("export \(variable)=\(quoted(registry.url))\n")
        Terminal.write(Array((login ?? "unset \(variable)_LOGIN\n").utf8))
        return .done
    }

    /// As a shell reads it.
    static func quoted(_ text: String) -> String {
        "'\(text.replacing("'", with: "'\\''"))'"
    }

    private static func down(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try open(invocation)
        let removing = invocation.has("delete")
        let problems = try attempt {
            // They need the nodes to hand over.
            try cluster.stopWorkers(graceful: true, timeout: timeout(invocation))
            for service in LocalCluster.Service.allCases {
                try cluster.stop(service, graceful: true, timeout: timeout(invocation))
            }
            let problems = try cluster.stop(
                graceful: true, removing: removing, timeout: timeout(invocation))
            if removing { try cluster.remove() }
            return problems
        }
        if removing {
            invocation.report("Stopped and removed.", json: .object([("removed", true)]))
        } else {
            try show(cluster, invocation)
        }
        _ = finish(problems.died)
        return finish(problems.unclean)
    }

    private static func status(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try open(invocation)
        try show(cluster, invocation)
        let description = try attempt { try cluster.describe() }
        let isWhole =
            description.nodes.allSatisfy { $0.isServing || $0.isDecommissioned }
            && description.workers.allSatisfy { $0.processID != nil && !$0.isPaused }
            && !description.services.values.contains(where: \.hasDied)
        return isWhole ? .done : .unhealthy
    }

    private static func start(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let (cluster, chosen) = (try open(invocation), try chosen(invocation))
        let running = try attempt {
            let running =
                try chosen.nodes.map { nodes throws(CommandError) in
                    try cluster.start(only: nodes, timeout: timeout(invocation))
                } ?? []
            if let workers = chosen.workers {
                try cluster.startWorkers(only: workers, timeout: timeout(invocation))
            }
            let isAll = chosen.nodes == [] && chosen.workers == []
            let known = LocalCluster.Service.allCases.filter(cluster.has)
            for service in isAll ? known : chosen.services {
                try cluster.start(service, timeout: timeout(invocation))
            }
            return running
        }
        for id in running { Terminal.note("node \(id) is already running") }
        try show(cluster, invocation)
        return .done
    }

    private static func halt(
        _ invocation: Invocation, resuming: Bool
    ) throws(CLIError) -> ExitCode {
        let (cluster, chosen) = (try open(invocation), try chosen(invocation))
        if let service = chosen.services.first {
            throw .usage("the \(service) cannot be paused or resumed: specify nodes or workers")
        }
        try attempt {
            if let workers = chosen.workers, resuming || !workers.isEmpty {
                try cluster.pauseWorkers(only: workers, resuming: resuming)
            }
            if let nodes = chosen.nodes { try cluster.pause(only: nodes, resuming: resuming) }
        }
        try show(cluster, invocation)
        return .done
    }

    /// Whom the command is about; empty: all of them, nil: none.
    private struct Chosen {
        var nodes: [Int32]?
        var workers: [String]?
        var services: [LocalCluster.Service] = []
    }

    private static func chosen(_ invocation: Invocation) throws(CLIError) -> Chosen {
        var ids = invocation.integer("node").map { [Int32(clamping: $0)] } ?? []
        let workers = invocation.arguments.filter { $0.hasPrefix("worker-") }
        let services = LocalCluster.Service.allCases.filter {
            invocation.arguments.contains($0.rawValue)
        }
        for text in invocation.arguments
        where !text.hasPrefix("worker-") && LocalCluster.Service(rawValue: text) == nil {
            guard let id = Int32(text) else {
                throw .usage(
                    "\"\(text)\" is not a node ID or a worker name such as worker-1, console or "
                        + "registry")
            }
            ids.append(id)
        }
        guard !ids.isEmpty || !workers.isEmpty || !services.isEmpty else {
            return Chosen(nodes: [], workers: [])
        }
        return Chosen(
            nodes: ids.isEmpty ? nil : ids, workers: workers.isEmpty ? nil : workers,
            services: services)
    }

    private static func end(
        _ invocation: Invocation, graceful: Bool
    ) throws(CLIError) -> ExitCode {
        let (cluster, chosen) = (try open(invocation), try chosen(invocation))
        let problems = try attempt { () -> (died: [String], unclean: [String]) in
            for service in chosen.services {
                try cluster.stop(service, graceful: graceful, timeout: timeout(invocation))
            }
            if let workers = chosen.workers {
                try cluster.stopWorkers(
                    only: workers, graceful: graceful, timeout: timeout(invocation))
            }
            guard let nodes = chosen.nodes else { return ([], []) }
            return try cluster.stop(only: nodes, graceful: graceful, timeout: timeout(invocation))
        }
        try show(cluster, invocation)
        return finish(problems.died + problems.unclean)
    }

    static func show(
        _ cluster: LocalCluster, _ invocation: Invocation, members: [(String, JSONValue)] = []
    ) throws(CLIError) {
        let found = try attempt { try cluster.describe() }
        let nodes = found.nodes
        invocation.show(
            Listing(
                columns: [
                    Column("NODE", right: true), Column("STATE"), Column("PID", right: true),
                    Column("PLAINTEXT"), Column("TLS"), Column("LOG"), Column("CONFIG", wide: true),
                    Column("DATA", wide: true), Column("CA", wide: true),
                ],
                rows: nodes.map { node in
                    [
                        "\(node.id)", state(node), node.processID.map { "\($0)" } ?? "",
                        node.plaintext ?? "", node.tls ?? "", node.logFile, node.configFile,
                        node.dataDirectory, found.ca ?? "",
                    ]
                }
                    + otherRows(found), json: json(found, members)))
        if let security = found.security, invocation.output != .json { note(security) }
        for service in LocalCluster.Service.allCases where invocation.output != .json {
            guard let running = found.services[service], running.processID != nil else { continue }
            Terminal.note("\(service == .console ? "Console" : "Schema registry"): \(running.url)")
        }
    }

    /// The rows of the workers and the services.
    private static func otherRows(_ found: LocalCluster.Description) -> [[String]] {
        var rows = found.workers.map { worker -> [String] in
            [
                worker.name, state(worker), worker.processID.map { "\($0)" } ?? "", "", "",
                worker.logFile, worker.configFile, "", found.ca ?? "",
            ]
        }
        for name in LocalCluster.Service.allCases {
            guard let service = found.services[name] else { continue }
            let process = service.processID.map { "\($0)" } ?? ""
            rows.append(
                ["\(name)", state(service), process, service.url, "", service.logFile, "", "", ""])
        }
        return rows
    }

    /// - Parameter problems: what makes the command fail after all.
    private static func finish(_ problems: [String]) -> ExitCode {
        for problem in problems { Terminal.error(problem) }
        return problems.isEmpty ? .done : .failed
    }

    private static func state(_ node: LocalCluster.Node) -> String {
        if node.isDecommissioned { return "decommissioned" }
        if node.processID == nil { return node.hasDied ? "died" : "stopped" }
        if node.isPaused { return "paused" }
        return node.isServing ? "serving" : "starting"
    }

    private static func state(_ worker: LocalCluster.Worker) -> String {
        if worker.isPaused { return "paused" }
        return worker.processID != nil ? "running" : worker.hasDied ? "died" : "stopped"
    }

    private static func state(_ service: LocalCluster.ServiceState) -> String {
        service.processID != nil ? "running" : service.hasDied ? "died" : "stopped"
    }

    private static func json(service: LocalCluster.ServiceState?) -> JSONValue {
        guard let service else { return .null }
        return .object([
            ("url", .text(service.url)), ("pid", JSONValue(service.processID)),
            ("log_file", .text(service.logFile)), ("state", .text(state(service))),
        ])
    }

    private static func json(
        _ found: LocalCluster.Description, _ members: [(String, JSONValue)]
    ) -> JSONValue {
        let nodes = found.nodes.map { node -> JSONValue in
            .object([
                ("id", JSONValue(node.id)), ("pid", JSONValue(node.processID)),
                ("pid_file", .text(node.pidFile)), ("data_dir", .text(node.dataDirectory)),
                ("log_file", .text(node.logFile)), ("config_file", .text(node.configFile)),
                ("roles", .list(node.roles.map { .text($0) })),
                ("plaintext", JSONValue(node.plaintext)), ("tls", JSONValue(node.tls)),
                ("ports", .list(node.ports.map { JSONValue($0) })), ("state", .text(state(node))),
            ])
        }
        var bootstrap = [("plaintext", found.plaintext), ("tls", found.tls)]
        bootstrap += (found.security.map(listeners) ?? [])
        return .object([
            ("bootstrap", .object(bootstrap.map { ($0, JSONValue($1)) })),
            ("ca", JSONValue(found.ca)), ("nodes", .list(nodes)),
            (
                "workers",
                .list(
                    found.workers.map { worker in
                        .object([
                            ("name", .text(worker.name)), ("pid", JSONValue(worker.processID)),
                            ("log_file", .text(worker.logFile)),
                            ("config_file", .text(worker.configFile)),
                            ("state", .text(state(worker))),
                        ])
                    })
            ),
            ("console", json(service: found.services[.console])),
            ("registry", json(service: found.services[.registry])),
        ] + (found.security.map(credentials) ?? []) + members)
    }
}
