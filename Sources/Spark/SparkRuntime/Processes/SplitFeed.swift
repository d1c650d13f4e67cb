internal import MillraceStreamCore
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// The body of `.split`.
private enum SplitField: Int, ProtoField {
    case lane = 1
    /// `shared` comes with the first split that a process gets of a plan.
    case topic, shared, content
}

/// Gives the splits of one scan to the lanes of all processes.
final class SplitFeed: LaneFeed {
    private let scan: any Scan
    private let shared: [UInt8]
    private let topic: String
    /// One list for all processes, or one for each.
    private var open: [ArraySlice<ScanPlan.Split>]
    private var informed: Set<Int> = []

    /// - Parameter shares: If set, each process gets consecutive splits, in proportion to its
    ///   lanes. Otherwise each round has consecutive splits.
    init(_ scan: any Scan, _ plan: ScanPlan, topic: String, shares: LaneLayout?) {
        self.scan = scan
        self.topic = topic
        shared = plan.shared
        open = shares.map { Self.runs(of: plan, in: $0) } ?? [plan.splits[...]]
    }

    private static func runs(of plan: ScanPlan, in layout: LaneLayout)
        -> [ArraySlice<ScanPlan.Split>]
    {
        let laneBytes = plan.byteCount / layout.owners.count + 1
        var rest = plan.splits[...]
        var room = 0
        return layout.processes.indices.map { process in
            room += layout.lanes(of: process).count * laneBytes
            let own = rest.prefix { split in
                guard split.byteCount / 2 <= room else { return false }
                room -= split.byteCount
                return true
            }
            rest = rest.dropFirst(own.count)
            return own
        }
    }

    func next(for query: QueryLanes) throws -> [DrivenLanes.Input?]? {
        guard let group = query.group, !open.allSatisfy(\.isEmpty) else { return nil }

        var inputs = [DrivenLanes.Input?](repeating: nil, count: query.count)
        for list in open.indices {
            let lanes =
                open.count > 1
                ? group.layout.lanes(of: list).map { Int($0) }
                : group.shares(of: open[list].count, least: 1).map(\.lane)
            for lane in lanes {
                guard let split = open[list].popFirst() else { break }
                inputs[lane] = try assign(split, to: lane, of: query, group)
            }
        }
        return inputs
    }

    /// - Returns: the lane's input, if the driver runs it.
    private func assign(
        _ split: ScanPlan.Split, to lane: Int, of query: QueryLanes, _ group: LaneGroup
    ) throws -> DrivenLanes.Input? {
        let process = group.layout.owners[lane]
        guard process > 0 else { return query.input(try scan.reader(of: split.content), of: topic) }

        var message = MessageWriter<SplitField>()
        message.add(.lane, int: lane)
        message.add(.topic, string: topic)
        message.add(.content, bytes: split.content)
        if informed.insert(process).inserted { message.add(.shared, bytes: shared) }
        try group.rounds.channel.send(.split, bytes: message.bytes, to: process)
        return nil
    }
}

/// Lets the lanes of an executor read their own splits.
final class SplitInputs {
    private let tables: [String: ScannedTable]
    private let context: ScanContext
    /// As in `StorePushdown`.
    private let requests: [TableDefinition: StoreRequest]
    /// By virtual topic. The triggers of a stream share a scan, and so its connections.
    private var scans: [String: (shared: [UInt8], scan: any Scan)] = [:]

    init(
        of compiled: CompiledQuery, requests: [TableDefinition: StoreRequest],
        _ context: ScanContext
    ) {
        tables = compiled.tables
        self.context = context
        self.requests = requests
    }

    func input(_ message: ExchangeMessage, in query: QueryLanes) throws
        -> (lane: Int, input: DrivenLanes.Input)
    {
        let fields = try ProtoMessage<SplitField>(message.content[...])
        let topic = fields.string(.topic) ?? ""
        if let shared = fields.bytes(.shared).map(Array.init), shared != scans[topic]?.shared,
            let table = tables[topic]
        {
            scans[topic] = (shared, try open(table, shared: shared))
        }
        guard let scan = scans[topic]?.scan else { throw AttemptLost("a split lacks its scan") }

        let reader = try scan.reader(of: Array(fields.bytes(.content) ?? []))
        return (Int(fields.int(.lane) ?? 0), query.input(reader, of: topic))
    }

    private func open(_ table: ScannedTable, shared: [UInt8]) throws -> any Scan {
        guard SparkConnector(table.definition) != .range else {
            return NumberReader(from: 0, to: 0, step: 1)
        }
        return try context.environment.sources.scan(
            of: table, shared: shared, request: requests[table.definition], context)
    }
}
