internal import MillraceBase
package import MillraceClient
package import MillraceClientCore

extension ClusterOperations {
    /// The most bytes that one search fetches.
    private static let lagSearchBytes = 256 << 20

    /// Finds the first record of each range. A partition has no entry if the search failed.
    package func firstTimestamps(
        in ranges: [NamedPartition: Range<Int64>], _ isolation: IsolationLevel,
        _ reader: PartitionReader, _ deadline: ContinuousClock.Instant
    ) async -> [NamedPartition: FirstRecord] {
        var scanner = RecordScanner(
            ranges.map { PartitionScan($0.key, $0.value) }, reader: reader, isolation: isolation,
            bytes: Self.lagSearchBytes, deadline: deadline)
        var found: [NamedPartition: FirstRecord] = [:]
        while true {
            for scan in scanner.scans {
                if let head = scan.head {
                    found[scan.partition] = .at(head.record.timestamp.rawValue)
                } else if scan.isFinished {
                    found[scan.partition] = .noRecord
                }
            }
            scanner.scans.removeAll { !$0.needsFetch }
            guard !scanner.scans.isEmpty, !scanner.isAtLimit, !Task.isCancelled else {
                return found
            }
            await scanner.fetch(Array(scanner.scans.indices), limit: 1)
        }
    }
}

/// The result of the search for the first record of an offset range.
package enum FirstRecord: Equatable, Sendable {
    case noRecord
    /// Its timestamp, which is negative if the producer set none.
    case at(Int64)

    /// The timeout for the `PartitionReader` of a search.
    package static let leaderTimeout = RecordScanner.leaderTimeout

    package func seconds(before now: Int64) -> Int64? {
        guard case .at(let timestamp) = self else { return 0 }
        return timestamp < 0 ? nil : max(0, now - timestamp) / 1000
    }
}
