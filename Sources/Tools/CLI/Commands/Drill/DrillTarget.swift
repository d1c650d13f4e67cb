internal import CommandIO
internal import Deployment
internal import Glibc

/// The hosts and credentials in the DIR of `cluster drill`.
struct DrillTarget {
    /// The nodes, then the workers.
    let hosts: [any DrillHost]
    /// The connection of a super user.
    let administrator: Invocation
    /// The connection that signs the job.
    let submitter: Invocation
    let hasTLS: Bool

    init(_ invocation: Invocation) throws(CLIError) {
        // The directory names the cluster; a profile would add another cluster's credentials.
        unsetenv("MILLRACE_PROFILE")
        let path = invocation.argument(0) ?? ""
        let signer: LocalCluster.KeyPair?
        if let local = ClusterTarget.localCluster(at: path) {
            if let flag = ClusterTarget.sshFlags.first(where: { invocation.has($0.name) }) {
                throw .usage("--\(flag.name) does not apply to the local cluster \(path)")
            }
            let found = try attempt { try local.describe() }
            let secured = found.security?.mtls ?? found.tls
            let flags = try ClusterTarget.connectionFlags(of: path)
            hosts = LocalDrillHost.all(of: local)
            hasTLS = secured != nil
            administrator = Self.login(
                invocation.with(arguments: [], flags: flags), as: found.security?.admin)
            signer = secured != nil && found.security == nil ? found.submitter : nil
        } else {
            let inventory = try ClusterTarget.inventory(invocation)
            let shell = try ClusterTarget.shell(invocation)
            hosts = inventory.hosts.map { SystemdDrillHost($0, shell) }
            hasTLS = true
            administrator = ClusterTarget.administrator(of: inventory, invocation)
            signer = inventory.submitter
        }
        submitter = Self.login(administrator, as: signer)
        // The lock lasts until this process exits.
        let directory = open(path, O_RDONLY | O_CLOEXEC)
        if flock(directory, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
            throw CLIError("another drill is using \(path): wait until it ends")
        }
    }

    private static func login(_ invocation: Invocation, as pair: LocalCluster.KeyPair?)
        -> Invocation
    {
        guard let pair else { return invocation }
        return invocation.with(
            arguments: [], flags: ["cert": [pair.certificate], "key": [pair.key]])
    }

    /// Checks every host, and reports all that fail.
    func checkHosts() throws(CLIError) {
        var failures: [CLIError] = []
        for host in hosts {
            do throws(CLIError) {
                try attempt { try host.check() }
            } catch {
                if !failures.contains(where: { $0.message == error.message }) {
                    failures.append(error)
                }
            }
        }
        guard let last = failures.popLast() else { return }
        for failure in failures { Terminal.error(failure.message) }
        throw last
    }
}
