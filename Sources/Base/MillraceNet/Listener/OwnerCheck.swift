internal import Glibc
package import MillraceBase

/// Keeps the other users of this machine off the ports of a local cluster.
///
/// It applies to every port of a process that `millrace local` has started.
package struct OwnerCheck: Sendable {
    /// The directory of the cluster whose jobs are admitted. An empty value admits no job.
    package static let variable = "MILLRACE_LOCAL_CLUSTER"
    /// Nil outside a local cluster.
    package static let ofProcess = getenv(variable).map { Self(cluster: String(cString: $0)) }

    /// Empty if no job is admitted. Only a worker of root gives jobs their own users.
    package let jobUsers: Range<UInt32>

    private init(cluster: String) {
        jobUsers = cluster.isEmpty || geteuid() != 0 ? 0..<0 : JobUserIDs.range(for: cluster)
    }

    /// Whether an accepted connection may be served. It logs a refusal.
    ///
    /// A connection from outside loopback has reached a listener that the owner has configured.
    package func admits(_ descriptor: Int32, log: Log?) -> Bool {
        let peer = SocketAddress.peer(of: descriptor)
        let local = SocketAddress.local(of: descriptor)
        guard peer != .unknown else { return false }
        guard peer.ip.isLoopback || local.ip.isLoopback else { return true }
        guard let user = SocketOwner.user(of: peer, connectedTo: local) else { return false }
        if user == geteuid() || user == 0 || jobUsers.contains(user) { return true }

        log?.warn(
            "connection refused: a local cluster admits only its owner, root and its jobs",
            code: "net.owner",
            ["uid": .integer(Int64(user)), "port": .integer(Int64(local.port))])
        return false
    }
}
