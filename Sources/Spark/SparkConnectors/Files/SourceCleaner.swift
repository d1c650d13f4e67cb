internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
internal import SparkWire

/// Applies the option `cleanSource` to the files of a committed trigger.
struct SourceCleaner {
    private static let chunkBytes = 4 << 20

    private let listing: FileListing
    /// Nil if the files are deleted.
    private let archive: FileAddress?

    /// Nil if the option is off.
    init?(_ table: FileTable) throws(SparkError) {
        let mode = table.options["cleansource"]?.lowercased() ?? "off"
        guard mode != "off", let listing = table.listings.first else { return nil }
        self.listing = listing
        guard mode == "archive" else {
            archive = nil
            return
        }
        guard let text = table.options["sourcearchivedir"] else {
            throw SparkError(
                .illegalArgument, "cleanSource=archive requires the option sourceArchiveDir")
        }
        let directory = try FileAddress(text, defaultRoot: listing.address.bucket)
        guard directory.bucket == listing.address.bucket, !listing.reaches(directory) else {
            throw SparkError(
                .illegalArgument,
                "the sourceArchiveDir \(directory) must be on the same file system as "
                    + "\(listing.address), and neither may contain the other")
        }
        try directory.checkOutput(isStream: true)
        archive = directory
    }

    /// Call this after each listing.
    func checkListing() throws(SparkError) {
        guard listing.hasSinkLog else { return }
        throw .unsupported(
            "cleanSource in \(listing.address), whose files belong to Spark's file sink",
            instead: "remove the option")
    }

    /// As in Spark, a failure leaves the file in place and does not end the query.
    func clean(_ files: [ListedFile], warn: (String) -> Void) {
        for file in files {
            do { try clean(file) } catch {
                warn("cleanSource cannot remove \(file.url): \(error)")
            }
        }
    }

    private func clean(_ file: ListedFile) throws {
        guard let current = try file.store.entry(file.entry.path) else { return }
        // Its new content was not read.
        guard current.size == file.entry.size, current.version == file.entry.version else {
            throw FileChanged(path: file.entry.path)
        }
        guard let archive else { return try file.store.remove(file.entry.path) }
        let source = try FileAddress(file.url)
        let target = archive.replacing(names: archive.names + source.names)
        if archive.bucket == nil {
            let parent = target.replacing(names: target.names.dropLast())
            SystemFiles.createDirectories(parent.path, mode: 0o777)
            if rename(source.path, target.path) == 0 { return }
        }
        let path = source.names.joined(separator: "/")
        let size = file.entry.size
        try listing.store(at: archive).write(path, expectedBytes: { Int(size) }) { output in
            for offset in stride(from: 0, to: size, by: Self.chunkBytes) {
                let count = min(Self.chunkBytes, Int(size - offset))
                guard let chunk = try file.store.read(file.entry, at: offset, count: count),
                    chunk.count == count
                else { throw FileChanged(path: file.entry.path) }
                try chunk.withUnsafeBytes(output)
            }
        }
        try file.store.remove(file.entry.path)
    }
}
