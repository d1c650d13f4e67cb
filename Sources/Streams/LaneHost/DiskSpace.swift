internal import Glibc
internal import MillraceBase
internal import MillraceRuntime
package import MillraceStreams

/// Spills to files without names, so that a killed process leaves nothing behind.
package struct DiskSpace: SpillSpace {
    private static let heapRegionMax = 128 << 10

    package static var stateRoot: String { StateCopyLocation.defaultRoot }

    /// The state directory if it was chosen, else `TMPDIR`, else the default state directory. /tmp
    /// is the last choice, because it is often in memory.
    package static var directory: String {
        if let chosen = environmentVariable("MILLRACE_STATE_DIR") ?? environmentVariable("TMPDIR") {
            return chosen
        }
        let usual = stateRoot
        SystemFiles.createDirectories(usual)
        return access(usual, W_OK | X_OK) == 0 ? usual : "/tmp"
    }

    package init() {}

    package func makeFile() throws -> any SpillFile { try TemporaryFile() }

    package func makeRegion(count: Int) throws -> SpillRegion {
        guard count > Self.heapRegionMax else { return SpillRegion(count: count) }
        let file = try TemporaryFile()
        try file.allocate(count)
        return SpillRegion(try file.map(0..<count, isWritable: true)) {
            munmap($0.baseAddress, $0.count)
        }
    }
}

/// Why data could not be written to or read from a temporary file.
package struct SpillError: Error, CustomStringConvertible {
    package let description: String
}

/// An unlinked file. Its space is freed when it is released and all its mappings are gone.
package final class TemporaryFile: SpillFile {
    /// Each spilled run keeps a descriptor, so the usual soft limit of 1,024 is too low.
    private static let raisesDescriptorLimit: Void = {
        var limit = rlimit()
        var resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard getrlimit(resource, &limit) == 0, limit.rlim_cur < 65536 else { return }
        limit.rlim_cur = min(limit.rlim_max, 65536)
        setrlimit(resource, &limit)
    }()

    package private(set) var byteCount = 0
    private let directory = DiskSpace.directory
    private var descriptor: Int32 = -1

    package init() throws(SpillError) {
        Self.raisesDescriptorLimit
        // O_TMPFILE, which the Glibc module does not declare.
        let unnamed = 0o20_000_000 | O_DIRECTORY | O_RDWR | O_CLOEXEC
        descriptor = open(directory, unnamed, 0o600)
        guard descriptor < 0 else { return }
        SystemFiles.createDirectories(directory)
        var template = Array("\(directory)/millrace-spill-XXXXXX".utf8CString)
        descriptor = mkstemp(&template)
        guard descriptor >= 0 else { throw failure(errno) }
        unlink(template)
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    package func append(_ bytes: Bytes) throws(SpillError) {
        try requireSpace(for: bytes.count)
        var written = 0
        while written < bytes.count {
            let rest = Bytes(rebasing: bytes[written...])
            let count = pwrite(descriptor, rest.baseAddress, rest.count, byteCount + written)
            guard count > 0 || errno == EINTR else { throw failure(errno) }
            written += max(count, 0)
        }
        byteCount += written
    }

    /// Appends bytes that are not empty at the start of a page, and maps them. The caller unmaps.
    package func appendMapped(_ bytes: Bytes) throws(SpillError) -> Bytes {
        let page = Int(getpagesize())
        byteCount = (byteCount + page - 1) / page * page
        try append(bytes)
        let mapped = try map(byteCount - bytes.count..<byteCount, isWritable: false)
        return Bytes(mapped.assumingMemoryBound(to: UInt8.self))
    }

    package func read(
        at position: Int, into buffer: UnsafeMutableBufferPointer<UInt8>
    ) throws(SpillError) {
        var done = 0
        while done < buffer.count, let start = buffer.baseAddress {
            let count = pread(descriptor, start + done, buffer.count - done, position + done)
            guard count > 0 || count < 0 && errno == EINTR else {
                throw failure(count == 0 ? EIO : errno)
            }
            done += max(count, 0)
        }
    }

    /// A write to a mapping of unallocated space would raise SIGBUS on a full disk.
    fileprivate func allocate(_ count: Int) throws(SpillError) {
        try requireSpace(for: count)
        var code = EINTR
        while code == EINTR { code = posix_fallocate(descriptor, 0, count) }
        if code != 0 { throw failure(code) }
    }

    fileprivate func map(
        _ range: Range<Int>, isWritable: Bool
    ) throws(SpillError) -> UnsafeMutableRawBufferPointer {
        let access = isWritable ? PROT_READ | PROT_WRITE : PROT_READ
        guard let start = mmap(nil, range.count, access, MAP_SHARED, descriptor, range.lowerBound),
            start != MAP_FAILED
        else { throw failure(errno) }
        return UnsafeMutableRawBufferPointer(start: start, count: range.count)
    }

    /// Leaves some space to the other users of the file system, such as a broker.
    private func requireSpace(for count: Int) throws(SpillError) {
        var space = statvfs()
        guard fstatvfs(descriptor, &space) == 0, space.f_blocks > 0 else { return }
        let size = space.f_blocks * space.f_frsize
        let free = space.f_bavail * space.f_frsize
        let reserve = min(size / 20, 512 << 20)
        guard free < reserve + UInt(count) else { return }
        throw SpillError(
            description: "out of disk space: with the query's temporary files, which are now "
                + "deleted, the file system of \(directory) had \(free >> 20) of \(size >> 20) MiB "
                + "free; \(Self.advice)")
    }

    private static var advice: String { "free space there, or \(otherDirectory)" }

    private static var otherDirectory: String {
        guard let worker = environmentVariable("MILLRACE_WORKER") else {
            return "choose another directory with --state-dir or MILLRACE_STATE_DIR"
        }
        return "change millrace.worker.dir of worker \(worker)"
    }

    private func failure(_ code: Int32) -> SpillError {
        let cause = "cannot spill to \(directory): \(String(cString: strerror(code)))"
        guard [ENOSPC, EDQUOT, EFBIG].contains(code) else {
            return SpillError(description: "\(cause); fix this, or \(Self.otherDirectory)")
        }
        return SpillError(description: "out of disk space: \(cause); \(Self.advice)")
    }
}
