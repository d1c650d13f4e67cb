internal import Glibc
internal import MillraceBase
internal import MillraceNet
package import Server

/// Secures the directory that `cluster init` wrote: `cluster secure` and `cluster init`.
///
/// All settings are checked before the first file is written. An interrupted run can be repeated.
package struct ClusterSecurity {
    /// The progress of the migration.
    package enum Stage: String, Comparable, Sendable {
        /// No authorizer.
        case open
        /// Clients can authenticate, but anonymous clients are super users.
        case prepared
        /// Clients must authenticate.
        case enforced

        package static func < (left: Stage, right: Stage) -> Bool {
            left != right && (left == .open || right == .enforced)
        }
    }

    /// The generated common names contain a slash, which `millrace cert` does not accept in a name
    /// and which no host name contains. No other certificate gets their permissions by accident.
    package static let adminName = "millrace/admin"
    static let workerPrefix = "worker/"
    /// X.509 limits a common name to 64 characters.
    static let workerNameMax = 64 - workerPrefix.count

    /// An absolute path.
    package let directory: String
    /// What the operator must do manually.
    package private(set) var warnings: [String] = []
    /// The files that were created or changed, relative to `directory`.
    package private(set) var changedFiles: [String] = []
    private(set) var nodes: [NodeSecurityEdit] = []
    private(set) var workers: [(name: String, file: PropertiesFile)] = []

    package init(directory path: String) throws(CommandError) {
        directory = try LocalFiles.absolute(path)
        for name in try LocalFiles.entries(of: directory)
        where !name.hasPrefix(".") && exists("\(name)/install.sh") {
            if exists("\(name)/server.properties") {
                nodes.append(try NodeSecurityEdit(name: name, directory: directory))
            } else if exists("\(name)/worker.properties") {
                let file = try PropertiesFile(path: "\(directory)/\(name)/worker.properties")
                workers.append((name, file))
            }
        }
        guard !nodes.isEmpty else {
            throw CommandError(
                "\(path) contains no HOST/server.properties with an install.sh: give the "
                    + "directory that millrace cluster init wrote")
        }
    }

    /// The stage of the node that is furthest behind.
    package var stage: Stage { nodes.map(\.stage).min() ?? .open }
    package var nodeNames: [String] { nodes.map(\.name) }
    package var workerNames: [String] { workers.map(\.name) }
    package var bootstrap: String { nodes.map { "\($0.clientAddress)" }.joined(separator: ",") }
    package var saslBootstrap: String { nodes.map { "\($0.saslAddress)" }.joined(separator: ",") }
    var workerBootstrap: String { nodes.map { "\($0.workerAddress)" }.joined(separator: ",") }
    var jobBootstrap: String { nodes.map { "\($0.jobAddress)" }.joined(separator: ",") }

    /// Adds authentication and the authorizer. Existing clients keep their access.
    package mutating func prepare() throws(CommandError) {
        let secret =
            nodes.lazy.compactMap { $0.file[SecurityDefaults.tokenSecretKey] }.first
            ?? SecurityDefaults.secret()
        let holders = try certificateHolders()
        for index in nodes.indices {
            try nodes[index].prepare(tokenSecret: secret, holders: holders)
        }
        if let long = workerNames.first(where: { $0.utf8.count > Self.workerNameMax }) {
            throw CommandError(
                "the worker name \(long) is too long for a certificate: rename its directory to "
                    + "at most \(Self.workerNameMax) characters")
        }
        try issue(Self.adminName, as: "admin", usage: .submitter)
        let grants = try prepareWorkers()
        let poolKey = try PoolKeyFiles.share(in: directory)
        changedFiles += poolKey.changedFiles.filter { !changedFiles.contains($0) }
        warnings += poolKey.warnings
        for node in nodes {
            if !grants.isEmpty, !exists("\(node.name)/\(InstallScript.grantsFile)") {
                try write(grants, to: "\(node.name)/\(InstallScript.grantsFile)")
            }
            try updateScript(of: node.name) {
                InstallScript.updated(node: $0, port: node.brokerPort)
            }
        }
        try writeNodes()
    }

    /// Requires authentication and denies whatever no ACL allows.
    package mutating func enforce() throws(CommandError) {
        if let open = nodes.first(where: { $0.stage == .open }) {
            throw CommandError(
                "\(open.name) is not prepared, so enforce would lock out every client: run "
                    + "millrace cluster secure prepare --dir \(directory) and follow its steps")
        }
        for index in nodes.indices { try nodes[index].enforce() }
        for node in nodes where node.file["allow.everyone.if.no.acl.found"]?.lowercased() == "true"
        {
            warnings.append(
                "\(node.file.path) sets allow.everyone.if.no.acl.found=true, so resources without "
                    + "ACLs stay open to every user: remove the setting")
        }
        try writeNodes()
    }

    private mutating func writeNodes() throws(CommandError) {
        for node in nodes {
            try write(node.file.text, to: "\(node.name)/server.properties", isSecret: true)
        }
        changedFiles += try WebService.secure(in: self)
        if let readme = SystemFiles.text(of: "\(directory)/README.txt") {
            try write(updated(readme: readme), to: "README.txt")
        }
    }

    /// Gives each worker a certificate.
    /// - Returns: the `acl grant` flags for the workers and the submitter, one principal per line.
    private mutating func prepareWorkers() throws(CommandError) -> String {
        var grants = exists("submitter.crt") ? "--submitter User:submitter\n" : ""
        let certificate = "\(ClusterFolders.installed)/worker.crt"
        for (name, var file) in workers {
            let own = file["millrace.ssl.certificate.file"] ?? file["ssl.keystore.location"]
            if let own, own != certificate || !exists("\(name)/worker.crt") {
                warnings.append(
                    "worker \(name) keeps its certificate \(own): once the nodes are prepared, run "
                        + "millrace acl grant --worker User:NAME with its common name")
            } else {
                try issue(Self.workerPrefix + name, as: "\(name)/worker")
                file.set("millrace.ssl.certificate.file", certificate)
                file.set("millrace.ssl.key.file", "\(ClusterFolders.installed)/worker.key")
                grants += "--worker User:\(Self.workerPrefix)\(name)\n"
            }
            if file["millrace.worker.job.certificate.file"] == nil {
                file.setDefault((SecurityDefaults.jobBootstrapKey, jobBootstrap))
            }
            try write(file.text, to: "\(name)/worker.properties")
            try updateScript(of: name, InstallScript.updated(worker:))
        }
        return grants
    }

    /// The principals of the client certificates in the directory. Their holders had full access.
    private func certificateHolders() throws(CommandError) -> [String] {
        let issued = try LocalFiles.entries(of: "\(directory)/ca").filter { $0.hasSuffix(".crt") }
        var principals: Set<String> = []
        for file in ["submitter.crt"] + issued.map({ "ca/\($0)" }) {
            // Any other file is not a certificate from `millrace cert client`.
            guard
                let leaf = (try? CertificateDescription.read(path: "\(directory)/\(file)"))?.first,
                !leaf.isAuthority, leaf.subject.hasPrefix("CN="),
                !leaf.subject.contains(where: ";,+\\".contains)
            else { continue }
            principals.insert("User:\(leaf.subject.dropFirst(3))")
        }
        return principals.subtracting(["User:ANONYMOUS"]).sorted()
    }

    /// Issues `PATH.crt` and `PATH.key` unless they exist.
    private mutating func issue(
        _ commonName: String, as path: String, usage: CertificateAuthority.Usage = .client
    ) throws(CommandError) {
        do throws(NetError) {
            guard !exists("\(path).crt") else {
                let subject = try CertificateDescription.read(path: "\(directory)/\(path).crt")
                    .first?.subject
                if subject == "CN=\(commonName)" { return }
                throw .tls(
                    "\(directory)/\(path).crt exists, but its subject is not CN=\(commonName): "
                        + "move it and its key to \(directory)/ca")
            }
            try CertificateAuthority(directory: "\(directory)/ca")
                .issue(commonName: commonName, names: [], usage: usage, days: 825)
                .write(to: directory, name: path)
        } catch {
            throw CommandError(error.description)
        }
        changedFiles += ["\(path).crt", "\(path).key"]
    }

    private mutating func updateScript(
        of host: String, _ update: (String) -> String?
    ) throws(CommandError) {
        let path = "\(host)/install.sh"
        guard let script = SystemFiles.text(of: "\(directory)/\(path)").flatMap(update) else {
            return warnings.append(
                "\(path) was not updated because its generated lines have been edited: take the "
                    + "commands from a new cluster's script, or restart the service yourself")
        }
        try write(script, to: path)
    }

    /// Writes a file if its contents differ. A file keeps its mode unless it now holds a secret.
    private mutating func write(
        _ text: String, to path: String, isSecret: Bool = false
    ) throws(CommandError) {
        let file = "\(directory)/\(path)"
        guard SystemFiles.text(of: file) != text else { return }
        var previous = stat()
        let keepsMode = !isSecret && stat(file, &previous) == 0
        try LocalFiles.write(text, to: file, isSecret: isSecret || keepsMode)
        if keepsMode { chmod(file, previous.st_mode & 0o777) }
        changedFiles.append(path)
    }

    private func exists(_ path: String) -> Bool { access("\(directory)/\(path)", F_OK) == 0 }
}
