internal import MillraceBase
package import MillraceStreamCore

/// Adds up what the lanes of a job report about its connectors.
package enum ConnectorTotal {
    private struct Part: Hashable {
        let isSink: Bool
        let name: String
        let partition: Int?
    }

    /// Returns one status for each connector, sources first, then by name.
    package static func all(in lanes: [LaneStatus]) -> [ConnectorStatus] {
        // After a rescale, a partition's previous lane may still list it.
        var newest: [Part: ConnectorStatus] = [:]
        for lane in lanes.sorted(by: { $0.at < $1.at }) {
            for status in lane.connectors ?? [] {
                let isSink = status.direction == .sink
                newest[Part(isSink: isSink, name: status.name, partition: status.partition)] =
                    status
            }
        }
        return [ConnectorStatus.Direction.source, .sink].flatMap { direction in
            Dictionary(grouping: newest.values.filter { $0.direction == direction }, by: \.name)
                .sorted { $0.key < $1.key }.compactMap { total(of: $0.value) }
        }
    }

    /// The error is the newest one of a failing part, or else the newest one.
    private static func total(of parts: [ConnectorStatus]) -> ConnectorStatus? {
        func rank(_ part: ConnectorStatus) -> (Int, Int64, Int) {
            (part.isFailing ? 1 : 0, part.lastErrorAt?.rawValue ?? .min, part.partition ?? 0)
        }
        guard var total = parts.max(by: { rank($0) < rank($1) }) else { return nil }
        total.partition = nil
        total.records = parts.sum(of: \.records)
        total.backlog = Int64(parts.sum { Int(clamping: $0.backlog) })
        total.badRecords = parts.sum(of: \.badRecords)
        total.isPaused = parts.contains(where: \.isPaused)
        total.isComplete = parts.allSatisfy(\.isComplete)
        for name in Set(parts.flatMap(\.counters.keys)) {
            total.counters[name] = parts.sum { $0.counters[name] ?? 0 }
        }
        return total
    }
}
