internal import Operations
internal import Server

/// `millrace cluster init`: what the hosts of a new cluster need.
enum ClusterInitCommand {
    static let command = Command(
        path: ["cluster", "init"], summary: "Generate settings and certificates for a new cluster",
        details: """
            Writes one directory per host to DIR, with server.properties, a certificate and
            install.sh. DIR/README.txt has the installation steps. The first three hosts are
            also controllers (five if there are at least five hosts). Clients connect to the
            EXTERNAL address if there is one. Workers run only jobs that are signed with the
            generated submitter key (see millrace job submit).

            With --secure, clients need a certificate on port 9092 or a password on port 9095
            (SASL_SSL), and can do only what an ACL allows. DIR/admin.crt and DIR/admin.key belong
            to the super user. Without --secure, the cluster is open to anyone who can reach it;
            millrace cluster secure closes it later.

              millrace cluster init --secure --out c \\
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
            Flag("secure", "Require authentication and ACLs, and add SASL_SSL on port N+3"),
            Flag(
                "rack", .text("NAME=RACK"), repeated: true,
                "Assign a host to a rack (default: one rack per host)"),
            Flag(
                "port", .integer(1...65533),
                "Use port N for clients, N+1 for brokers and N+2 for controllers (default: 9092)"),
            Flag(
                "data-dir", .text("DIR"),
                "Store data in this directory on each host (default: /var/lib/millrace)"),
        ], run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let racks = try invocation.pairs("rack")
        let workers = try invocation.pairs("worker")
        var hosts: [ClusterFolders.Host] = []
        for (name, value) in try invocation.pairs("host") {
            let places = value.split(separator: ",", omittingEmptySubsequences: false)
            guard let inside = places.first, places.count <= 2 else {
                throw .usage(
                    "--host \(name)=\(value) has too many addresses; use NAME=INTERNAL[,EXTERNAL]")
            }
            hosts.append(
                ClusterFolders.Host(
                    name: name, rack: racks.last { $0.key == name }?.value ?? name,
                    inside: String(inside), outside: String(places.last ?? inside)))
        }
        if let unknown = racks.first(where: { rack in !hosts.contains { $0.name == rack.key } }) {
            throw .usage(
                "--rack \(unknown.key)=\(unknown.value) does not match the name of any --host")
        }
        let directory = try LocalCommand.command { () throws(CommandError) in
            try ClusterFolders(
                hosts: hosts,
                workers: workers.map { ClusterFolders.Worker(name: $0.key, address: $0.value) },
                port: UInt16(clamping: invocation.integer("port") ?? 9092),
                dataDirectory: invocation.text("data-dir") ?? ClusterFolders.dataDirectory,
                isSecure: invocation.has("secure")
            ).write(to: invocation.text("out") ?? "")
        }
        invocation.report(
            "Created \(directory). See its README.txt for the next steps.",
            json: .object([("directory", .text(directory))]))
        guard !invocation.has("secure") else { return .done }
        Terminal.warning(
            "the cluster does not authenticate clients: it is open to anyone who can reach it; "
                + "create it with --secure, or run millrace cluster secure prepare")
        return .done
    }
}
