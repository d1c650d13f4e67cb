internal import MillraceBase

/// The Unix user ids that a worker gives to jobs. No account has them.
package enum JobUserIDs {
    /// Above the ranges that systemd and `useradd` assign to containers.
    private static let first: UInt32 = 0x7000_0000
    private static let blocks: UInt32 = 4000
    private static let blockSize: UInt32 = 0x10000
    /// For a container with 65,536 ids. systemd keeps these free for dynamic users.
    private static let inContainer: Range<UInt32> = 61184..<65520

    /// - Parameter directory: That of a local cluster, or else of the worker. It keeps the jobs of
    ///   different clusters on one machine apart.
    package static func range(for directory: String) -> Range<UInt32> {
        let start = first + number(for: directory) % blocks * blockSize
        let range = start..<start + blockSize
        return isMapped(range) ? range : inContainer
    }

    /// The same on every machine.
    package static func number(for text: String) -> UInt32 {
        UInt32(SHA256Digest.of(Array(text.utf8)).prefix(8), radix: 16) ?? 0
    }

    private static func isMapped(_ range: Range<UInt32>) -> Bool {
        SystemFiles.lines(of: "/proc/self/uid_map").contains { line in
            let row = line.split(whereSeparator: \.isWhitespace)
            guard row.count == 3, let start = UInt64(row[0]), let count = UInt64(row[2]) else {
                return false
            }
            return start <= range.lowerBound && range.upperBound <= start + count
        }
    }
}
