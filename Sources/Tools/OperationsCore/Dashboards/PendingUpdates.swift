/// The changes of a dashboard that one viewer has not received yet, coalesced by row.
package struct PendingUpdates: Sendable {
    /// Beyond this many bytes, the changes are dropped and the viewer gets a snapshot.
    private static let bytesMax = 4 << 20

    /// Whether the viewer's next event must be a snapshot.
    package private(set) var needsSnapshot: Bool
    /// By panel and key. A nil value deletes the row.
    private var rows: [String: [[UInt8]: [UInt8]?]] = [:]
    private var bytes = 0

    package init(needsSnapshot: Bool) { self.needsSnapshot = needsSnapshot }

    package mutating func add(_ change: DashboardModel.Change) {
        guard !needsSnapshot else { return }
        guard case .row(let panel, let key, let value) = change else {
            self = PendingUpdates(needsSnapshot: true)
            return
        }
        bytes += value?.count ?? 0
        if let replaced = rows[panel, default: [:]].updateValue(value, forKey: key) {
            bytes -= replaced?.count ?? 0
        } else {
            bytes += key.count + DashboardModel.rowOverhead
        }
        if bytes > Self.bytesMax { self = PendingUpdates(needsSnapshot: true) }
    }

    /// The data of one `update` event for each changed panel.
    package var updates: [JSONValue] {
        rows.sorted { $0.key < $1.key }.map { panel, rows in
            let changed = rows.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map {
                Dashboard.row(key: String(decoding: $0.key, as: UTF8.self), value: $0.value)
            }
            return .object([("panel", .text(panel)), ("rows", .list(changed))])
        }
    }
}
