import MillraceBase

/// The file `millrace-cleaned`: the offset below which the cleaner may have left gaps in a log.
///
/// After an unclean stop, a gap between two segments is either a lost write or the result of
/// compaction. The checkpointed recovery point can be too old to tell them apart, so the cleaner
/// syncs this file before it replaces a segment. Everything below the offset was on disk by then.
enum CleanedRange {
    private static let fileName = "millrace-cleaned"

    /// Returns the stored offset, or zero if the file is missing or unreadable.
    static func end(in folder: LogFolder) throws(FileFault) -> Offset {
        let bytes = try folder.fileSystem.contents(folder.path(fileName)) ?? []
        guard bytes.last == 0x0A else { return .zero }
        return Offset(Int64(String(decoding: bytes.dropLast(), as: UTF8.self)) ?? 0)
    }

    /// Durably raises the stored offset.
    static func extend(to offset: Offset, in folder: LogFolder) throws(FileFault) {
        if try end(in: folder) < offset { try store(offset, in: folder) }
    }

    /// Durably lowers the stored offset after the log was truncated.
    static func limit(to offset: Offset, in folder: LogFolder) throws(FileFault) {
        if try end(in: folder) > offset { try store(offset, in: folder) }
    }

    private static func store(_ offset: Offset, in folder: LogFolder) throws(FileFault) {
        try folder.fileSystem.replaceContents(
            folder.path(fileName), with: Array("\(offset.rawValue)\n".utf8))
    }
}
