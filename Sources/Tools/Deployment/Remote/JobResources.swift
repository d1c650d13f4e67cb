internal import Glibc
internal import MillraceBase
internal import Server

/// The secrets and writable directories of a worker's jobs. Those in the cluster's directory are
/// for all workers, and those in a worker's directory are for that worker.
struct JobResources: Sendable {
    static let pathsFile = "writable-paths"

    /// For each `secrets/JOB/NAME`, the directory of this machine that has it.
    private(set) var secrets: [String: String] = [:]
    private(set) var writablePaths: [String] = []
    /// Where the worker reads secrets.
    let secretsDirectory: String
    /// The user whose group jobs share.
    let user: String

    init(_ worker: ClusterInventory.Host, cluster: String) throws(CommandError) {
        let settings = try PropertiesFile(path: "\(worker.directory)/\(worker.settingsFile)")
        secretsDirectory =
            settings["millrace.worker.secrets.dir"] ?? "\(ClusterFolders.installed)/secrets"
        user = settings["millrace.worker.user"] ?? "millrace-job"

        for directory in [cluster, worker.directory] {
            try readSecrets(in: directory)
            try readPaths(at: "\(directory)/\(Self.pathsFile)")
        }
    }

    private mutating func readSecrets(in directory: String) throws(CommandError) {
        let root = "\(directory)/secrets"
        // With install.sh, it is the directory of a host with that name.
        guard access(root, F_OK) == 0, access("\(root)/install.sh", F_OK) != 0 else { return }

        for job in try Self.entries(of: root, type: S_IFDIR) {
            for name in try Self.entries(of: "\(root)/\(job)", type: S_IFREG) {
                secrets["secrets/\(job)/\(name)"] = directory
            }
        }
    }

    /// The visible entries of a directory of secrets, which must all have the given file type.
    private static func entries(
        of directory: String, type: mode_t
    ) throws(CommandError) -> [String] {
        let names = try LocalFiles.entries(of: directory).filter { !$0.hasPrefix(".") }
        for name in names {
            let path = "\(directory)/\(name)"
            var status = stat()
            guard stat(path, &status) == 0 else {
                throw CommandError("cannot read \(path): \(errorText(errno))")
            }
            guard status.st_mode & S_IFMT == type else {
                throw CommandError("\(path) is misplaced: store each secret as secrets/JOB/NAME")
            }
            guard !name.contains(where: { $0.isNewline || $0 == "\\" }) else {
                throw CommandError("\(path) has a line break or a backslash in its name: rename it")
            }
        }
        return names
    }

    private mutating func readPaths(at file: String) throws(CommandError) {
        guard access(file, F_OK) == 0 else { return }
        let text = try SettingsLoader.file(at: file).text.replacing("\u{FEFF}", with: "")

        for line in text.split(whereSeparator: \.isNewline) {
            let given = String(line.prefix { $0 != "#" }).trimmed
            guard !given.isEmpty else { continue }

            // The path becomes part of a systemd unit.
            let parts = given.split(separator: "/").filter { $0 != "." }
            guard given.hasPrefix("/"), !parts.isEmpty, !parts.contains(".."),
                !given.contains(" /"), !given.contains(where: { "'\"\\%$*,".contains($0) })
            else {
                throw CommandError(
                    "\(file): \(given) is not a valid directory: write one absolute path on each "
                        + "line, without any of .. ' \" \\ % $ * ,")
            }
            if let hidden = UnitSandbox.parent(hiding: given) {
                throw CommandError(
                    "\(file): \(given) cannot be used, because the systemd unit hides \(hidden) "
                        + "from jobs; choose a directory such as /srv/output")
            }

            let path = "/" + parts.joined(separator: "/")
            if !writablePaths.contains(path) { writablePaths.append(path) }
        }
    }
}
