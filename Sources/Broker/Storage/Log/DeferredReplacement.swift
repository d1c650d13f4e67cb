internal import Synchronization

/// New contents for a small file, which a flush writes on its disk thread.
///
/// Renaming over a file can wait for the disk, behind the sync of a whole segment: ext4 starts to
/// write the new file and frees the blocks of the old one.
final class DeferredReplacement: Sendable {
    private let path: String
    /// Nil once they are written or cancelled.
    private let contents: Mutex<[UInt8]?>

    init(of path: String, with bytes: [UInt8]) {
        self.path = path
        contents = Mutex(bytes)
    }

    /// Replaces the file, unless the replacement was cancelled.
    func perform(in fileSystem: any FileSystem, durably: Bool = false) throws(FileFault) {
        try contents.withLock { contents throws(FileFault) in
            guard let bytes = contents else { return }
            try fileSystem.replaceContents(path, with: bytes, durably: durably)
            contents = nil
        }
    }

    /// Ensures that the path is not written afterwards. Waits for a replacement in progress.
    /// - Returns: true if the file was not replaced.
    func cancel() -> Bool { contents.withLock { $0.take() != nil } }
}
