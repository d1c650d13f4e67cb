internal import Broker
package import MillraceAuth
package import MillraceBase
package import Metadata
package import Settings
package import Storage

/// `millrace storage`: makes and shows the data directories of a node.
package enum StorageCommand {
    /// What was found in one directory.
    package struct DirectoryInfo: Sendable {
        package var path: String
        /// nil: it is not formatted, or cannot be read.
        package var identity: DirectoryIdentity?
        /// What is wrong with it; nil if nothing is.
        package var problem: String?
    }

    /// What a format writes, apart from the settings.
    package struct Format: Sendable {
        /// nil draws a new one.
        package var clusterID: String?
        /// Of the directory that holds the metadata; nil draws one, or takes it from the voters.
        package var directoryID: Uuid?
        /// nil: as the settings say, where they do.
        package var controllers: InitialControllers?
        /// Leaves directories that are formatted already as they are.
        package var ignoreFormatted: Bool
        /// The SCRAM users of a new cluster. Every initial controller needs the same ones.
        package var users: [InitialUser]
        /// The ACLs of a new cluster. Every initial controller needs the same ones.
        package var acls: [Acl] = []
        /// The feature levels of a new cluster. Every initial controller needs the same ones.
        package var features = InitialFeatures()

        package init(
            clusterID: String? = nil, directoryID: Uuid? = nil,
            controllers: InitialControllers? = nil, ignoreFormatted: Bool = false,
            users: [InitialUser] = []
        ) {
            (self.clusterID, self.directoryID) = (clusterID, directoryID)
            self.users = users
            (self.controllers, self.ignoreFormatted) = (controllers, ignoreFormatted)
        }
    }

    /// Formats every data directory of the settings.
    /// - Returns: the directories that were formatted, with the identity that each was given.
    package static func format(
        _ settings: NodeSettings, _ format: Format = Format(),
        fileSystem: any FileSystem = PosixFileSystem()
    ) throws(CommandError) -> [DirectoryInfo] {
        var found: [String: DirectoryIdentity] = [:]
        for path in settings.logDirectories {
            found[path] = try CommandError.wrapping {
                try LogDirectory.identity(path, fileSystem: fileSystem)
            }
        }
        if let path = found.keys.min(), !format.ignoreFormatted {
            throw CommandError(StorageError.alreadyFormatted(directory: path).description)
        }
        let cluster = try clusterID(format.clusterID, found: Set(found.values.map(\.clusterID)))
        try format.features.checkQuorum(format.controllers, settings)
        let quorum = try InitialQuorum(settings, format)
        let bootstrap = try bootstrap(format)
        var generator = SystemRandomNumberGenerator()
        var formatted: [DirectoryInfo] = []
        for path in settings.logDirectories where found[path] == nil {
            let hasMetadata = path == settings.metadataDirectory
            let identity = DirectoryIdentity(
                clusterID: cluster, nodeID: settings.nodeID,
                directoryID: hasMetadata ? quorum.directoryID : .random(using: &generator))
            try forget(formerLifeIn: path, fileSystem)
            try CommandError.wrapping {
                try LogDirectory.format(
                    path, fileSystem: fileSystem, identity: identity,
                    files: hasMetadata ? quorum.files() + [bootstrap] : [])
            }
            formatted.append(DirectoryInfo(path: path, identity: identity))
        }
        return formatted
    }

    /// A directory that was emptied may still say of its records that none was lost: `rm` with a
    /// `*` leaves hidden files. Its replicas would count as whole, and could lead.
    private static func forget(
        formerLifeIn path: String, _ fileSystem: any FileSystem
    ) throws(CommandError) {
        try CommandError.wrapping {
            for name in [LogDirectory.cleanMark, LifeMark.fileName] {
                try fileSystem.removeIfPresent("\(path)/\(name)")
            }
        }
    }

    private static func clusterID(
        _ wanted: String?, found: Set<String>
    ) throws(CommandError) -> String {
        if found.count > 1 {
            let names = found.sorted().joined(separator: ", ")
            throw CommandError("the data directories belong to different clusters: \(names)")
        }
        if let wanted, let other = found.first, other != wanted {
            throw CommandError("the data directories belong to cluster \(other), not \(wanted)")
        }
        return try checked(wanted ?? found.first ?? randomUuid().description)
    }

    /// What `millrace.storage.format` asks for at a start: formats the data directories if none
    /// holds anything but what a format leaves that was broken off. One with other files in it is
    /// left alone, and refused when it is opened.
    ///
    /// A sole node founds its cluster so. Any other may have lost its disk, so it is not formatted
    /// as a voter. A static voter votes once all others have reported that the quorum is new.
    package static func formatIfEmpty(
        _ settings: NodeSettings, fileSystem: any FileSystem = PosixFileSystem()
    ) throws(CommandError) {
        var isFormatted = true
        for path in settings.logDirectories {
            do throws(FileFault) {
                guard try fileSystem.attributes(path) != nil else {
                    isFormatted = false
                    continue
                }
                let names = try fileSystem.list(path).map(\.name)
                guard names.allSatisfy(isOfFormat) else { return }
                isFormatted = isFormatted && names.contains(LogDirectory.metaFile)
            } catch {
                throw CommandError(error.description)
            }
        }
        if isFormatted { return }
        let clusterID = settings.clusterID ?? settings.config.containerClusterID
        if !settings.isSole, clusterID == nil {
            throw CommandError(
                "millrace.storage.format requires millrace.cluster.id in a multi-node cluster: "
                    + "set it, or the variable CLUSTER_ID, to the same id on all nodes; millrace "
                    + "storage random-uuid prints one for a new cluster")
        }
        // One of several may have been formatted before the rest was broken off.
        _ = try format(
            settings,
            Format(
                clusterID: clusterID, controllers: settings.isSole ? nil : .nobody,
                ignoreFormatted: true),
            fileSystem: fileSystem)
    }

    /// Whether a format writes a file of that name, or its temporary one; or an empty directory may
    /// have it: that of a new file system, and what `rm` with a `*` leaves.
    private static func isOfFormat(_ name: String) -> Bool {
        let written = [LogDirectory.metaFile, MetadataLogStore.bootstrapName]
        return written.contains { name == $0 || name == $0 + ".tmp" }
            || ["lost+found", LogDirectory.lockFile, LogDirectory.cleanMark].contains(name)
    }

    private static func bootstrap(_ format: Format) throws(CommandError) -> InitialFiles.File {
        var generator = SystemRandomNumberGenerator()
        let security =
            format.users.flatMap(\.records)
            + format.acls.map { .security(.acl(id: .random(using: &generator), $0)) }
        do throws(MetadataError) {
            return try InitialFiles.bootstrap(
                at: SystemClock.now().timestamp, levels: format.features.levels, security: security)
        } catch {
            throw CommandError("\(MetadataLogStore.bootstrapName): \(error)")
        }
    }

    /// What stands in the data directories of the settings.
    package static func info(
        _ settings: NodeSettings, fileSystem: any FileSystem = PosixFileSystem()
    ) -> [DirectoryInfo] {
        settings.logDirectories.map { path in
            do throws(StorageError) {
                guard let identity = try LogDirectory.identity(path, fileSystem: fileSystem) else {
                    return DirectoryInfo(path: path, identity: nil, problem: "not formatted")
                }
                let isForeign = identity.nodeID != settings.nodeID
                return DirectoryInfo(
                    path: path, identity: identity,
                    problem: isForeign
                        ? "belongs to node \(identity.nodeID.rawValue), not to "
                            + "\(settings.nodeID.rawValue)" : nil)
            } catch {
                return DirectoryInfo(path: path, identity: nil, problem: error.description)
            }
        }
    }

    /// An id for a new cluster.
    package static func randomUuid() -> Uuid {
        var generator = SystemRandomNumberGenerator()
        return .random(using: &generator)
    }

    /// Kafka takes any text for a cluster's id, but writes 22 characters of base64url; a text that
    /// would not survive `meta.properties` is refused.
    private static func checked(_ clusterID: String) throws(CommandError) -> String {
        let isPlain = clusterID.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F && $0 != 0x5C }
        if clusterID.isEmpty || clusterID.utf8.count > 200 || !isPlain {
            throw .usage(
                "'\(clusterID)' is not a valid cluster id: use 1 to 200 printable ASCII characters "
                    + "without spaces or backslashes")
        }
        return clusterID
    }
}
