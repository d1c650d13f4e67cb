package import MillraceBase

/// Where the local segments of a tiered log begin, and the state that the earlier records leave.
///
/// The file is durable before a segment is deleted. A leader also sends it to a follower whose log
/// ends earlier.
package struct LocalStart {
    static let fileName = "local-start"

    /// A lower bound for the log start offset.
    var logStart: Offset
    package var offset: Offset
    /// The leader epochs that begin before `offset`.
    var epochs: [EpochStart]
    /// A `ProducerSnapshotFile` at `offset`.
    var producers: [UInt8]

    var bytes: [UInt8] {
        SealedFile.encode { writer in
            writer.writeInteger(logStart.rawValue)
            writer.writeInteger(offset.rawValue)
            writer.writeInteger(UInt32(epochs.count))
            for entry in epochs {
                writer.writeInteger(entry.epoch.rawValue)
                writer.writeInteger(entry.start.rawValue)
            }
            writer.writeBytes(producers)
        }
    }

    package static func decode(_ bytes: [UInt8]) -> LocalStart? {
        SealedFile.decode(bytes) { reader in
            var start = LocalStart(
                logStart: Offset(try reader.readInt64()), offset: Offset(try reader.readInt64()),
                epochs: [], producers: [])
            for _ in 0..<(try reader.readUInt32()) {
                let epoch = LeaderEpoch(try reader.readInt32())
                start.epochs.append(EpochStart(epoch: epoch, start: Offset(try reader.readInt64())))
            }
            start.producers = try reader.readBytes(reader.remaining)
            return start
        }
    }

    /// Reads the file of a log that is not open, and completes a change that a crash interrupted.
    static func recover(in folder: LogFolder) throws(StorageError) -> LocalStart? {
        let path = folder.path(fileName)
        let bytes = try folder.guarded { () throws(FileFault) in
            try folder.fileSystem.contents(path, max: .max)
        }
        guard let bytes else { return nil }
        guard let start = decode(bytes) else {
            throw .malformed(path: path, reason: "invalid checksum or version")
        }
        try folder.guarded { () throws(FileFault) in try start.prepare(folder) }
        return start
    }

    /// Removes the files of earlier segments, and provides the first segment and its snapshot.
    func prepare(_ folder: LogFolder) throws(FileFault) {
        for entry in try folder.fileSystem.list(folder.path)
        where SegmentFileKind.parse(entry.name)?.offset ?? .max < offset.rawValue {
            try folder.fileSystem.removeIfPresent(folder.path(entry.name))
        }
        let log = folder.path(SegmentFileKind.log.name(of: offset.rawValue))
        _ = try folder.fileSystem.open(log, .readWrite)
        let snapshot = folder.path(SegmentFileKind.snapshot.name(of: offset.rawValue))
        guard try folder.fileSystem.contents(snapshot, max: .max) != producers else { return }
        try folder.fileSystem.replaceContents(snapshot, with: producers, durably: false)
    }
}

/// Writes a log's new `LocalStart` on a disk thread.
package struct LocalStartJob: Sendable {
    let offset: Offset
    let file: DeferredReplacement
    let directory: LogDirectory

    package func perform() {
        do throws(FileFault) {
            try file.perform(in: directory.fileSystem, durably: true)
        } catch {
            directory.takeOffline(error)
        }
    }
}
