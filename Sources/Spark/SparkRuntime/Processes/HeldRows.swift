internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// The results that an executor keeps during one trigger or batch query, to write them itself.
final class HeldRows {
    private let collected: FinalRows
    /// This much still goes to the driver, so that a small result needs only one file.
    private var passedBytesMax: Int
    private var finished: StoredRows?

    init(types: [SQLType], after bytes: Int, pool: MemoryPool) {
        collected = FinalRows(types: types, pool: pool)
        passedBytesMax = bytes
    }

    /// - Returns: false if the driver must get the rows.
    func keep(_ rows: StoredRows, retracting others: StoredRows) throws -> Bool {
        passedBytesMax -= rows.byteCount
        guard passedBytesMax <= 0 else { return false }
        try collected.append(rows, retracting: others)
        return true
    }

    /// Is called after the last round.
    func rows() throws -> StoredRows {
        let rows = try finished ?? collected.finish()
        finished = rows
        return rows
    }
}

// What the driver does with those rows, after the executors have reported them.
extension LaneGroup {
    private var holders: [Int] { rounds.lanes.peers.filter { reports[$0 - 1].heldRows > 0 } }

    /// Lets every process store its own rows.
    /// - Returns: their results; nil if the rows are few, or if there is no plan.
    func store(
        _ own: StoredRows, in query: QueryLanes, plan: ([Int]) throws -> (any Write)?
    ) throws -> [[UInt8]]? {
        guard reports.sum(of: \.heldBytes) > query.compiled.smallBytes,
            let write = try plan([own.count] + reports.map(\.heldRows))
        else { return nil }

        let description = try write.description()
        for holder in holders { try rounds.channel.send(.store, bytes: description, to: holder) }
        try rounds.channel.flush()
        let results =
            own.count > 0 ? [try write.store(own, process: 0, isCancelled: query.isCancelled)] : []
        return results + (try rounds.channel.responses(.stored, from: holders).map(\.content))
    }

    /// The rows of all processes, in the order of the processes.
    func gathered(after own: StoredRows) throws -> StoredRows {
        guard !holders.isEmpty else { return own }

        let channel = rounds.channel
        let all = StoredRows.Builder(types: own.types)
        try all.adopt(own)
        for holder in holders { try channel.send(.gather, to: holder) }
        for holder in holders { try channel.receiveRows(.results, from: holder, into: all) }
        return try all.take()
    }
}
