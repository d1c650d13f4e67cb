internal import CommandIO
internal import Deployment
internal import Operations

/// `millrace cluster add`: the files of new hosts for an existing cluster.
enum ClusterAddCommand {
    static let command = Command(
        path: ["cluster", "add"], summary: "Generate settings and certificates for a new host",
        details: """
            Adds one directory per host to DIR, signed by the cluster's CA, and prints the next
            steps. It does not contact the cluster. A node gets an id that DIR has never used, and
            the settings of the node with the highest id. The first worker also gets a submitter
            key, which signs jobs.

              millrace cluster add --dir cluster --host d=10.0.0.4
              millrace cluster add --dir cluster --worker w1=10.0.0.11
            """,
        flags: [
            Flag("dir", .directory, required: true, "Extend this directory from cluster init"),
            Flag(
                "host", .text("NAME=INTERNAL[,EXTERNAL]"), repeated: true,
                "Add a node with its internal and optional client-facing address"),
            Flag("controller", "Make the new nodes controllers as well as brokers"),
            Flag(
                "worker", .text("NAME=ADDRESS"), repeated: true,
                "Add a worker host, which runs jobs"),
            Flag(
                "rack", .text("NAME=RACK"), repeated: true,
                "Assign a host to a rack (default: one rack per host)"),
            Flag("console", .text("NAME"), "Run the web console on this node's host"),
            Flag("registry", .text("NAME"), "Run a schema registry on this node's host"),
            Flag(
                "private-listeners",
                "Move workers, jobs and services to new listeners at the internal addresses"),
            CertCommand.passwordFlag,
            Flag("dry-run", "Show the new hosts without writing any file"),
        ], run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let hosts = try ClusterInitCommand.hosts(invocation)
        let workers = try ClusterInitCommand.workers(invocation)
        let services = WebService.allCases.filter { invocation.has($0.rawValue) }
        let addsNoHost = hosts.isEmpty && workers.isEmpty && services.isEmpty
        if invocation.has("private-listeners") {
            guard addsNoHost else {
                throw .usage("add --private-listeners and hosts or services in separate commands")
            }
            return try addPrivateListeners(invocation)
        }
        if addsNoHost {
            throw .usage("nothing to add: give --host NAME=ADDRESS or --worker NAME=ADDRESS")
        }
        if hosts.isEmpty, invocation.has("controller") {
            throw .usage("--controller requires --host")
        }
        let addition = try attempt {
            var addition = try ClusterAddition(
                directory: invocation.text("dir") ?? "", hosts: hosts,
                areControllers: invocation.has("controller"), workers: workers)
            for service in services {
                try addition.add(service, on: invocation.text(service.rawValue) ?? "")
            }
            return addition
        }
        let authority = try CertCommand.authority(in: "\(addition.directory)/ca", invocation)
        if !invocation.has("dry-run") {
            try attempt { try addition.write(signedBy: authority) }
        }
        report(addition, invocation)
        return .done
    }

    private static func addPrivateListeners(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let directory = invocation.text("dir") ?? ""
        let isDry = invocation.has("dry-run")
        let files = try attempt { try PrivateListeners.add(in: directory, isDryRun: isDry) }

        var lines = files.map { "\(isDry ? "Would change" : "Changed") \($0)." }
        if files.isEmpty {
            lines = ["The cluster already has private listeners."]
        } else if !isDry {
            lines.append(
                "Open their ports (by default 9096 and 9097) between the hosts, and run: "
                    + "millrace cluster deploy \(LocalCommand.quoted(directory))")
        }
        invocation.report(
            lines.joined(separator: "\n"),
            json: .object([
                ("dry_run", .boolean(isDry)), ("changed_files", .list(files.map { .text($0) })),
            ]))
        return .done
    }

    private static func report(_ addition: ClusterAddition, _ invocation: Invocation) {
        let isDry = invocation.has("dry-run")
        let verb = isDry ? "Would create" : "Created"
        let role = addition.areControllers ? "broker and controller" : "broker"
        var lines = addition.nodes.map {
            "\(verb) \(addition.directory)/\($0.host.name): node \($0.id), \(role), in rack "
                + "\($0.host.rack), with the settings of \(addition.templateName)."
        }
        lines += addition.workers.map { "\(verb) \(addition.directory)/\($0.name): worker." }
        lines += addition.services.map { "\(verb) \(addition.directory)/\($1)/\($0).env." }.sorted()
        if addition.addsSubmitter {
            lines.append(
                "\(verb) submitter.crt and submitter.key. Keep the key secret: it can run code on "
                    + "the workers.")
        }
        let nodes = addition.nodes.map { node -> JSONValue in
            .object([
                ("name", .text(node.host.name)), ("id", JSONValue(node.id)),
                ("rack", .text(node.host.rack)), ("controller", .boolean(addition.areControllers)),
            ])
        }
        invocation.report(
            lines.joined(separator: "\n"),
            json: .object([
                ("directory", .text(addition.directory)), ("dry_run", .boolean(isDry)),
                ("nodes", .list(nodes)),
                ("workers", .list(addition.workers.map { .text($0.name) })),
                ("next_steps", .list(addition.nextSteps.map { .text($0) })),
            ]))
        guard invocation.output != .json, !isDry else { return }
        let next = addition.nextSteps.enumerated().map { index, step in
            "\(index + 1). \(step.replacing("\n", with: "\n   "))"
        }
        Terminal.write("Next steps:\n\n\(next.joined(separator: "\n"))\n")
    }
}
