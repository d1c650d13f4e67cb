/// The options of the sink `dashboard`.
package enum DashboardOptions {
    static let kind = ConnectorOption(
        sql: ["panel"], spark: ["panel"], .choice(["table", "number", "top", "series", "scatter"]),
        default: "table", "What the [panel](../jobs/dashboards.md#panels) shows.")
    static let dashboard = ConnectorOption(
        sql: ["dashboard"], spark: ["dashboard"], .text,
        "The dashboard that has the panel. The default is the name of the table or the query.")
    static let title = ConnectorOption(
        sql: ["title"], spark: ["title"], .text,
        "The panel's heading. The default is that name too.")
    static let limit = ConnectorOption(
        sql: ["limit"], spark: ["limit"], .number(1...10_000),
        "The most entries. The default is 10 for `top`, and otherwise 10,000.")
    package static let key = ConnectorOption(
        spark: ["key"], .text,
        "The columns that identify a row, between commas. The default is the grouping columns.")
    package static let position = ConnectorOption(
        spark: ["position"], .number(0...9999),
        "The panel's place. The default is the order in which the queries start.")

    static let table = OptionTable("Dashboard", [kind, dashboard, title, limit, key, position])
}
