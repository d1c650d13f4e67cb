internal import CommandIO
internal import Deployment
internal import Operations

/// `millrace cluster init`: what the hosts of a new cluster need.
enum ClusterInitCommand {
    static let command = Command(
        path: ["cluster", "init"], summary: "Generate settings and certificates for a new cluster",
        details: """
            Writes one directory per host to DIR, with server.properties, a certificate and
            install.sh. millrace cluster deploy installs them. The first three hosts are also
            controllers (five if there are at least five hosts). Clients connect to the EXTERNAL
            address if there is one; workers and jobs then use ports 9096 and 9097 at the INTERNAL
            address. A worker may share a node's host. Workers run only jobs that are signed with
            the generated keys (see millrace job submit). The first host also runs the web console
            and a schema registry, with HTTPS.

            Clients need a certificate on port 9092 or a password on port 9095 (SASL_SSL), and can
            do only what an ACL allows. DIR/admin.crt and DIR/admin.key belong to the super user.
            With --insecure, the cluster is open to anyone who can reach it; millrace cluster secure
            closes it later. DIR/prometheus.yml has the addresses and the token of the metrics.

            With --gcp, DIR/gcp.sh creates the hosts on Google Compute Engine and installs them.
            The addresses must then be private IPv4 addresses in one /24. Each zone is a rack.

            With --remote, topics can use tiered storage. The credentials of a bucket come from the
            environment variables REMOTE_ACCESS_KEY_ID and REMOTE_SECRET_ACCESS_KEY. Without them,
            gcp.sh creates a gs:// bucket, which the nodes access with their service account.

              millrace cluster init --out c \\
                --host a=10.0.0.1 --host b=10.0.0.2 --host c=10.0.0.3
            """,
        flags: [
            Flag(
                "host", .text("NAME=INTERNAL[,EXTERNAL]"), repeated: true, required: true,
                "Add a node with its internal and optional client-facing address"),
            Flag(
                "worker", .text("NAME=ADDRESS"), repeated: true,
                "Add a worker host, which runs jobs"),
            Flag("out", .directory, required: true, "Write to this new or empty directory"),
            Flag("secure", "Require authentication and ACLs, with SASL_SSL on port N+3 (default)"),
            Flag("insecure", "Let anyone who can reach the cluster read and change everything"),
            Flag("console", .text("NAME"), "Run the console on this node (default: the first)"),
            Flag(
                "registry", .text("NAME"),
                "Run the schema registry on this node (default: the first)"),
            Flag("no-console", "Do not run the console"),
            Flag("no-registry", "Do not run a schema registry"),
            Flag(
                "rack", .text("NAME=RACK"), repeated: true,
                "Assign a host to a rack (default: one rack per host)"),
            Flag(
                "port", .integer(1...65533),
                "Use port N for clients, N+1 for brokers and N+2 for controllers (default: 9092)"),
            Flag(
                "data-dir", .text("DIR"),
                "Store data in this directory on each host (default: /var/lib/millrace)"),
            Flag(
                "remote", .text("URL"),
                "Store tiered topics in s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or file:///DIR"),
            Flag("remote-region", .text("REGION"), "Use this bucket region (default: us-east-1)"),
            Flag("remote-endpoint", .text("URL"), "Use this S3-compatible service"),
            Flag("gcp", "Also write gcp.sh, which creates the cluster on Google Cloud"),
            Flag(
                "zones", .text("ZONE,..."),
                "Spread the VMs of --gcp over these zones (default: us-central1-a, -b and -c)"),
        ], run: run)

    /// The nodes of `--host`. Those without a `--rack` have an empty one.
    static func hosts(_ invocation: Invocation) throws(CLIError) -> [ClusterFolders.Host] {
        if let path = invocation.text("data-dir"), let hidden = UnitSandbox.parent(hiding: path) {
            throw .usage(
                "--data-dir \(path) cannot be used, because the systemd unit hides \(hidden) "
                    + "from the node; choose a directory such as /srv/millrace")
        }
        let racks = try named("rack", "RACK", example: "a=east --rack b=west", invocation)
        var hosts: [ClusterFolders.Host] = []
        let example = "a=10.0.0.1 --host b=10.0.0.2"
        for (name, value) in try named("host", "ADDRESS", example: example, invocation) {
            let places = value.split(separator: ",", omittingEmptySubsequences: false)
            guard let inside = places.first, places.count <= 2 else {
                throw .usage(
                    "--host \(name)=\(value) has too many addresses; use NAME=INTERNAL[,EXTERNAL]")
            }
            hosts.append(
                ClusterFolders.Host(
                    name: name, rack: racks.last { $0.key == name }?.value ?? "",
                    inside: String(inside), outside: String(places.last ?? inside)))
        }
        if let unknown = racks.first(where: { rack in !hosts.contains { $0.name == rack.key } }) {
            throw .usage(
                "--rack \(unknown.key)=\(unknown.value) does not match the name of any --host")
        }
        return hosts
    }

