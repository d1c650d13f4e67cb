internal import LaneHost
internal import MillraceStreamCore
internal import QueryHost
internal import SQLEngine
package import SQLValues

/// Takes the rows of one scan that does not read Kafka, in one lane.
final class ScanOutput: CountedScan {
    private(set) var rowCount = 0
    let types: [SQLType]
    private let context: OperatorContext
    private lazy var builder = BatchBuilder(types) { [unowned self] in
        rowCount += $0.rows.count
        context.emit($0)
    }

    init(_ context: OperatorContext, types: [SQLType]) {
        self.context = context
        self.types = types
    }

    /// Runs the rows of up to `count` reads through the operators.
    /// - Returns: whether the reader has more.
    func read(
        _ reader: any RowReader, count: Int, in lane: DrivenLane, isCancelled: () -> Bool
    ) throws -> Bool {
        defer { builder.removeAll() }
        for _ in 0..<count {
            guard !isCancelled() else { throw HostError.interrupted }
            let continues = try reader.read(into: builder)
            // The rows can point into the reader's memory.
            withExtendedLifetime(reader, builder.flush)
            try lane.pause()
            guard continues else { return false }
        }
        return true
    }
}

/// Stores the rows of one reader, in portions.
package struct RowCollector {
    private let rows: StoredRows.Builder
    private let output: BatchBuilder

    package init(types: [SQLType], memoryBytes: Int = StoredRows.Builder.usualMemoryBytes) {
        let rows = StoredRows.Builder(types: types, memoryBytes: memoryBytes)
        self.rows = rows
        output = BatchBuilder(types) { rows.append($0) }
    }

    package func read(_ reader: any RowReader, bytesMax: Int, isCancelled: () -> Bool) throws
        -> (rows: StoredRows, hasMore: Bool)
    {
        var hasMore = true
        while hasMore, rows.byteCount < bytesMax {
            guard !isCancelled() else { throw HostError.interrupted }
            hasMore = try reader.read(into: output)
            withExtendedLifetime(reader, output.flush)
        }
        return (try rows.take(), hasMore)
    }
}

/// Feeds the scans that do not read Kafka, one after the other. The lanes read consecutive pieces
/// of a scan; lane 0 reads what cannot be split. The lanes of executors get the splits of a `Scan`,
/// and other rows only for Python functions.
final class RowFeed: LaneFeed {
    /// The rows of one scan.
    struct Source {
        /// The virtual topic.
        let topic: String
        /// Whether lane 0 must get all rows.
        var isSerial = false
        /// As in `BatchSource`, until `divide` has decided it.
        var isShared = false
        /// An estimate of the size; nil if it is unknown.
        var byteCount: () throws -> Int? = { nil }
        /// Is called when the scan's turn comes.
        var makeReader: () throws -> any RowReader
        /// Nil unless the table takes the keys of a join.
        var makeKeyedReader: ((JoinKeys?) throws -> any RowReader)?
        /// Set if all processes read the rows.
        var division: (scan: any Scan, plan: ScanPlan)?

        mutating func divide(_ sizes: SplitSizes) throws {
            guard isShared, !isSerial else { return }
            isShared = false

            let reader = try makeReader()
            makeReader = { reader }
            guard let scan = reader as? any Scan, let plan = try scan.plan(sizes) else { return }
            if sizes.accepts(plan) { division = (scan, plan) }
        }
    }

    /// The pieces of one round, and the result of the last `split`.
    private typealias Cut = (pieces: [any RowReader], last: RowSplit)

    private static let readsPerRoundMax = 64

    /// The scans that have rows left, in order.
    private var open: ArraySlice<Source>
    private var reader: (any RowReader)?
    private var splits: SplitFeed?
    /// As in `BatchSpread`.
    private let readsInRuns: Bool
    /// Takes what `reader` cannot split, if the query has several processes.
    private var collector: RowCollector?
    /// Cuts the next round while the lanes read the current one.
    private var ahead: LaneThreads.Ahead<Cut>?
    private var hasEnded = false
    private let stopsEarly: Bool
    /// Starts low if a LIMIT may need only the first rows.
    private var readsPerRound: Int

    init(_ scans: [Source], stopsEarly: Bool, readsInRuns: Bool = false) {
        self.readsInRuns = readsInRuns
        self.stopsEarly = stopsEarly
        open = scans[...]
        readsPerRound = stopsEarly ? 1 : Self.readsPerRoundMax
    }

