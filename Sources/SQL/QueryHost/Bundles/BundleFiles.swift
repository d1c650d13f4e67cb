internal import Glibc
internal import MillraceBase
package import MillraceStreams

/// The Python files that ship with a job, by their paths inside its bundle.
package struct BundleFiles {
    private static let depthMax = 32

    /// The script's directory.
    private let base: String
    /// Where each file is on this machine.
    private(set) var sources: [String: String] = [:]
    private(set) var directories: Set<String> = []
    private var byteCount = 0

    package init(base: String) { self.base = base }

    package static func tooLarge(at path: String) -> HostError {
        HostError(
            "the job's bundle exceeds 512 MiB or \(JobBundle.filesMax) files at \(path); remove "
                + "files, name packages in --requirements instead of uploading them, or let the "
                + "job read large files from an object store")
    }

    private static func failure(_ action: String, _ path: String) -> HostError {
        HostError("cannot \(action) \(path): \(errorText(errno))")
    }

    /// Adds a file or a directory. One outside the script's directory keeps only its own name.
    /// - Returns: its path inside the bundle.
    @discardableResult
    package mutating func add(_ path: String) throws(HostError) -> String {
        let parts = path.split(separator: "/").filter { $0 != "." }
        let source = path.hasPrefix("/") ? path : "\(base)/\(path)"
        guard parts.last != "..", parts.last != nil || !path.hasPrefix("/") else {
            throw HostError("'python.files' has '\(path)'; give the directory by its name")
        }
        let isOutside = path.hasPrefix("/") || parts.contains("..")
        let target = (isOutside ? parts.suffix(1) : parts).joined(separator: "/")
        try add(source, as: target, depth: 0)
        return target.isEmpty ? "." : target
    }

    /// Adds a file or a directory under a path of the bundle.
    package mutating func add(_ source: String, as target: String, depth: Int = 0) throws(HostError)
    {
        var status = stat()
        guard stat(source, &status) == 0 else { throw Self.failure("read", source) }
        if status.st_mode & S_IFMT == S_IFREG {
            if let other = sources[target] {
                var known = stat()
                guard stat(other, &known) != 0 || known.st_ino != status.st_ino else { return }
                throw HostError("\(other) and \(source) would both ship as \(target); rename one")
            }
            sources[target] = source
            byteCount += Int(min(status.st_size, 1 << 40))
        } else if status.st_mode & S_IFMT == S_IFDIR {
            guard depth < Self.depthMax else {
                throw HostError(
                    "\(source) is more than \(Self.depthMax) directories deep; check for a loop of "
                        + "symbolic links")
            }
            if !target.isEmpty { directories.insert(target) }
            for name in try Self.names(in: source) where name != "__pycache__" {
                let inner = target.isEmpty ? name : "\(target)/\(name)"
                try add("\(source)/\(name)", as: inner, depth: depth + 1)
            }
        } else {
            throw HostError("\(source) is not a regular file or a directory, so it cannot ship")
        }
        guard byteCount <= JobBundle.bytesMax,
            sources.count + directories.count <= JobBundle.filesMax
        else { throw Self.tooLarge(at: source) }
    }

    /// The entries of a directory, without hidden ones.
    package static func names(in directory: String) throws(HostError) -> [String] {
        guard let names = SystemFiles.names(in: directory) else { throw failure("read", directory) }
        return names.filter { !$0.hasPrefix(".") }.sorted()
    }

    /// Maps a file into memory for the duration of `body`.
    package static func withContents<Result>(
        of path: String, _ body: (Bytes) throws(HostError) -> Result
    ) throws(HostError) -> Result {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw failure("read", path) }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw failure("read", path) }
        let size = Int(status.st_size)
        guard size > 0 else { return try body(Bytes(start: nil, count: 0)) }
        guard let start = mmap(nil, size, PROT_READ, MAP_PRIVATE, descriptor, 0),
            start != MAP_FAILED
        else { throw failure("read", path) }
        defer { munmap(start, size) }
        return try body(Bytes(start: start.assumingMemoryBound(to: UInt8.self), count: size))
    }

    /// Creates a file, or a directory if there are no contents, with its parent directories.
    /// A bundle has no links, so a path without `..` stays inside `directory`.
    package static func create(_ path: String, contents: Bytes?, in directory: String)
        throws(HostError)
    {
        let parts = path.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        guard !path.utf8.contains(0), !parts.contains(where: ["", ".", ".."].contains) else {
            throw HostError(
                "the job's bundle has the invalid path '\(path.prefix(200))'; submit the script "
                    + "again")
        }
        let parent = ([directory] + parts.dropLast(contents == nil ? 0 : 1)).joined(separator: "/")
        guard SystemFiles.createDirectories(parent) else { throw failure("create", parent) }

        let file = "\(directory)/\(path)"
        if let contents, !SystemFiles.create(file, with: contents) { throw failure("write", file) }
    }
}
