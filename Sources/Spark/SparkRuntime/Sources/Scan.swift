internal import SQLValues

/// A reader whose rows any process of the job can read. The driver sends descriptions of them.
package protocol Scan: RowReader {
    /// Divides all rows, in the driver. It leaves them unread.
    /// - Returns: nil if only the driver can reach them.
    func plan(_ sizes: SplitSizes) throws -> ScanPlan?
    /// Is called on the query's thread of any process. A lane then reads the result.
    func reader(of split: [UInt8]) throws -> any RowReader
}

/// The rows of a scan, in consecutive parts.
package struct ScanPlan {
    /// What one lane reads in one round.
    package struct Split {
        let content: [UInt8]
        /// An estimate of the size without compression.
        let byteCount: Int

        package init(_ content: [UInt8], byteCount: Int) {
            self.content = content
            self.byteCount = byteCount
        }
    }

    /// What `TableSources.scan` needs besides the table.
    let shared: [UInt8]
    let splits: [Split]

    package init(shared: [UInt8], splits: [Split]) {
        self.shared = shared
        self.splits = splits
    }

    var byteCount: Int { splits.reduce(0) { $0 + $1.byteCount } }
}

/// How finely the scans of one query are divided.
package struct SplitSizes {
    /// A larger split has to be indivisible.
    package let most: Int
    private let least: Int
    private let lanes: Int
    /// If a plan keeps fewer lanes busy, the driver divides the rows better by reading them.
    private let busyLanesMin: Int

    init(_ resources: ResourceSettings, lanes: Int, callsPython: Bool) {
        self.lanes = lanes
        most = 16 * resources.splitBytes
        least = max(resources.splitBytes / (callsPython ? 32 : 2), 1)
        busyLanesMin = max(callsPython ? lanes / 2 : min(resources.threadCount, lanes / 2), 2)
    }

    /// The size with which all lanes have a split in every round.
    package func bytes(ofTotal total: Int) -> Int {
        let rounds = total / (lanes * most) + 1
        return max(total / (lanes * rounds) + 1, least)
    }

    func accepts(_ plan: ScanPlan) -> Bool {
        (plan.splits.map(\.byteCount).max() ?? 0) * busyLanesMin <= plan.byteCount
    }
}