    func next(for query: QueryLanes) throws -> [DrivenLanes.Input?]? {
        while var scan = open.first {
            if scan.isShared, let group = query.group {
                let resources = query.compiled.query.settings.resources
                try scan.divide(
                    SplitSizes(resources, lanes: query.count, callsPython: group.callsPython))
                open[open.startIndex] = scan
            }
            let isNeeded = !hasEnded && !(stopsEarly && query.unneededTopics.contains(scan.topic))
            if isNeeded, let inputs = try next(of: scan, for: query) { return inputs }
            open = open.dropFirst()
            reader = nil
            splits = nil
            hasEnded = false
            collector = nil
        }
        return nil
    }

    private func next(of scan: Source, for query: QueryLanes) throws -> [DrivenLanes.Input?]? {
        if let (divided, plan) = scan.division, let group = query.group {
            let shares = readsInRuns ? group.layout : nil
            splits = splits ?? SplitFeed(divided, plan, topic: scan.topic, shares: shares)
            return try splits?.next(for: query)
        }

        let reader = try reader ?? scan.makeReader()
        self.reader = reader
        let topic = scan.topic
        let isCancelled = query.isCancelled
        if let group = query.group, group.callsPython, !scan.isSerial {
            return try storedPieces(of: reader, topic: topic, for: query).map {
                try group.assign($0, of: topic, in: query)
            }
        }
        if readsPerRound == Self.readsPerRoundMax {
            let own = query.driven.all.prefix(scan.isSerial ? 1 : .max)
            let pieces = try nextPieces(of: reader, lanes: own.count, for: query)
            guard pieces.isEmpty else {
                var inputs = [DrivenLanes.Input?](repeating: nil, count: query.count)
                for (lane, piece) in zip(own, pieces) {
                    inputs[lane.number] = query.input(piece, of: topic)
                }
                return inputs
            }
            if hasEnded { return nil }
        }
        let count = readsPerRound
        readsPerRound = min(2 * count, Self.readsPerRoundMax)
        let read: DrivenLanes.Input = { [self] lane in
            let hasMore = try lane.scan(of: topic, as: ScanOutput.self)?
                .read(reader, count: count, in: lane, isCancelled: isCancelled)
            hasEnded = hasMore != true
        }
        return [read]
    }

    /// Reads the rows of one round on the driver's threads, for the lanes of all processes.
    private func storedPieces(of reader: any RowReader, topic: String, for query: QueryLanes) throws
        -> [StoredRows]?
    {
        let types = query.types(of: topic)
        let resources = query.compiled.query.settings.resources
        let isCancelled = query.isCancelled
        let pieces = try nextPieces(of: reader, lanes: query.count, for: query)
        guard pieces.isEmpty else {
            var results = [Result<StoredRows, any Error>?](repeating: nil, count: pieces.count)
            results.withUnsafeMutableBufferPointer { [pieces] buffer in
                let slots = buffer
                LaneThreads(threads: resources.threadCount).run(pieces.count, isLarge: true) {
                    index in
                    slots[index] = Result {
                        try RowCollector(types: types)
                            .read(pieces[index], bytesMax: .max, isCancelled: isCancelled).rows
                    }
                }
            }
            return try results.compactMap { try $0?.get() }
        }
        guard !hasEnded else { return nil }

        let collector = collector ?? RowCollector(types: types)
        self.collector = collector
        let (rows, hasMore) = try collector.read(
            reader, bytesMax: query.count * resources.splitBytes, isCancelled: isCancelled)
        hasEnded = !hasMore
        return [rows]
    }

    private func nextPieces(
        of reader: any RowReader, lanes: Int, for query: QueryLanes
    ) throws -> [any RowReader] {
        let resources = query.compiled.query.settings.resources
        let bytes = resources.splitBytes
        let width = min(lanes, max(query.memoryBytes / (8 * bytes), 2))
        func cut() throws -> Cut {
            var pieces: [any RowReader] = []
            while true {
                let next = try reader.split(bytes: bytes)
                guard case .piece(let piece) = next else { return (pieces, next) }
                pieces.append(piece)
                if pieces.count == width { return (pieces, next) }
            }
        }
        let (pieces, last) = try ahead.take()?.result() ?? cut()
        if case .end = last { hasEnded = true }
        if case .piece = last, !stopsEarly {
            ahead = LaneThreads.Ahead(threads: resources.threadCount, cut)
        }
        return pieces
    }
}
