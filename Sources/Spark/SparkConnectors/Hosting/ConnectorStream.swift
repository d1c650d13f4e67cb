internal import MillraceStreams
internal import QueryHost
internal import SQLEngine
internal import SQLValues
internal import SparkRuntime
internal import SparkWire

/// Lets a streaming query read any `SourceConnector`. A position counts rows.
///
/// A `ConnectorFeed` reads ahead. A trigger takes whole batches from it, and stores their
/// checkpoint changes together with their rows, so a restart repeats the trigger from those rows.
final class ConnectorStream: StreamSource {
    /// The rows of a planned trigger.
    private struct Trigger {
        let rows: StoredRows
        /// Empty if an earlier run has planned the trigger.
        var batches: [ConnectorFeed.Batch] = []
    }

    /// Leaves the feed room to read during a trigger.
    private static let triggerBytesMax = ConnectorFeed.bufferedBytesMax / 2
    /// A crash loses the rows of a socket that no trigger has stored.
    private static let unreplayableWaitMax = Duration.seconds(5)
    private static let readerPrefix = "reader/"
    private static let notesKey = "notes"

    let name: String
    private let fields: [SQLField]
    private let scan: ScanContext
    private let makeInput: (_ owner: String?) throws -> ConnectorInput
    private var feed: ConnectorFeed?
    private var store: SourceStore?
    private var stopsAtEnd = false
    private var planned: Trigger?
    /// The latest `processAllAvailable`, and when the source has learned of it.
    private var drain = (request: 0, time: ContinuousClock.now)

    /// - Parameter makeInput: Gets the `SourceStore.owner`; nil without a checkpoint.
    init(
        name: String, fields: [SQLField], _ scan: ScanContext,
        makeInput: @escaping (_ owner: String?) throws -> ConnectorInput
    ) {
        self.name = name
        self.fields = fields
        self.scan = scan
        self.makeInput = makeInput
    }

    func open(at position: String?, _ context: SourceContext) throws -> String {
        store = context.store
        stopsAtEnd = context.stopsAtEnd
        var input = try makeInput(store?.owner)
        if store == nil, let retaining = input.connector as? any RetainingSource {
            input.connector = retaining.temporary
        }
        let stored = store.map { $0.journal.takeStored(of: $0.id) }
        var start = position.flatMap { Int($0) } ?? 0
        let end = context.plannedEnd.flatMap { Int($0) } ?? start
        if end > start, stored?.planned.isEmpty != false, !input.connector.isReplayable {
            // Release 0.3.0 did not store the lines of a socket's trigger.
            start = end
        } else if end > start {
            let rows = try JournaledRows.decode(
                stored?.planned ?? [:], count: end - start, as: fields, of: name)
            planned = Trigger(rows: rows)
        }
        var progress = ConnectorFeed.Progress(
            rowCount: end, notes: stored?.lasting[Self.notesKey] ?? [])
        for (key, value) in stored?.lasting ?? [:]
        where key.utf8.starts(with: Self.readerPrefix.utf8) {
            let own = key.utf8.dropFirst(Self.readerPrefix.utf8.count)
            progress.checkpoint[String(decoding: own, as: UTF8.self)] = value
        }
        let feed = ConnectorFeed(
            input, types: fields.map(\.type), stopsAtEnd: stopsAtEnd,
            warn: scan.environment.cluster.warn, wake: context.wake)
        self.feed = feed
        try scan.environment.cluster.waiting(for: "a response from \(input.connector.summary)") {
            try feed.start(from: progress)
        }
        return "\(start)"
    }

    func refresh() {}

    func isDue(after waited: Duration) -> Bool {
        guard let feed else { return false }
        return feed.byteCount >= Self.triggerBytesMax
            || !feed.isReplayable && waited >= Self.unreplayableWaitMax
    }

    func end(after start: String, isLimited: Bool) throws -> String {
        guard let feed else { return start }
        let limit = isLimited ? Self.triggerBytesMax : ConnectorFeed.bufferedBytesMax
        while true {
            // A trigger that has no successor waits longer for a source that has stalled.
            while stopsAtEnd, !feed.gather(bytes: limit, timeout: .seconds(isLimited ? 1 : 30)) {
                if scan.isCancelled() { throw HostError.interrupted }
            }
            let batches = try feed.take(bytes: limit)
            if batches.contains(where: { $0.rows.count > 0 }) {
                if !isLimited, !feed.isExhausted {
                    scan.environment.cluster.warn(
                        "\(name) has more rows than trigger(once=True) has read; use "
                            + "trigger(availableNow=True) to read all")
                }
                return "\((Int(start) ?? 0) + (try plan(batches)))"
            }
            guard !batches.isEmpty else { return start }
            // A reader can wait for this commit, and the program should see no empty batch.
            if let store { try store.commit(store.journal.records(entries(batches), of: store.id)) }
            feed.didCommit(batches)
            guard stopsAtEnd else { return start }
        }
    }

    /// - Returns: the number of rows.
    private func plan(_ batches: [ConnectorFeed.Batch]) throws -> Int {
        // The lanes get the rows by block, so a repeated trigger must have the same blocks.
        let builder = StoredRows.Builder(types: fields.map(\.type), memoryBytes: .max)
        for batch in batches {
            let cursor = StoredRows.Cursor(batch.rows)
            while cursor.advance() { builder.appendRow { $0.append(raw: cursor.row) } }
        }
        let rows = try builder.finish()
        planned = Trigger(rows: rows, batches: batches)
        if let store {
            store.journal.add(
                lasting: entries(batches), planned: JournaledRows.encode(rows, fields: fields),
                of: store.id)
        }
        return rows.count
    }

    private func entries(_ batches: [ConnectorFeed.Batch]) -> [String: [UInt8]?] {
        var entries: [String: [UInt8]?] = [:]
        for batch in batches {
            for (key, value) in batch.checkpoint { entries[Self.readerPrefix + key] = .some(value) }
            if let notes = batch.notes { entries[Self.notesKey] = notes }
        }
        return entries
    }

    func reader(from start: String, to end: String, columns: [[Int]]) throws -> any SparkRuntime
        .RowReader
    {
        guard let planned else { throw SparkError(.runtime, "\(name) has no planned trigger") }
        return StoredRowReader(planned.rows, paths: columns)
    }

    func commit(_ position: String) {
        if let batches = planned.take()?.batches { feed?.didCommit(batches) }
    }

    func isDrained(request: Int) -> Bool {
        if request != drain.request { drain = (request, .now) }
        return feed?.isDrained(since: drain.time) ?? true
    }

    func close() { feed.take()?.close() }
}
