package import MillraceBase

/// A partition directory whose log is not open, as its small files describe it.
package struct StoredReplica {
    package let id: TopicPartition
    private let name: String
    private let directory: LogDirectory

    /// Returns nil if the directory has no readable topic id.
    package init?(_ name: String, in directory: LogDirectory) {
        let path = "\(directory.path)/\(name)/\(PartitionMetadataFile.name)"
        guard let index = PartitionName(name)?.index,
            let bytes = try? directory.fileSystem.contents(path),
            let topic = try? PartitionMetadataFile.decode(bytes, path: path)
        else { return nil }
        id = TopicPartition(topic: topic, index: index)
        (self.name, self.directory) = (name, directory)
    }

    /// Whether all leader epochs of the log precede `epoch`. False if they cannot be read.
    package func precedes(_ epoch: LeaderEpoch) -> Bool {
        let path = "\(directory.path)/\(name)/\(LeaderEpochs.fileName)"
        do {
            let bytes = try directory.fileSystem.contents(path) ?? []
            return try Checkpoint.decodeEpochs(bytes, path: path).allSatisfy { $0.epoch < epoch }
        } catch {
            return false
        }
    }

    /// Renames the directory for deletion and returns its new path.
    package func markForDeletion(_ suffix: Uuid) throws(StorageError) -> String {
        // A later replica of the partition starts empty, which must not count as lost records.
        if let table = directory.logEnds, let entry = table.entry(for: id).entry {
            table.release(entry)
        }
        return try directory.path + "/" + directory.putAside(name, as: .delete, suffix)
    }
}
