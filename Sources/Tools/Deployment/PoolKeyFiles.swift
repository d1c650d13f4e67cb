internal import Glibc
internal import MillraceBase
package import Server

/// The copies of the pool key in the workers' directories, of `cluster init` or of `local up`.
package struct PoolKeyFiles {
    static let setting = "millrace.worker.pool.key.file"
    static let fileName = "pool.key"
    static let installedFile = "\(ClusterFolders.installed)/\(fileName)"

    /// An absolute path.
    package let directory: String
    /// The names of the workers' directories.
    package let workers: [String]
    /// The files that were created or changed, relative to `directory`.
    package private(set) var changedFiles: [String] = []
    /// What the operator must do manually.
    package private(set) var warnings: [String] = []
    /// The text of the key file.
    private let key: String

    /// Chooses the key that most workers have, or a new one. It changes no file.
    /// - Parameter rotates: Whether to choose a new key in any case.
    package init(directory path: String, rotates: Bool = false) throws(CommandError) {
        let directory = try LocalFiles.absolute(path)
        let workers = try LocalFiles.entries(of: directory).sorted().filter {
            !$0.hasPrefix(".") && access("\(directory)/\($0)/worker.properties", F_OK) == 0
        }
        var keys: [String] = []
        for file in workers.map({ "\(directory)/\($0)/\(Self.fileName)" })
        where !rotates && access(file, F_OK) == 0 {
            guard let text = SystemFiles.text(of: file) else {
                throw CommandError("cannot read \(file): run the command as the file's owner")
            }
            if text.count(where: { !$0.isWhitespace }) >= 32 { keys.append(text) }
        }
        func copies(_ key: String) -> Int { keys.count { $0 == key } }
        key = keys.max { copies($0) < copies($1) } ?? SecurityDefaults.secret(digits: 64) + "\n"
        self.directory = directory
        self.workers = workers
    }

    /// Gives all workers of a directory the same key.
    @discardableResult
    package static func share(
        in directory: String, rotates: Bool = false
    ) throws(CommandError) -> PoolKeyFiles {
        var files = try PoolKeyFiles(directory: directory, rotates: rotates)
        for worker in files.workers { try files.update(worker) }
        return files
    }

    /// Writes the key into the directory of a worker.
    func writeKey(to folder: String) throws(CommandError) {
        try LocalFiles.write(key, to: "\(folder)/\(Self.fileName)", isSecret: true)
    }

    private func isLocal(_ worker: String) -> Bool {
        access("\(directory)/\(worker)/install.sh", F_OK) != 0
    }

    /// The setting comes last, so that an interrupted run leaves a worker that can start.
    private mutating func update(_ worker: String) throws(CommandError) {
        let folder = "\(directory)/\(worker)"
        let path = isLocal(worker) ? "\(folder)/\(Self.fileName)" : Self.installedFile
        var file = try PropertiesFile(path: "\(folder)/worker.properties")
        if let own = file[Self.setting], own != path {
            return warnings.append(
                "worker \(worker) keeps its pool key file \(own): give it the same contents on all "
                    + "workers, or remove \(Self.setting) and run millrace cluster pool-key")
        }
        if SystemFiles.text(of: "\(folder)/\(Self.fileName)") != key {
            try writeKey(to: folder)
            changedFiles.append("\(worker)/\(Self.fileName)")
        }
        if let script = SystemFiles.text(of: "\(folder)/install.sh") {
            let updated = InstallScript.updated(worker: script)
            if let updated, updated != script {
                try LocalFiles.replace("\(folder)/install.sh", with: updated)
                changedFiles.append("\(worker)/install.sh")
            } else if updated == nil {
                warnings.append(
                    "\(worker)/install.sh was not updated because its generated lines have been "
                        + "edited: copy \(Self.fileName) to \(path) with mode 600 yourself")
            }
        }
        guard file[Self.setting] == nil else { return }
        file.set(Self.setting, path)
        try LocalFiles.replace(file.path, with: file.text)
        changedFiles.append("\(worker)/worker.properties")
    }

    /// How the running workers get the key.
    package var nextStep: String {
        let path = InstallScript.quoted(directory)
        let names = workers.joined(separator: " ")
        guard !workers.allSatisfy(isLocal) else {
            return """
                Restart the workers:
                    millrace local stop \(names) --dir \(path)
                    millrace local start \(names) --dir \(path)
                """
        }
        return """
            Install the workers' files. This restarts a worker if they have changed:
                millrace cluster deploy \(path)
            """
    }
}
