internal import MillraceClientCore
internal import MillraceStreamCore
public import MillraceStreams

/// Reads the job's dashboards as the console does.
extension JobTest {
    /// The committed contents of all dashboards.
    public var dashboards: DashboardContents {
        var contents = DashboardContents()
        for written in run.records(of: DashboardRecord.topic(ofJob: plan.job)) {
            // In a cluster, an upgrade deletes the panels that the new build does not have.
            guard let record = DashboardRecord(key: written.key, value: written.value),
                plan.hasPanel(of: record)
            else { continue }
            contents.apply(record)
        }
        return contents
    }

    /// One panel, or nil if the dashboard has no such panel or the job has not committed yet.
    ///
    /// ```swift
    /// #expect(test.panel("busiest", of: "Routes")?.rows.first?.key == "JFK-LAX")
    /// #expect(test.panel("flights", of: "Routes")?[""] == "3")
    /// ```
    public func panel(_ name: String, of dashboard: String) -> DashboardContents.Panel? {
        dashboards.panels(of: dashboard).first { $0.name == name }
    }
}
