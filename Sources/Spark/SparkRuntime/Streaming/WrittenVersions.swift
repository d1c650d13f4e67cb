internal import Synchronization

/// The last `txnVersion` that a query's function has written to each Delta table.
///
/// The checkpoint keeps them, so a table that has lost commits differs from a program that skips
/// versions.
package final class WrittenVersions: Sendable {
    /// Bounds the checkpoint of a program that has a new `txnAppId` for each batch.
    private static let destinationsMax = 256

    private let versions: Mutex<[String: Int64]>

    init(_ stored: [String: Int64]?) { versions = Mutex(stored ?? [:]) }

    var stored: [String: Int64]? { versions.withLock { $0.isEmpty ? nil : $0 } }

    /// Each version with its destination, as _millrace/tables/request.py reads them.
    package var descriptions: [String] { versions.withLock { $0.map { "\($1) \($0)" } } }

    /// Records a version in the form of `descriptions`.
    package func record(description: String) {
        let parts = description.split(separator: " ", maxSplits: 1)
        guard parts.count == 2, let version = Int64(parts[0]) else { return }
        record(version, in: String(parts[1]))
    }

    /// - Parameter destination: The table's path and the `txnAppId`.
    package func version(in destination: String) -> Int64? { versions.withLock { $0[destination] } }

    package func record(_ version: Int64, in destination: String) {
        versions.withLock { all in
            all[destination] = max(version, all[destination] ?? version)
            guard all.count > Self.destinationsMax,
                let oldest = all.min(by: { $0.value < $1.value })
            else { return }
            all[oldest.key] = nil
        }
    }
}
