internal import MillraceBase

/// A segment that a journal file has appends of.
struct JournaledSegment: Sendable {
    let name: String
    let base: Offset
    /// Whether its name, its log's directory and its topic id may not be on the disk yet.
    let isNew: Bool
}

/// Syncs the segments of a full journal file, which can then be reused.
package struct JournalRetirement: Sendable {
    /// With more files, one sync of the whole file system is faster.
    private static let singleSyncsMax = 1_000

    let segments: [JournaledSegment]
    let lastFrame: UInt64

    /// Blocks. A fault takes the directory offline.
    package func perform(in directory: LogDirectory) {
        do throws(FileFault) {
            try directory.journal?.retire(through: lastFrame) { () throws(FileFault) in
                try sync(in: directory)
            }
        } catch {
            directory.takeOffline(error)
        }
    }

    /// A file that is missing was truncated, deleted, or synced before it was replaced.
    private func sync(in directory: LogDirectory) throws(FileFault) {
        var files = segments.map {
            "\(directory.path)/\($0.name)/\(SegmentFileKind.log.name(of: $0.base.rawValue))"
        }
        var folders = Set(segments.filter(\.isNew).map { "\(directory.path)/\($0.name)" }).sorted()
        files += folders.map { "\($0)/\(PartitionMetadataFile.name)" }
        if !folders.isEmpty { folders.append(directory.path) }
        guard files.count + folders.count <= Self.singleSyncsMax else {
            return try directory.syncFileSystem()
        }
        for path in files { try directory.fileSystem.syncIfPresent(path) }
        for path in folders {
            do throws(FileFault) { try directory.fileSystem.syncDirectory(path) } catch {
                if !error.isMissing { throw error }
            }
        }
    }
}
