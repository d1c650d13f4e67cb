internal import MillraceBase
internal import MillraceStreamCore

/// This host's record of the cluster that holds the checkpoint of a URL. Nothing is written at the
/// URL, and a cluster that is down cannot report what it holds.
struct CheckpointHome {
    /// This is a stored format.
    private struct Record: StatusRecord {
        var version = Checkpoint.formatVersion
        var servers: String
    }

    let directory: String
    /// The address of the cluster; nil before the query's first run on this host.
    let servers: String?

    /// - Returns: nil for a user without a home directory.
    init?(job: String) {
        let base =
            environmentVariable("XDG_STATE_HOME").flatMap { $0.isEmpty ? nil : $0 }
            ?? environmentVariable("HOME").map { "\($0)/.local/state" }
        guard let base else { return nil }
        directory = "\(base)/millrace/checkpoints/\(job)"
        let bytes = SystemFiles.read(
            "\(directory)/\(CheckpointFile.fileName)", limit: 1 << 20, waits: false)
        servers = bytes.flatMap { try? Record.read($0) }?.servers
    }

    /// - Returns: false if the directory is not writable.
    func record(_ address: String) -> Bool {
        let record = Record(servers: KafkaEndpoint.display(address))
        return record.servers == servers
            || (try? CheckpointLocation.write(record, in: directory, replaces: true)) != nil
    }
}
