internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// Ends the rounds of one process of a query, and moves the results to the process that writes
/// them: the driver, the executor that has computed them, or the only writer of each row's key or
/// partition.
final class SharedRounds {
    /// What the rows of a `.results` message are.
    private enum Content: Int { case added, retracted, panel }

    let lanes: SpreadLanes
    let channel: AttemptChannel
    /// Set in an executor that may write its own results.
    var held: HeldRows?
    private let results: [(lane: Int, rows: ResultRows)]
    let route: WriteRoute?
    private let sink: KafkaSink?
    /// The results of the current round that stay in this process.
    private var kept: [(lane: Int, content: Content, rows: StoredRows)] = []

    /// - Parameter sink: Set if every process writes to it.
    init(
        _ query: QueryLanes, layout: LaneLayout, own: Int, channel: AttemptChannel,
        sink: KafkaSink?, route: WriteRoute?
    ) {
        lanes = SpreadLanes(
            query.driven, layout: layout, own: own, link: channel,
            sharesResults: sink != nil || route != nil)
        self.route = route
        self.channel = channel
        self.sink = sink
        results = zip(query.driven.all, query.operators).compactMap { lane, operators in
            (operators.attachments[ResultRows.attachmentName] as? ResultRows).map {
                (lane.number, $0)
            }
        }
        lanes.sendResults = { [unowned self] in try sendResults() }
    }

    var resultTypes: [SQLType] { results.first?.rows.types ?? [] }

    /// - Returns: the processes that get some.
    private func sendResults() throws -> Set<Int> {
        var receivers: Set<Int> = []
        func pass(_ rows: StoredRows, _ content: Content, of lane: Int, to process: Int) throws {
            guard rows.count > 0 else { return }
            guard process != lanes.own else { return kept.append((lane, content, rows)) }
            try channel.send(.results, rows, labels: (lane, content.rawValue), to: process)
            receivers.insert(process)
        }
        for (lane, rows) in results where rows.added.count > 0 || rows.retracted.count > 0 {
            let added = try rows.added.take()
            let retracted = try rows.retracted.take()
            if route == nil, try held?.keep(added, retracting: retracted) == true { continue }
            let count = lanes.layout.processes.count
            let parts =
                try route?.divide(added, among: count) ?? sink?.route(added, among: lanes) ?? [
                    added
                ]
            for (process, part) in parts.enumerated() {
                try pass(part, .added, of: lane, to: process)
            }
            let removed = try route?.divide(retracted, among: count) ?? [retracted]
            for (process, part) in removed.enumerated() {
                try pass(part, .retracted, of: lane, to: process)
            }
        }
        guard lanes.own != 0, !lanes.driven.records.isEmpty else { return receivers }
        let records = lanes.driven.records.map { record in
            [record.key, record.value].map { $0.map(SQLValue.bytes) ?? .null }
        }
        lanes.driven.records = []
        let lane = lanes.driven.all.first?.number ?? 0
        try pass(try StoredRows(types: [.bytes, .bytes], rows: records), .panel, of: lane, to: 0)
        return receivers
    }

    /// Waits for the end of the round that has begun.
    /// - Parameter receive: Gets this process's part of the results, in the order of the lanes.
    func finish(receive: (_ added: StoredRows, _ retracted: StoredRows) throws -> Void) throws
        -> TriggerDriver.Event
    {
        defer { kept = [] }
        let event = try channel.wait(lanes.advance)
        guard !kept.isEmpty || !lanes.results.isEmpty else { return event }
        let none = try StoredRows(types: resultTypes, rows: [])
        func deliver(_ rows: StoredRows, as content: Content) throws {
            guard content == .panel else {
                return try content == .added ? receive(rows, none) : receive(none, rows)
            }
            let row = StoredRows.Cursor(rows)
            while row.advance() {
                let key = row.bytes(0).map { Array($0) }
                let value = row.bytes(1).map { Array($0) }
                lanes.driven.records.append(ProducerRecord(topic: "", key: key, value: value))
            }
        }
        let own = Dictionary(grouping: kept, by: \.lane)
        let remote = Dictionary(
            grouping: lanes.results.map(AttemptChannel.Rows.init), by: \.labels.0)
        for lane in Set(own.keys).union(remote.keys).sorted() {
            for part in own[lane] ?? [] { try deliver(part.rows, as: part.content) }
            for part in remote[lane] ?? [] {
                let content = Content(rawValue: part.labels.1) ?? .added
                let routed = content == .added ? sink?.routedTypes : nil
                let rows = StoredRows.Builder(
                    types: content == .panel ? [.bytes, .bytes] : routed ?? none.types)
                part.add(to: rows)
                try deliver(try rows.take(), as: content)
            }
        }
        return event
    }
}
