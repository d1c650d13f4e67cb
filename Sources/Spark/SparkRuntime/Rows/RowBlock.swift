internal import Glibc
package import LaneHost
package import MillraceStreams

/// Encoded rows that never change, on the heap or in a mapping of a temporary file.
package final class RowBlock: Sendable {
    /// Any thread may read these: only the initializer writes them, and only `deinit` frees them.
    package nonisolated(unsafe) let bytes: Bytes
    package let rowCount: Int
    let isMapped: Bool

    package init(copying source: Bytes, rowCount: Int) {
        let copy = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: source.count)
        _ = copy.initialize(fromContentsOf: source)
        bytes = Bytes(copy)
        self.rowCount = rowCount
        isMapped = false
    }

    /// The rows must take at least one byte. The file's space is freed with its last block.
    package init(appending source: Bytes, to file: TemporaryFile, rowCount: Int) throws(SpillError)
    {
        bytes = try file.appendMapped(source)
        self.rowCount = rowCount
        isMapped = true
    }

    deinit { if isMapped { munmap(address, bytes.count) } else { bytes.deallocate() } }

    private var address: UnsafeMutableRawPointer? { .init(mutating: bytes.baseAddress) }

    /// Removes a mapped block from the resident memory. It can still be read.
    package func releasePages() { if isMapped { madvise(address, bytes.count, MADV_DONTNEED) } }
}
