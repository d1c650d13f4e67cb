internal import Broker
internal import Glibc
package import MillraceBase
internal import MillraceNet
internal import Raft
package import Settings
internal import Storage

/// `millrace storage set-voters`: gives a stopped node the new addresses of the voters.
///
/// The metadata log and `quorum-state` are only read.
package enum VoterOverride {
    /// One voter of the metadata log.
    package struct Entry: Sendable {
        package var id: NodeID
        /// The address in the metadata log.
        package var stored: NodeSettings.Address?
        /// The address that the node dials from now on.
        package var address: NodeSettings.Address?
    }

    /// Applies `ID@HOST:PORT,…`. Voters that are not listed keep their addresses.
    package static func apply(
        _ list: String, to settings: NodeSettings
    ) throws(CommandError) -> [Entry] {
        let wanted = try parse(list)
        let directory = try lock(settings)
        defer { withExtendedLifetime(directory) {} }
        let folder = "\(directory.path)/\(MetadataLogStore.folderName)"
        let voters = try storedVoters(in: folder, directory.fileSystem)
        try checkOwnAddress(wanted[settings.nodeID], settings)
        // A damaged file is replaced.
        var addresses =
            (try? VoterAddresses(in: folder, files: directory.fileSystem)) ?? VoterAddresses()
        for (id, address) in wanted.sorted(by: { $0.key < $1.key }) {
            guard let voter = voters.voter(id) else {
                let ids = voters.voters.map { "\($0.key.id.rawValue)" }.joined(separator: ", ")
                throw CommandError(
                    "node \(id.rawValue) is not a voter: the metadata log lists \(ids); "
                        + "set-voters changes only addresses")
            }
            addresses.set(voter, host: address.host, port: address.port)
        }
        try CommandError.wrapping {
            try addresses.write(in: folder, files: directory.fileSystem)
        }
        // When root runs the command, the node's user must still own its files.
        var owner = stat()
        if geteuid() == 0, stat(folder, &owner) == 0 {
            let lock = "\(directory.path)/\(LogDirectory.lockFile)"
            for path in ["\(folder)/\(VoterAddresses.fileName)", lock] {
                lchown(path, owner.st_uid, owner.st_gid)
            }
        }
        return voters.voters.map { voter in
            let stored = voter.endpoint.map { NodeSettings.Address(host: $0.host, port: $0.port) }
            let new = addresses.overrides[voter.key.id].map {
                NodeSettings.Address(host: $0.host, port: $0.port)
            }
            return Entry(id: voter.key.id, stored: stored, address: new ?? stored)
        }
    }

    private static func parse(_ list: String) throws(CommandError) -> [NodeID: NodeSettings.Address]
    {
        var addresses: [NodeID: NodeSettings.Address] = [:]
        for entry in list.split(separator: ",", omittingEmptySubsequences: false) {
            let parts = entry.drop { $0 == " " }.split(separator: "@", maxSplits: 1)
            guard parts.count == 2, let id = Int32(parts[0]), id >= 0,
                let address = try? NodeSettings.Address(String(parts[1]), key: "set-voters"),
                address.port > 0, CertificateAuthority.isHost(address.host),
                !["0.0.0.0", "::"].contains(address.host), !address.host.contains("*")
            else {
                throw .usage(
                    "\"\(entry)\" is not a valid voter: use ID@HOST:PORT with an address that "
                        + "other nodes can reach, such as 1@10.0.0.1:9094")
            }
            if addresses.values.contains(address) {
                throw .usage("\(address) is listed more than once: give each voter its own address")
            }
            if addresses.updateValue(address, forKey: NodeID(id)) != nil {
                throw .usage("node \(id) is listed more than once")
            }
        }
        return addresses
    }

    private static func lock(_ settings: NodeSettings) throws(CommandError) -> LogDirectory {
        do throws(StorageError) {
            return try LogDirectory.open(
                settings.metadataDirectory, fileSystem: PosixFileSystem(), nodeID: settings.nodeID,
                begins: false)
        } catch {
            switch error {
            case .locked: throw CommandError("\(error): stop the node first")
            case .notFormatted(let path):
                throw CommandError("\(path) contains no node's data: restore the backup first")
            default: throw CommandError(error.description)
            }
        }
    }

    /// A running node commits its advertised address, which would undo the override.
    private static func checkOwnAddress(
        _ wanted: NodeSettings.Address?, _ settings: NodeSettings
    ) throws(CommandError) {
        guard let wanted, let listener = settings.listeners.first(where: \.isController),
            let host = listener.advertisedHost
        else { return }
        let own = NodeSettings.Address(host: host, port: listener.advertisedPort ?? listener.port)
        guard own != wanted else { return }
        throw CommandError(
            "node \(settings.nodeID.rawValue) advertises \(own), not \(wanted): update listeners "
                + "and advertised.listeners in its settings first")
    }

    /// The newest voter set in the log, or else in the newest readable snapshot.
    private static func storedVoters(
        in folder: String, _ files: any FileSystem
    ) throws(CommandError) -> VoterSet {
        var voters: VoterSet?
        do {
            let names = try files.attributes(folder) == nil ? [] : files.list(folder).map(\.name)
            var start = Offset.zero
            for id in names.compactMap({ SnapshotID(fileName: $0) }).sorted().reversed() {
                let bytes = try files.contents("\(folder)/\(id.fileName)", max: 1 << 30) ?? []
                guard let snapshot = try? bytes.withUnsafeBytes({ try SnapshotReader.read($0) })
                else { continue }
                voters = snapshot.voters
                start = id.end
                break
            }
            for name in names.filter({ $0.hasSuffix(".log") }).sorted() {
                var reader = MetadataLogReader(from: start)
                let bytes = try files.contents("\(folder)/\(name)", max: 1 << 30) ?? []
                _ = try bytes.withUnsafeBytes { try reader.read($0, isLast: true) }
                voters = reader.entries.compactMap(\.voters).last ?? voters
            }
        } catch {
            throw CommandError("cannot read the metadata log in \(folder): \(error)")
        }
        guard let voters else {
            throw CommandError(
                "the metadata log in \(folder) stores no voter addresses, so this node does not "
                    + "need set-voters: update controller.quorum.voters or "
                    + "controller.quorum.bootstrap.servers instead")
        }
        return voters
    }
}