    static func workers(_ invocation: Invocation) throws(CLIError) -> [ClusterFolders.Worker] {
        try named("worker", "ADDRESS", example: "w1=10.0.0.2 --worker w2=10.0.0.3", invocation)
            .map { .init(name: $0.key, address: $0.value) }
    }

    /// The values of a flag that is given as NAME=`what`, once for each host.
    private static func named(
        _ flag: String, _ what: String, example: String, _ invocation: Invocation
    ) throws(CLIError) -> [(key: String, value: String)] {
        for text in invocation.all(flag) where !text.contains("=") || text.hasPrefix("=") {
            throw .usage(
                "--\(flag) \(text) is not NAME=\(what); give the flag once for each host, as in "
                    + "--\(flag) \(example)")
        }
        return try invocation.pairs(flag)
    }

    private static func services(
        _ invocation: Invocation, nodes: [String]
    ) throws(CLIError) -> [WebService: String] {
        var services: [WebService: String] = [:]
        for service in WebService.allCases {
            let (node, isOff) = (invocation.text("\(service)"), invocation.has("no-\(service)"))
            if node != nil, isOff { throw .usage("give either --\(service) or --no-\(service)") }
            if let node, !nodes.contains(node) {
                throw .usage("--\(service) \(node) does not match the name of any --host")
            }
            if !isOff { services[service] = node ?? nodes.first }
        }
        return services
    }

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let isSecure = !invocation.has("insecure")
        if invocation.has("secure"), !isSecure { throw .usage("give --secure or --insecure") }
        var hosts = try hosts(invocation)
        let workers = try workers(invocation)
        let services = try services(invocation, nodes: hosts.map(\.name))
        if invocation.has("zones"), !invocation.has("gcp") {
            throw .usage("--zones requires --gcp")
        }
        let url = invocation.text("remote")
        if url == nil, let flag = ["remote-region", "remote-endpoint"].first(where: invocation.has)
        {
            throw .usage("--\(flag) requires --remote")
        }
        let zones = invocation.text("zones")?.split(separator: ",").map(String.init)
        let directory = try attempt {
            var cloud: GoogleCloud?
            if invocation.has("gcp") {
                cloud = try GoogleCloud(zones: zones ?? GoogleCloud.defaultZones)
            }
            for (index, host) in hosts.enumerated() {
                let zone = try cloud?.add(host)
                hosts[index].rack = zone ?? (host.rack.isEmpty ? host.name : host.rack)
            }
            for worker in workers { _ = try cloud?.add(worker) }
            let remote = try url.map { url in
                try RemoteStoreOptions(
                    url: url, region: invocation.text("remote-region"),
                    endpoint: invocation.text("remote-endpoint"), isOnGoogleCloud: cloud != nil)
            }
            var folders = try ClusterFolders(
                hosts: hosts, workers: workers,
                port: UInt16(clamping: invocation.integer("port") ?? 9092),
                dataDirectory: invocation.text("data-dir") ?? ClusterFolders.dataDirectory,
                isSecure: isSecure, remote: remote, remoteURL: url)
            folders.services = services
            return try folders.write(to: invocation.text("out") ?? "", cloud: cloud)
        }
        let path = LocalCommand.quoted(invocation.text("out") ?? "")
        let next =
            invocation.has("gcp")
            ? "sh \(path)/gcp.sh PROJECT millrace_*.deb"
            : "millrace cluster deploy \(path) --package millrace_*.deb --user SSH-USER"
        invocation.report(
            "Created \(directory). To install it, run: \(next)",
            json: .object([("directory", .text(directory))]))
        guard !isSecure else { return .done }
        Terminal.warning(
            "the cluster does not authenticate clients: it is open to anyone who can reach it; "
                + "create it without --insecure, or run millrace cluster secure prepare")
        return .done
    }
}
