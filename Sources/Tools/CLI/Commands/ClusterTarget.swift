internal import CommandIO
internal import Deployment
internal import Glibc
internal import MillraceBase

/// What the commands that take a directory from `cluster init` have in common.
enum ClusterTarget {
    static let directory = Argument("dir", "Directory from millrace cluster init")

    static let sshFlags = [
        Flag(
            "user", .text("NAME"),
            "Log in as this user, who needs sudo without a password (default: as for ssh)"),
        Flag("identity", short: "i", .file, "Log in with this private key (default: as for ssh)"),
        Flag("ssh", .file, "Run FILE ADDRESS COMMAND instead of ssh"),
    ]

    static func inventory(_ invocation: Invocation) throws(CLIError) -> ClusterInventory {
        try attempt { try ClusterInventory(directory: invocation.argument(0) ?? "") }
    }

    /// Nil unless the directory is from `local up`.
    static func localCluster(at path: String) -> LocalCluster? {
        // `cluster init` can also write node-1/server.properties, but with install.sh.
        access("\(path)/node-1/install.sh", F_OK) == 0 ? nil : try? LocalCluster(existing: path)
    }

    /// The address and the CA of the cluster in a directory from `cluster init` or `local up`.
    static func connectionFlags(of path: String) throws(CLIError) -> [String: [String]] {
        // The directory names the cluster; a profile would add another cluster's credentials.
        unsetenv("MILLRACE_PROFILE")

        return try attempt {
            guard let found = try localCluster(at: path)?.describe() else {
                let cluster = try ClusterInventory(directory: path)
                return ["bootstrap-server": [cluster.bootstrap], "ca": [cluster.caFile]]
            }
            guard let secured = found.security?.mtls ?? found.tls, let ca = found.ca else {
                return ["bootstrap-server": [found.plaintext ?? ""]]
            }
            return ["bootstrap-server": [secured], "ca": [ca]]
        }
    }

    static func shell(_ invocation: Invocation) throws(CLIError) -> RemoteShell {
        for flag in ["user", "identity"] where invocation.has(flag) && invocation.has("ssh") {
            throw .usage(
                "--\(flag) cannot be combined with --ssh: let that program choose the \(flag)")
        }
        let identity = invocation.text("identity")
        if let identity, access(identity, R_OK) != 0 {
            let cause = errorText(errno)
            throw .usage("cannot read the SSH key \(identity): \(cause)")
        }

        return try attempt {
            try RemoteShell(
                user: invocation.text("user"), identity: identity, program: invocation.text("ssh"))
        }
    }

    /// The invocation with the connection flags of the cluster's administrator.
    static func administrator(of cluster: ClusterInventory, _ invocation: Invocation) -> Invocation
    {
        var flags = ["bootstrap-server": [cluster.bootstrap], "ca": [cluster.caFile]]
        if let admin = cluster.admin {
            flags["cert"] = [admin.certificate]
            flags["key"] = [admin.key]
        }
        return invocation.with(arguments: [], flags: flags)
    }
}
