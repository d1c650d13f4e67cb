internal import MillraceBase
package import MillraceStreamCore

/// The lanes whose last status report is too old to describe them.
package struct StaleReports {
    private static let ageMaxMs = Int128(LaneHealth.reportAgeMaxMs)

    package let lanes: [Int32]
    private let newestAgeSeconds: Int128

    /// Judges the reports by this host's clock.
    package init(_ reports: [LaneStatus]) { self.init(reports, nowMs: SystemClock.milliseconds()) }

    /// The last report of a lane that has finished stays valid.
    package init(_ reports: [LaneStatus], nowMs: Int64) {
        func age(_ report: LaneStatus) -> Int128 { Int128(nowMs) - Int128(report.at.rawValue) }
        let stale = reports.filter { $0.isComplete != true && age($0) > Self.ageMaxMs }
        lanes = stale.map(\.lane)
        newestAgeSeconds = (stale.map(age).min() ?? 0) / 1000
    }

    /// Nil if no report is stale.
    package var warning: String? {
        guard !lanes.isEmpty else { return nil }
        let subject = lanes.count == 1 ? "lane \(lanes[0]) has" : "lanes \(abbreviated(lanes)) have"
        return "\(subject) not reported for \(newestAgeSeconds) s, so the lag and the other values "
            + "are stale: the job's process is stopped, frozen or cannot reach the cluster"
    }
}
