internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreamCore
internal import QueryHost

/// Feeds the lanes and runs their rounds, until the input ends or an error or Ctrl-C stops the
/// query. A *batch* is the input between two rounds.
final class QueryLoop {
    /// The test mode `MILLRACE_SQL_REPLAY=RECORDS,COMMITS`: small transactions, and restarts.
    struct Replay {
        let records: Int
        let commits: Int

        static func fromEnvironment() throws(HostError) -> Replay? {
            guard let text = environmentVariable("MILLRACE_SQL_REPLAY") else { return nil }
            let numbers = text.split(separator: ",").map { Int($0) ?? 0 }
            guard numbers.count == 2, numbers.allSatisfy({ $0 > 0 }) else {
                throw .usage("MILLRACE_SQL_REPLAY must be RECORDS,COMMITS, such as 20,4")
            }
            return Replay(records: numbers[0], commits: numbers[1])
        }
    }

    /// Is called between the steps, with the partitions that have not ended.
    typealias Tick = ([NamedPartition]) throws(HostError) -> Void

    /// Where partitions are not shared, a batch ends after this much input for each lane that
    /// reads, or after `interval`.
    private static let batchBytes = 4 << 20
    private static let interval = Duration.milliseconds(100)
    /// How long the pieces of a round wait for a source that should be fast.
    private static let pieceWait = Duration.seconds(2)
    /// A lane reads at most this much more to finish a Parquet row group.
    private static let rowGroupBytes = 32 << 20

    private let lanes: LocalLanes
    private let placement: LanePlacement
    private let queues: InputQueues
    private let replay: Replay?
    private let isBounded: Bool
    private let onRound: ([ProducerRecord]) throws -> Void
    private var scheduler: InputScheduler
    private var batches = 0
    private var batchStart = ContinuousClock.now
    /// In the replay mode: the Kafka batches of a fetch that were not read yet.
    private var unread: ArraySlice<FetchedRecords> = []

    /// - Parameter onRound: gets the records of sinks and the dead letters of each round.
    init(
        _ lanes: LocalLanes, _ placement: LanePlacement, partitions: [NamedPartition],
        queues: InputQueues, isBounded: Bool, replay: Replay?,
        onRound: @escaping ([ProducerRecord]) throws -> Void
    ) {
        self.placement = placement
        self.onRound = onRound
        self.lanes = lanes
        self.queues = queues
        self.isBounded = isBounded
        self.replay = replay
        scheduler = InputScheduler(partitions, queues: queues, lanes: lanes, isBounded: isBounded)
    }

    func run(tick: Tick) throws {
        try lanes.awaitPrerequisites()
        // A query that follows its input can end too, as at a LIMIT.
        var driver = lanes.driven.makeDriver(.bounded)
        var event = TriggerDriver.Event.performed
        while true {
            switch driver.step(event) {
            case .finished: return
            case .read: event = .read(hasInput: try readBatch(tick))
            case .run(let round):
                let (result, records) = try lanes.run(round)
                try onRound(records)
                try Interrupt.check()
                event = result
            case .perform:
                try lanes.endFunctionInput()
                event = .performed
            }
        }
    }

    /// - Returns: false if the input has ended.
    private func readBatch(_ tick: Tick) throws -> Bool {
        scheduler.endUnneededPartitions()
        if let replay, batches > 0, batches.isMultiple(of: replay.commits) {
            try lanes.restart()
            try lanes.awaitPrerequisites()
        }
        guard !scheduler.hasEnded || !unread.isEmpty else { return false }
        batchStart = .now
        if placement.sharesPartitions { try readPieces(tick) } else { try readPartitions(tick) }
        _ = scheduler.updateIdlePartitions()
        batches += 1
        return true
    }

    private func beginStep(_ tick: Tick) throws(HostError) {
        try tick(scheduler.openPartitions)
        try Interrupt.check()
        try queues.takeWarnings().forEach(Console.warn)
    }

    /// Gives the lanes consecutive pieces of the input. A piece does not depend on the number of
    /// lanes, because it decides how sums are rounded.
    private func readPieces(_ tick: Tick) throws {
        // A LIMIT may need little input, and an error in the rest must not stop its query.
        let wanted = placement.stopsEarly ? min(lanes.count, 1 << min(batches, 8)) : lanes.count
        let wasLoading = scheduler.isLoadingTables
        var pieces = Array(repeating: LocalLanes.Piece(), count: wanted)
        var sizes = Array(repeating: 0, count: wanted)
        var current = 0
        var deadline: ContinuousClock.Instant?
        while current < wanted, !scheduler.hasEnded, wasLoading == scheduler.isLoadingTables {
            try beginStep(tick)
            guard let (partition, item) = scheduler.next() else {
                if let deadline, deadline <= .now { break }
                queues.wait()
                continue
            }
            deadline = .now + (placement.isPaced ? .zero : Self.pieceWait)
            let lane = lanes.owners[partition] ?? current
            pieces[lane].append((partition, item))
            guard case .records(_, let extent) = item else { continue }
            sizes[lane] += extent.bytes
            let continues = placement.keepsRowGroups && extent.continuesRowGroup
            guard !continues || sizes[lane] >= Self.rowGroupBytes else { continue }
            // The first results should not wait for other small tables.
            if batches == 0, placement.stopsEarly || extent.bytes < queues.pieceBytes / 2 { break }
            guard sizes[lane] >= queues.pieceBytes else { continue }
            current = lanes.owners[partition] == nil ? current + 1 : wanted
        }
        lanes.advanceClocks()
        try lanes.read(pieces)
    }

    /// Lets each lane read its own partitions, until a round is due.
    private func readPartitions(_ tick: Tick) throws {
        let wasLoading = scheduler.isLoadingTables
        let recordsBefore = lanes.counts.records
        var hasRead = false
        var sizes = Array(repeating: 0, count: lanes.count)
        while !scheduler.hasEnded || !unread.isEmpty {
            try beginStep(tick)
            // Advancing the clocks moves their next tick into the future, so this comes first.
            let needsRound = !isBounded && !hasRead && lanes.needsRound
            if !hasRead { lanes.advanceClocks() }
            let items = replay == nil ? scheduler.nextForLanes() : nextToReplay()
            guard !items.isEmpty else {
                if !isBounded, hasRead || needsRound || lanes.needsRound { return }
                if scheduler.updateIdlePartitions() { return }
                queues.wait()
                continue
            }
            var pieces = Array(repeating: LocalLanes.Piece(), count: lanes.count)
            for (partition, item) in items {
                let lane = lanes.owners[partition] ?? 0
                pieces[lane].append((partition, item))
                if case .records(_, let extent) = item { sizes[lane] += extent.bytes }
            }
            try lanes.read(pieces)
            hasRead = true
            // Streams must find the tables' rows in the lanes that own their keys.
            if wasLoading, !scheduler.isLoadingTables { return }
            if let replay {
                if lanes.counts.records - recordsBefore >= replay.records { return }
            } else if batches == 0 || sizes.contains(where: { $0 >= Self.batchBytes })
                || lanes.isBatchFull || .now - batchStart >= Self.interval
            {
                return
            }
        }
    }

    private func nextToReplay() -> LocalLanes.Piece {
        if unread.isEmpty {
            guard let (partition, item) = scheduler.next() else { return [] }
            guard case .records(let fetched, _) = item else { return [(partition, item)] }
            unread = fetched.split()[...]
        }
        return unread.popFirst().map { [($0.partition, .records($0))] } ?? []
    }
}
