internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// The driver's view of the lanes that executors run in one attempt.
final class LaneGroup {
    let rounds: SharedRounds
    /// The latest report of each executor.
    private(set) var reports: [ExecutorReport]
    let inputs = RangeInputs()
    /// Whether a row costs so much that even a few are worth dividing.
    let callsPython: Bool
    /// The rows that the executors have of each static side.
    private var sentSides: [Int: StoredRows] = [:]
    /// Makes the lanes take turns at small inputs.
    private var turn = 0

    init(_ rounds: SharedRounds, reports: [ExecutorReport], callsPython: Bool) {
        self.rounds = rounds
        self.reports = reports
        self.callsPython = callsPython
    }

    var layout: LaneLayout { rounds.lanes.layout }
    private var channel: AttemptChannel { rounds.channel }
    private var executors: [Int] { rounds.lanes.peers }

    /// Merges the loads of all lanes.
    func loads(with own: [LaneLoad]) -> [LaneLoad] {
        var remaining = ([own] + reports.map(\.loads)).map { $0[...] }
        return layout.owners.compactMap { owner in
            var load = remaining[owner].popFirst()
            if owner > 0 {
                let process = layout.processes[owner]
                load?.worker = process.worker
                load?.process = process.name
            }
            return load
        }
    }

    // MARK: Input

    /// Sends the static sides that have changed, and the times.
    func begin(_ command: BeginCommand, sides: [StaticInput]) throws {
        for (index, side) in sides.enumerated() {
            guard let rows = side.rows as? StoredRows, rows !== sentSides[index] else { continue }
            for executor in executors {
                try channel.send(.staticRows, rows, labels: (index, 0), to: executor)
            }
            sentSides[index] = rows
        }
        try channel.send(.begin, value: command, to: executors)
    }

    /// Divides some input among consecutive lanes.
    /// - Parameter least: The number of rows that is worth a lane without Python functions.
    /// - Returns: how many rows each lane gets, in ascending order of the lanes.
    func shares(of total: Int, least: Int) -> [(lane: Int, count: Int)] {
        let lanes = layout.owners.count
        let count = min(max(total / max(callsPython ? min(least, 8) : least, 1), 1), lanes)
        turn += 1
        // The lanes wrap around, so that each gets the same share of small inputs.
        let chosen = (0..<count).map { ($0 + turn * count) % lanes }.sorted()
        let (share, larger) = total.quotientAndRemainder(dividingBy: count)
        return chosen.enumerated().map { ($1, share + ($0 < larger ? 1 : 0)) }
    }

    /// Gives a lane offsets to read in the next round.
    /// - Returns: its input, if the driver runs it.
    func assign(_ ranges: OffsetRanges, ofSource index: Int, in query: QueryLanes, to lane: Int)
        throws -> DrivenLanes.Input?
    {
        guard layout.owners[lane] > 0 else {
            return try inputs.input(ranges, of: query.compiled.sources[index], lane: lane)
        }
        let listed = ranges.map {
            RangesCommand.Range(
                topic: $0.topic, partition: $0.index, start: $1.lowerBound, end: $1.upperBound)
        }
        let command = RangesCommand(lane: lane, source: index, ranges: listed)
        try channel.send(.ranges, value: command, to: [layout.owners[lane]])
        return nil
    }

    /// Divides rows that the driver has read among the lanes, for the next round.
    /// - Returns: the inputs of the driver's lanes.
    func assign(_ pieces: [StoredRows], of topic: String, in query: QueryLanes) throws
        -> [DrivenLanes.Input?]
    {
        var inputs = [DrivenLanes.Input?](repeating: nil, count: layout.owners.count)
        let number = query.compiled.plan.inputTopics.firstIndex(of: topic) ?? 0
        for (lane, rows) in try divide(pieces, query.compiled.query.settings.resources) {
            guard layout.owners[lane] > 0 else {
                inputs[lane] = query.input(rows, of: topic)
                continue
            }
            try send(rows, ofScan: number, to: lane)
        }
        return inputs
    }

    /// Gives an executor's lane its input for the next round.
    func send(_ rows: StoredRows, ofScan number: Int, to lane: Int) throws {
        try channel.send(.rows, rows, labels: (lane, number), to: layout.owners[lane])
    }

    private func divide(_ pieces: [StoredRows], _ resources: ResourceSettings) throws
        -> [(lane: Int, rows: StoredRows)]
    {
        guard pieces.count < layout.owners.count else { return Array(zip(0..., pieces)) }
        let all = StoredRows.Builder(types: pieces.first?.types ?? [])
        for piece in pieces { all.append(contentsOf: piece) }
        let whole = try all.take()
        guard whole.count > 0 else { return [] }
        let rowBytes = max(whole.byteCount / whole.count, 8)
        let row = StoredRows.Cursor(whole)
        return try shares(of: whole.count, least: resources.splitBytes / 16 / rowBytes).map {
            for _ in 0..<$0.count where row.advance() { all.appendRow { $0.append(raw: row.row) } }
            return ($0.lane, try all.take())
        }
    }

    // MARK: The end of a trigger

    /// - Parameter meanwhile: Does the driver's own part.
    func collectReports(meanwhile: () throws -> Void) throws {
        for executor in executors { try channel.send(.report, to: executor) }
        try channel.flush()
        try meanwhile()
        reports = try channel.responses(.reported, from: executors).map { try $0.value() }
    }

    /// The executors that have records to write.
    var writers: [Int] { executors.filter { reports[$0 - 1].writtenBytes != nil } }
    var writtenBytes: Int { reports.sum { $0.writtenBytes ?? 0 } }
    var outputRows: Int { reports.sum { $0.outputRows + $0.heldRows } }

    /// Lets the `writers` write their part of the trigger.
    /// - Parameter loan: Nil without a checkpoint.
    func startWriting(under loan: TransactionLoan?) throws {
        try channel.send(.write, value: WriteCommand(loan: loan), to: writers)
        try channel.flush()
    }

    func awaitWrites(of writers: [Int]) throws {
        _ = try channel.responses(.written, from: writers)
    }

    /// The commit stands even if the attempt has ended; the next trigger then finds that out.
    func didCommit() {
        guard !writers.isEmpty else { return }
        channel.sendLast(.committed, text: "", to: writers)
    }
}
