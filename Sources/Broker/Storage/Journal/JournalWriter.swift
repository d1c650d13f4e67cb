internal import MillraceBase

/// Writes frames to the journal's files, and reuses each file when its frames are not needed.
///
/// A file is filled with zeros ahead of the frames, so that most syncs change no file metadata.
struct JournalWriter: ~Copyable {
    private struct File {
        let salt: UInt64
        let file: any OpenFile
        var size: Int64 = 0
        var position: Int64 = 0
        var lastFrame: UInt64 = 0
    }

    private static let growthMax: Int64 = 256 << 10
    private static let keptBufferMax = 4 << 20

    /// The frame that `write` writes.
    var buffer = ByteWriter()
    private let files: JournalFiles
    private let reserve: DiskReserve
    private let fileBytes: Int64
    private var random: SeededGenerator
    private var current: File?
    /// Oldest first.
    private var full: [File] = []
    /// `firstNeeded` of the last synced frame. Recovery needs what that frame says.
    private var firstNeeded: UInt64 = 0

    init(files: JournalFiles, reserve: DiskReserve, options: Journal.Options) {
        self.files = files
        self.reserve = reserve
        fileBytes = options.fileBytes
        random = options.random
    }

    /// On a small disk, the files stay well within its reserve.
    private var limit: Int64 {
        let threshold = reserve.minFreeBytes
        return threshold > 0 ? min(fileBytes, max(threshold / 32, 64 << 10)) : fileBytes
    }

    /// Whether the frame in `buffer` is the last one of its file.
    var fillsFile: Bool { (current?.position ?? 0) + Int64(buffer.count) >= limit }

    /// Writes and syncs the frame in `buffer`.
    mutating func write(number: UInt64, firstNeeded: UInt64, isLast: Bool) throws(FileFault) {
        var target = if let open = current.take() { open } else { try nextFile() }
        let isNew = target.size == 0
        JournalFrame.finish(
            in: &buffer, salt: target.salt, number: number, firstNeeded: firstNeeded)
        try buffer.withBytes { [target] bytes throws(FileFault) in
            try target.file.write(bytes, at: target.position)
        }
        target.position += Int64(buffer.count)
        target.lastFrame = number
        if target.position > target.size { grow(&target) }

        try target.file.sync()
        if isNew { try files.fileSystem.syncDirectory(files.directory) }
        self.firstNeeded = firstNeeded
        if isLast { full.append(target) } else { current = target }
        if buffer.count > Self.keptBufferMax { buffer = ByteWriter() }
    }

    private func grow(_ target: inout File) {
        let step = min(Self.growthMax, max(target.position, 16 << 10), limit / 4)
        // Without room for the zeros, syncs are only slower.
        try? target.file.write([UInt8](repeating: 0, count: Int(step)), at: target.position)
        reserve.wrote(Int(target.position + step - target.size))
        target.size = target.position + step
    }

    private mutating func nextFile() throws(FileFault) -> File {
        let firstNeeded = firstNeeded
        let free = full.prefix { $0.lastFrame < firstNeeded }
        full.removeFirst(free.count)
        try files.remove(salts: free.dropLast().map(\.salt))
        for file in free.dropLast() { reserve.wrote(-Int(file.size)) }
        if var reused = free.last {
            reused.position = 0
            return reused
        }
        // Recovery searches for the salt's first byte, which must differ from the zeros.
        let salt = random.next() | 1 << 63
        return File(salt: salt, file: try files.fileSystem.open(files.path(salt: salt), .replace))
    }
}
