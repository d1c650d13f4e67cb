internal import CommandIO
internal import MillraceBase
internal import MillraceStreamCore
internal import Operations

/// The streaming queries of a PySpark job in `job describe` and `job progress`.
enum QueryView {
    private static let columns = [
        Column("QUERY"), Column("STATE"), Column("BATCH", right: true),
        Column("ROWS/S", right: true), Column("LAG", right: true), Column("WATERMARK"),
        Column("KEYS", right: true), Column("LANES", right: true), Column("CHECKPOINT"),
        Column("LAST ERROR"),
    ]

    private static let laneColumns = [
        Column("QUERY"), Column("LANE", right: true), Column("WORKER"),
        Column("ROWS", right: true), Column("MEMORY BYTES", right: true),
        Column("DISK BYTES", right: true),
    ]

    static func show(_ reports: [LaneStatus], _ invocation: Invocation, isFailing: Bool) {
        invocation.show(
            Listing(
                columns: columns, rows: reports.compactMap { row($0, isFailing: isFailing) },
                json: .list(reports.map(\.statusJSON))))
        let lanes = reports.compactMap(\.query).flatMap(laneRows)
        guard invocation.output != .json, !invocation.has("no-headers"), !lanes.isEmpty else {
            return
        }
        Terminal.write("\n")
        invocation.show(Listing(columns: laneColumns, rows: lanes, json: .null))
    }

    private static func laneRows(of query: LaneStatus.Query) -> [[String]] {
        (query.loads ?? []).enumerated().map { lane, load in
            [
                query.name, "\(lane)", query.worker ?? "–", "\(load.rows)", "\(load.memoryBytes)",
                "\(load.diskBytes)",
            ]
        }
    }

    private static func row(_ report: LaneStatus, isFailing: Bool) -> [String]? {
        guard let query = report.query else { return nil }
        let rate = report.inputRate.flatMap { Int(exactly: $0.rounded()) }
        let error = [query.lastErrorAt?.rfc3339, query.lastError].compactMap { $0 }
        return [
            query.name, report.queryState, query.batch.map { "\($0)" } ?? "–",
            rate.map { "\($0)" } ?? "–",
            JobProgressCommand.lagText(of: report, isFailing: isFailing),
            report.slowest?.reached?.rfc3339 ?? "–", "\(report.stateKeys)",
            query.lanes.map { "\($0)" } ?? "–", query.checkpoint ?? "–",
            error.joined(separator: " "),
        ]
    }
}
