internal import Glibc
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceRuntime
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLRuntime
internal import SQLValues
internal import SparkWire

// Restoring a query's lanes, and the local copies of the state that does not fit in memory.
extension Checkpoint {
    /// Damage is found only where a copy is read, so each attempt can find more. This one rebuilds
    /// all copies.
    static let lastAttempt = 3

    /// Creates lanes with the committed state. Each continues from its local copy if it has one.
    /// - Parameter attempt: Counts from 1. The earlier ones have found damaged copies.
    func loadLanes(
        of compiled: CompiledQuery, resources: LaneResources, attempt: Int
    ) throws -> QueryLanes {
        let settings = compiled.query.settings.resources
        changes = StateChanges(
            lanes: Int(lanes), memoryBytes: min(settings.memoryBytes / 8, 32 << 20))
        let ends = try stateEnds()
        var attempt = attempt
        while true {
            let isLast = attempt == Self.lastAttempt
            let copies =
                settings.state == .memory
                ? [:]
                : try openCopies(resources.copies(for: settings), ends: ends, rebuildsAll: isLast)
            let query = QueryLanes(
                compiled, lanes: Int(lanes), resources: resources, isCancelled: client.isCancelled,
                changes: changes, copies: copies)
            do {
                try query.describingFailures { try restore(query, from: copies, to: ends) }
                try storeCopies(of: query, offsets: ends, resources: resources)
                return query
            } catch {
                guard query.driven.hasDamagedCopy, !isLast else { throw error }
                query.driven.close()
                attempt += 1
            }
        }
    }

    private func restore(
        _ query: QueryLanes, from copies: [Int32: any StateCopy], to ends: [Int32: Int64]
    ) throws {
        let ranges = ends.map { (NamedPartition(stateTopic, $0), (copies[$0]?.offset ?? 0)..<$1) }
        var reader = reader(of: Dictionary(uniqueKeysWithValues: ranges))
        while let parts = try reader.next() { try query.driven.restore(parts.map(\.fetched)) }
        try query.driven.settle()
    }

    /// Gives the local copies the committed changes.
    /// - Parameter offsets: Where those end in the changelog, by lane.
    func storeCopies(of query: QueryLanes, offsets: [Int32: Int64], resources: LaneResources) throws
    {
        guard !query.driven.lanesWithCopies.isEmpty else { return }
        let provider = resources.copies(for: query.compiled.query.settings.resources)
        let location = try copyLocation()
        try query.describingFailures {
            try query.driven.storeCopies(offsets: offsets) { lane in
                var own = location
                own.lane = lane
                return try provider.open(own)
            }
        }
    }

    private func openCopies(
        _ provider: any StateCopyProvider, ends: [Int32: Int64], rebuildsAll: Bool
    ) throws -> [Int32: any StateCopy] {
        guard claim.hasState, isDirectory(copyDirectory) else { return [:] }
        var (location, copies) = (try copyLocation(), [Int32: any StateCopy]())
        for (lane, offset) in provider.offsets(in: location) where offset > 0 {
            guard let end = ends[lane] else { continue }
            location.lane = lane
            let copy = try provider.open(location)
            // A copy beyond the end has records that the changelog has lost.
            if copy.offset > end || rebuildsAll { try copy.clear() }
            if copy.offset > 0 { copies[lane] = copy }
        }
        provider.removeObsoleteCopies(in: location)
        return copies
    }

    private var copyDirectory: String {
        "\(StateCopyLocation.defaultRoot)/\(location.topics.job).state"
    }

    private func copyLocation() throws -> StateCopyLocation {
        if let knownCopyLocation { return knownCopyLocation }
        var found = StateCopyLocation(
            directory: copyDirectory, lane: 0, lanes: lanes, topicID: claim.stateTopicID)
        found.maxAge =
            try client.call { [stateTopic] in await $0.tombstoneRetention(of: stateTopic) } / 2
        found.onRebuild = { [cluster = client.cluster, name = location.name] in
            cluster.warn("rebuilding local state from the checkpoint \(name): \($0)")
        }
        knownCopyLocation = found
        return found
    }
}

private func isDirectory(_ path: String) -> Bool { access(path + "/.", F_OK) == 0 }
