internal import CommandIO
internal import Deployment
internal import Glibc
internal import MillraceAuth
internal import MillraceClient
internal import MillraceClientCore
internal import Operations

/// `millrace local add`: adds a node or a worker to a running local cluster.
enum LocalAddCommand {
    static let command = Command(
        path: ["local", "add"], summary: "Add a node or a worker to a running cluster",
        details: """
            Starts a node with the settings of node 1, runs millrace cluster grow and waits for it.
            Nodes 2 and 3 are always controllers. A single node restarts once to open its
            controller listener; its client ports do not change. Adding node 2 or 3 restarts running
            workers, which need the new addresses.

            Existing topics keep their replicas: use millrace topic alter --replication-factor and
            millrace cluster rebalance. If the command is interrupted, run it again to resume.

              millrace local add --dir /tmp/m
              millrace local add --dir /tmp/m --worker
            """,
        flags: [
            LocalCommand.directory, Flag("controller", "Make the node a controller and a voter"),
            Flag("worker", "Add a worker instead of a node"), LocalCommand.wait,
        ], run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let isWorker = invocation.has("worker")
        if isWorker, invocation.has("controller") {
            throw .usage("--controller cannot be combined with --worker: run local add twice")
        }
        let local = try LocalCommand.open(invocation)
        let found = try attempt { try local.describe() }
        guard found.nodes.contains(where: \.isServing) else {
            throw CLIError(
                "no node is running: start the cluster with millrace local start --dir "
                    + (invocation.text("dir") ?? ""), .unreachable)
        }
        let added: JSONValue =
            isWorker
            ? .text(try addWorker(to: local, found, invocation))
            : JSONValue(try addNode(to: local, found, invocation))
        LocalExpansion(local).complete(worker: isWorker)
        try LocalCommand.show(local, invocation, members: [("added", added)])
        return .done
    }

    private static func addNode(
        to local: LocalCluster, _ found: LocalCluster.Description, _ invocation: Invocation
    ) throws(CLIError) -> Int32 {
        let expansion = LocalExpansion(local)
        let timeout = LocalCommand.timeout(invocation)
        if try attempt({ try expansion.isStandalone() }) {
            let single = try connect(to: found, invocation)
            try perform { () async throws(OperationError) in try await single.makeVotersDynamic() }
            invocation.disconnect()
            Terminal.note("restarting node \(found.nodes[0].id) to open it to other nodes")
            try attempt { try expansion.openToPeers(timeout: timeout) }
        }
        let (id, isController) = try attempt {
            let id = try expansion.makeNode(isController: invocation.has("controller"))
            try expansion.updateBootstrapServers()
            try local.start(only: [id], timeout: timeout)
            return (id, try local.describe().nodes.last?.roles.contains("controller") == true)
        }
        let cluster = try connect(to: found, invocation)
        let deadline = ContinuousClock.now + timeout
        while true {
            // The other nodes learn of the new one shortly after it serves.
            let plan = try ClusterGrowCommand.plan(cluster)
            let voters = plan.voters + plan.newVoters.map(\.id)
            if plan.brokers.contains(id), !isController || voters.contains(id) {
                _ = try ClusterGrowCommand.apply(plan, cluster, invocation)
                try restartWorkers(of: local, found, timeout: timeout)
                ClusterGrowCommand.advise(plan)
                return id
            }
            guard ContinuousClock.now < deadline else {
                throw CLIError(
                    "node \(id) has not joined yet: check millrace cluster health, then run this "
                        + "command again", .unreachable)
            }
            usleep(100_000)
        }
    }

    /// Gives running workers and their jobs the new bootstrap addresses, one worker at a time.
    /// Once they know three nodes, they can reach the cluster after any single failure.
    private static func restartWorkers(
        of local: LocalCluster, _ before: LocalCluster.Description, timeout: Duration
    ) throws(CLIError) {
        guard before.nodes.count(where: { !$0.isDecommissioned }) < 3 else { return }
        for worker in before.workers where worker.processID != nil {
            Terminal.note("restarting \(worker.name) with the new bootstrap addresses")
            try attempt {
                try local.stopWorkers(only: [worker.name], graceful: true, timeout: timeout)
                try local.startWorkers(only: [worker.name], timeout: timeout)
            }
        }
    }

    private static func addWorker(
        to local: LocalCluster, _ found: LocalCluster.Description, _ invocation: Invocation
    ) throws(CLIError) -> String {
        let name = try attempt { try LocalExpansion(local).makeWorker() }
        if found.security != nil {
            let admin = try connect(to: found, invocation).admin
            let isFirst = name == "worker-1"
            let acls =
                Grants.worker(Principal(user: name))
                + (isFirst ? Grants.submitter(Principal(user: "submitter")) : [])
            try blocking("acl") { () async throws(ClientError) in try await admin.createAcls(acls) }
        }
        try attempt {
            try local.startWorkers(only: [name], timeout: LocalCommand.timeout(invocation))
        }
        return name
    }

    /// Connects to the local cluster, as its super user if it is secure.
    private static func connect(
        to found: LocalCluster.Description, _ invocation: Invocation
    ) throws(CLIError) -> ClusterOperations {
        var flags = ConnectionFlags()
        let plaintext = found.security == nil ? found.plaintext : nil
        if plaintext == nil {
            flags.values["ca"] = found.ca
            flags.values["cert"] = found.security?.admin.certificate
            flags.values["key"] = found.security?.admin.key
        }
        let servers = plaintext ?? found.security?.mtls ?? found.tls ?? ""
        let chosen = flags
        let timeout = LocalCommand.timeout(invocation)
        let cluster = try blocking { () async throws(ClientError) in
            var settings = try ClientSettings(servers: servers, properties: [:], flags: chosen)
            settings.requestTimeout = timeout
            settings.connectTimeout = .seconds(5)
            return ClusterOperations(admin: try await Admin.open(settings), settings: settings)
        }
        invocation.connected.clients.append(cluster.admin)
        return cluster
    }
}
