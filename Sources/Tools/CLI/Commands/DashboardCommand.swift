internal import CommandIO
internal import MillraceBase
internal import MillraceStreams
internal import Operations

/// `millrace dashboard`: the panels that jobs write with `.to(.dashboard(…))`.
enum DashboardCommand {
    static let all: [Command] = [
        Command(
            path: ["dashboard", "list"], summary: "List the dashboards of all jobs",
            isClient: true, run: list),
        Command(
            path: ["dashboard", "describe"], summary: "Show a dashboard's panels",
            details: """
                Shows the committed rows of each panel, also after the job has stopped.

                  millrace dashboard describe routes Routes --watch
                """,
            arguments: [Argument("job", "Job name"), Argument("name", "Dashboard name")],
            isClient: true, run: describe),
    ]

    private static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        let list = try perform { () async throws(OperationError) in
            try await cluster.listDashboards()
        }
        invocation.show(
            Listing(
                columns: [Column("JOB"), Column("DASHBOARD")],
                rows: list.dashboards.map { [$0.job, $0.name] }, json: list.json))
        for warning in list.warnings { Terminal.warning(warning) }
        return list.warnings.isEmpty ? .done : .failed
    }

    private static func describe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let id = DashboardID(job: invocation.argument(0) ?? "", name: invocation.argument(1) ?? "")
        let cluster = try invocation.operations()
        let dashboard = try perform { () async throws(OperationError) in
            try await cluster.describeDashboard(id)
        }
        guard invocation.output != .json else {
            invocation.write(dashboard.json)
            return .done
        }
        for (index, panel) in dashboard.panels.enumerated() {
            let kind = panel.definition.kind.rawValue + (panel.isTruncated ? ", truncated" : "")
            let heading = "\(panel.definition.title) (\(kind))".escapedForDisplay()
            Terminal.write((index == 0 ? "" : "\n") + heading + "\n")
            invocation.show(listing(panel))
        }
        return .done
    }

    private static func listing(_ panel: Dashboard.Panel) -> Listing {
        let kind = panel.definition.kind
        let isNumeric = panel.rows.allSatisfy { Double($0.json) != nil }
        let value = Column("VALUE", right: isNumeric && kind != .number)
        guard kind != .number else {
            return Listing(columns: [value], rows: panel.rows.map { [$0.json] }, json: .null)
        }
        let rows = panel.rows.map { row in
            let time = kind == .series ? Int64(row.key).map { Timestamp($0) } : nil
            return [time?.rfc3339 ?? row.key, row.json]
        }
        let key = Column(kind == .series ? "TIME" : "KEY")
        return Listing(columns: [key, value], rows: rows, json: .null)
    }
}
