internal import MillraceBase
internal import MillraceStreams

// Millrace 0.3.0 stored only a sink's position, in a property, and did not mark its snapshots. The
// sink's next commit stores the state that is found here.
extension TableMetadata {
    /// As in `SinkHistory`.
    var historyOfPositionOnlySink: (isLost: Bool, later: [JSONTree]) {
        let ancestors = ancestors(of: snapshotID)
        let logged = Set(json[list: "snapshot-log"].map(\.id))
        let newest = snapshots.filter { logged.contains($0.id) && $0.isUnmarked && $0.changesRows }
            .max { $0.sequence < $1.sequence }

        var isLost = false
        if let newest, newest.sequence > ancestors.last?.sequence ?? 0 {
            isLost = !ancestors.contains { $0.id == newest.id }
        }
        return (isLost, ancestors.filter { !$0.isUnmarked })
    }
}

extension JSONTree {
    /// Whether it looks like a snapshot of 0.3.0. pyiceberg numbers its manifest lists from 0, and
    /// Java always counts the changed partitions.
    fileprivate var isUnmarked: Bool {
        self["manifest-list"]?.text?.contains("/snap-\(id ?? 0)-1-") == true
            && self["summary"]?["changed-partition-count"] == nil
    }
}
