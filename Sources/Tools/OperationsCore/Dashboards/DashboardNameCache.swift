internal import MillraceBase
internal import MillraceStreams
internal import Synchronization

/// Remembers the panels of each dashboard topic, so that a repeated list reads only new records.
package final class DashboardNameCache: Sendable {
    /// The panels that a topic defines before an offset.
    struct Scan {
        private static let panelsMax = 10_000

        var offset = Offset.zero
        /// Each is a dashboard's name and a panel's name.
        private var panels: Set<[String]> = []

        var names: [String] { Set(panels.map { $0[0] }).sorted() }

        mutating func apply(_ record: DashboardRecord) {
            guard case .panel(let dashboard, let panel, let definition) = record else { return }
            if definition == nil {
                panels.remove([dashboard, panel])
            } else if dashboard.utf8.count + panel.utf8.count <= 1024, panels.count < Self.panelsMax
            {
                panels.insert([dashboard, panel])
            }
        }
    }

    /// An older scan is dropped, because compaction may have removed tombstones after its offset.
    private static let lifetime = Duration.seconds(60)

    /// Users do not share scans, because their permissions differ.
    struct Key: Hashable {
        let topicID: Uuid
        let user: [UInt8]?
    }

    private let scans = Mutex<[Key: (scan: Scan, at: ContinuousClock.Instant)]>([:])

    package init() {}

    /// The last scan of a topic, or an empty one if it does not fit the topic's current end.
    func scan(of key: Key, end: Offset) -> Scan {
        scans.withLock { scans in
            scans = scans.filter { .now - $0.value.at < Self.lifetime }
            guard let scan = scans[key]?.scan, scan.offset <= end else { return Scan() }
            return scan
        }
    }

    /// Stores or removes a scan. A topic without an ID cannot be told from its successor.
    func store(_ scan: Scan?, of key: Key) {
        guard key.topicID != .zero else { return }
        scans.withLock { $0[key] = scan.map { ($0, .now) } }
    }
}
