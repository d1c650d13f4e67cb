internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams

/// The milestones of a lane's sources: where they start, and whether all lanes have loaded the
/// tables. Both are stored, so each applies once in a job's life.
final class SourceProgress {
    private let scope: LaneScope
    private let control: ControlRecords
    /// The milestones that are reached, by name, with the lanes that reached them.
    private var reached: [String: Set<Int64>] = [:]
    private var unstored: [(name: String, lane: Int64)] = []

    init(_ scope: LaneScope, _ control: ControlRecords) {
        (self.scope, self.control) = (scope, control)
    }

    private static func started(_ topic: String) -> String { "/start/\(topic)" }
    private static func loaded(_ topic: String) -> String { "/table/\(topic)" }

    /// Applies a stored milestone, or one that another lane has announced.
    /// - Returns: whether the key is a milestone's.
    @discardableResult
    func note(_ key: LaneKey, isStored: Bool) -> Bool {
        guard key.name.hasPrefix(Self.started("")) || key.name.hasPrefix(Self.loaded("")) else {
            return false
        }
        let isNew = reached[key.name, default: []].insert(key.slice).inserted
        if isNew, !isStored { unstored.append((key.name, key.slice)) }
        return true
    }

    /// Where to start a partition that has no position.
    func start(of partition: NamedPartition) -> StartPosition {
        switch scope.plan.startingPoints[partition.topic]?.kind {
        case _ where reached[Self.started(partition.topic)] != nil, nil, .earliest: .earliest
        case .latest: .latest
        case .time(let time): .time(time)
        case .offsets(let offsets):
            offsets[Int(partition.index)].map { .offset(Offset($0)) } ?? .earliest
        }
    }

    /// The table topics that some lane has not loaded yet.
    var loadingTables: [String] {
        let lanes = (scope.otherLanes + [scope.lane]).map { Int64($0) }
        return scope.plan.tableTopics.filter { topic in
            reached[Self.loaded(topic)]?.isSuperset(of: lanes) != true
        }.sorted()
    }

    /// The table topics that this lane has loaded without having announced it.
    func newlyLoaded(caughtUp: Set<NamedPartition>) -> [String] {
        scope.plan.tableTopics.filter { topic in
            reached[Self.loaded(topic)]?.contains(Int64(scope.lane)) != true
                && scope.partitions.allSatisfy { $0.topic != topic || caughtUp.contains($0) }
        }.sorted()
    }

    /// Stores and announces the milestones that this batch reaches. Call it after all elements of
    /// the batch were sent.
    func flush(positions: [NamedPartition: Position], caughtUp: Set<NamedPartition>) {
        for topic in newlyLoaded(caughtUp: caughtUp) {
            let key = LaneKey(kind: .time, name: Self.loaded(topic), slice: Int64(scope.lane))
            note(key, isStored: false)
            control.announce(key.name, slice: key.slice, number: 1)
        }
        for topic in scope.plan.startingPoints.keys.sorted()
        where scope.plan.startingPoints[topic] != .earliest
            && scope.partitions.allSatisfy({ $0.topic != topic || positions[$0] != nil })
        {
            note(LaneKey(kind: .time, name: Self.started(topic), slice: 0), isStored: false)
        }
        for (name, lane) in unstored { control.store(name, slice: lane, number: 1) }
        unstored = []
    }
}
