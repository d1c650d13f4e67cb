internal import Glibc
internal import MillraceBase
internal import MillraceNet
package import Server

/// The Debian package or the tar archive that `cluster deploy` installs.
package struct PackageFile: Sendable {
    /// How a host installs the file.
    enum Format: String { case deb, tar }

    let path: String
    let format: Format
    let bytes: [UInt8]
    let digest: String

    package init(path: String) throws(CommandError) {
        self.path = path
        bytes = try readFile(path)
        if bytes.starts(with: "!<arch>\n".utf8) {
            format = .deb
        } else if bytes.starts(with: [0x1F, 0x8B]) {
            format = .tar
        } else {
            throw CommandError(
                "\(path) is not a Debian package or a tar archive: give the millrace_*.deb or the "
                    + "millrace-*.tar.gz of make package", exitCode: 64)
        }
        digest = SHA256Digest.of(bytes)
    }

    /// Enough of the file for a host to read its version and architecture.
    var head: [UInt8] { Array(bytes.prefix(256 << 10)) }
}

/// The files of a host's directory that are copied to the host.
struct HostFiles: Sendable {
    private let directory: String
    private let names: [String]
    /// Covers the names and the contents.
    let digest: String
    /// The SHA-256 of the settings file.
    let settingsDigest: String
    /// Nil for a node.
    let resources: JobResources?

    /// - Parameter cluster: The directory from `cluster init`.
    init(_ host: ClusterInventory.Host, cluster: String) throws(CommandError) {
        let resources = host.nodeID == nil ? try JobResources(host, cluster: cluster) : nil
        self.resources = resources
        let local = [ClusterInventory.addressFile, ClusterAddition.pendingGrantsFile]
        directory = host.directory
        names = try LocalFiles.entries(of: host.directory).filter { name in
            var status = stat()
            return !name.hasPrefix(".") && !local.contains(name)
                && stat("\(host.directory)/\(name)", &status) == 0
                && status.st_mode & S_IFMT == S_IFREG
        }
        let required = ["ca.crt"] + (host.nodeID == nil ? [] : ["node.crt", "node.key"])
        if let missing = required.first(where: { !host.has($0) }) {
            throw CommandError("\(host.directory)/\(missing) is missing: restore it from a backup")
        }
        var digests: [String: String] = [:]
        for name in names {
            let bytes = try readFile("\(host.directory)/\(name)")
            if name.hasSuffix(".sh"), bytes.contains(UInt8(ascii: "\r")) {
                throw CommandError(
                    "\(host.directory)/\(name) has Windows line endings, which sh cannot run: "
                        + "save it with Unix line endings")
            }
            digests[name] = SHA256Digest.of(bytes)
        }
        for (name, source) in resources?.secrets ?? [:] {
            digests[name] = SHA256Digest.of(try readFile("\(source)/\(name)"))
        }
        for path in resources?.writablePaths ?? [] { digests[path] = "writable" }
        settingsDigest = digests[host.settingsFile] ?? ""
        digest = SHA256Digest.of(digests.sorted(by: <).flatMap { "\($1) \($0)\n".utf8 })
    }

    func archive() throws(CommandError) -> [UInt8] {
        var words = ["tar", "-C", directory, "-chf", "-"] + names.map { "./\($0)" }
        for (name, source) in resources?.secrets ?? [:] { words += ["-C", source, "./\(name)"] }

        let tar = try ChildCommand(words).run()
        guard tar.status == 0 else {
            throw CommandError("cannot archive \(directory): \(tar.errorText)")
        }
        return tar.output
    }
}

private func readFile(_ path: String) throws(CommandError) -> [UInt8] {
    guard let bytes = SystemFiles.read(path) else {
        throw CommandError("cannot read \(path): \(errorText(errno))")
    }
    return bytes
}
