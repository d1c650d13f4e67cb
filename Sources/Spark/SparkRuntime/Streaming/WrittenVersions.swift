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
