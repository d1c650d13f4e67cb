internal import CommandIO
internal import MillraceBase
internal import MillraceStreamCore
internal import Operations
internal import Workers

/// The connectors of a job in `job describe` and `job progress`.
enum ConnectorView {
    private static let columns = [
        Column("CONNECTOR"), Column("DIRECTION"), Column("GUARANTEE"), Column("STATE"),
        Column("RECORDS", right: true), Column("BACKLOG", right: true), Column("BAD", right: true),
        Column("SUMMARY"), Column("COUNTERS"), Column("LAST ERROR"),
    ]

    /// Prints a blank line and the table of connectors, if the job has any.
    static func show(_ lanes: [LaneStatus], _ invocation: Invocation) {
        let connectors = ConnectorTotal.all(in: lanes)
        guard invocation.output != .json, !connectors.isEmpty else { return }
        Terminal.write("\n")
        invocation.show(Listing(columns: columns, rows: connectors.map(row), json: .null))
    }

    private static func row(_ connector: ConnectorStatus) -> [String] {
        let counters = connector.counters.map { "\($0.key)=\($0.value)" }.sorted()
        let error = [connector.lastErrorAt?.rfc3339, connector.lastError].compactMap { $0 }
        return [
            connector.name, connector.direction.rawValue, connector.guarantee,
            connector.stateName, "\(connector.records)", "\(connector.backlog)",
            "\(connector.badRecords)", connector.summary, counters.joined(separator: ","),
            error.joined(separator: " "),
        ]
    }
}
