internal import MillraceClientCore
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLPython
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// Performs the effects of an `ExecutorMachine` in one attempt, on the thread that calls `run`.
final class QueryExecutor {
    private let channel: AttemptChannel
    private let environment: QueryEnvironment
    private let isCancelled: @Sendable () -> Bool
    private let task: QueryTask
    private let compiled: CompiledQuery
    private let states: LaneStates?
    private let writer: ExecutorWriter
    private let ranges = RangeInputs()
    private let splits: SplitInputs
    private let context: ScanContext
    /// Set for a stage of an RDD.
    private let stage: StageTasks?
    private var loaded: (query: QueryLanes, rounds: SharedRounds)?
    private var inputs: [DrivenLanes.Input?] = []
    /// The rows that have arrived of a static side, or of a lane's input.
    private var arriving: StoredRows.Builder?

    /// Compiles the query as the driver has.
    init(
        _ definition: ProtoMessage<DefinitionField>, _ replay: PlanReplay, channel: AttemptChannel,
        python: PythonPool, in environment: QueryEnvironment,
        isCancelled: @escaping @Sendable () -> Bool
    ) throws {
        self.channel = channel
        self.environment = environment
        self.isCancelled = isCancelled
        let task = try QueryTask.read(Array(definition.bytes(.task) ?? []))
        var settings = replay.settings
        settings.outputMode = task.outputMode.flatMap(OutputMode.init)
        settings.isBounded = settings.outputMode == nil
        settings.streamPlanning = task.planning ?? StreamPlanning()
        var context = ScanContext(
            settings: settings, environment: environment, isCancelled: isCancelled)
        context.opensTables = false
        var relation = try RelationSketch(over: replay.roots).decode(
            definition.bytes(.relation) ?? [])
        let pushdown = task.pushdown.map(StorePushdown.init(repeating:))
        if let part = definition.bytes(.part), let pushdown {
            let root = try BatchQuery.plan(relation, settings, pushdown)
            relation = try RelationSketch(over: [root]).decode(part)
            try pushdown.offerToFiles(of: relation, settings: settings)
        }
        var panel: TriggerPanel?
        if case .dashboard(let name, let options) = task.sink {
            panel = try DashboardSink.panel(
                name: name, options: options, of: relation, mode: settings.outputMode ?? .append)
        }
        let compiled = try CompiledQuery(
            panel?.relation ?? relation, context, panel: panel, isPlanned: settings.isBounded,
            order: task.order.map { QueryTask.orders[$0] }, columns: task.columns)
        guard compiled.fingerprint == task.fingerprint else {
            throw SparkError(.runtime, "it has arrived at other operators")
        }
        let client = try TopicClient(
            for: [:], settings: settings, in: environment, isCancelled: isCancelled)
        states = task.state.map { LaneStates($0, of: compiled, client: client, in: environment) }
        writer = try ExecutorWriter(task, fields: relation.fields, states: states, context)
        stage = task.stage.map {
            StageTasks(
                $0, of: channel.id.driver, python, resources: settings.resources,
                isAlive: channel.isAlive)
        }
        splits = SplitInputs(of: compiled, requests: pushdown?.requests ?? [:], context)
        self.context = context
        self.task = task
        self.compiled = compiled
    }

    /// The checkpoint whose local copies the attempt uses.
    var checkpoint: String? { task.state?.job }

    /// Returns only by an error, which is `AttemptLost` when the driver has ended the attempt.
    func run(in processes: JobProcesses) throws -> Never {
        defer { states?.stopFollowing() }
        defer { loaded.take()?.query.driven.close() }

        var machine = processes.endpoint.read {
            ExecutorMachine(id: $0.roster.id, worker: $0.roster.own.worker)
        }
        var event = ExecutorMachine.Event.done
        while true {
            let effect = try machine.step(event)
            do { event = try perform(effect, machine.restore, in: processes) } catch {
                event = .failed(loaded?.query.classify(error) ?? error)
            }
        }
    }

    private func perform(
        _ effect: ExecutorMachine.Effect, _ restore: LaneRestore, in processes: JobProcesses
    ) throws -> ExecutorMachine.Event {
        switch effect {
        case .offerCopies:
            let copies = try states?.copyOffsets() ?? Array(repeating: 0, count: task.lanes)
            try channel.send(.prepared, value: PreparedResponse(copies: copies), to: [0])
        case .receive: return .received(try channel.wait { try channel.take(from: 0) })
        case .loadLanes(let layout, let own):
            channel.members = layout.processes
            let members = layout.processes.map(\.id)
            processes.endpoint.update { $0.add(members: members, to: channel.id) }
            try load(layout, own: own, as: restore)
        case .compute(let message):
            guard let (query, rounds) = loaded else { throw AttemptLost("no lanes are loaded") }
            try query.describingFailures { try compute(message, query, rounds) }
        case .write(let loan): try writer.write(loan)
        case .acknowledgeWrite: try channel.send(.written, to: 0)
        case .storeCopies: if let loaded { try writer.didCommit(loaded.query) }
        }
        return .done
    }

    private func load(_ layout: LaneLayout, own: Int, as restore: LaneRestore) throws {
        let query =
            try states?.load(layout.lanes(of: own), as: restore)
            ?? QueryLanes.empty(
                compiled, lanes: task.lanes, own: layout.lanes(of: own), in: environment,
                isCancelled: isCancelled)
        let rounds = SharedRounds(
            query, layout: layout, own: own, channel: channel, sink: writer.sink, route: task.route)
        loaded = (query, rounds)

        try states?.follow(layout.followed(by: own))
        try writer.prepare()

        let report = ExecutorReport(
            loads: query.loads, missingBroadcasts: stage?.missingBroadcasts,
            heldSets: stage?.heldSets)
        try channel.send(.loaded, value: report, to: [0])
    }

    private func compute(_ message: ExchangeMessage, _ query: QueryLanes, _ rounds: SharedRounds)
        throws
    {
        switch message.kind {
        case .staticRows where stage != nil:
            let part = AttemptChannel.Rows(message)
            guard let rows = try gather(part, types: BlockSet.rowTypes) else { return }
            stage?.add(broadcast: part.labels.0, rows)
        case .staticRows:
            let part = AttemptChannel.Rows(message)
            let side = compiled.query.staticInputs[part.labels.0]
            if let rows = try gather(part, types: side.relation.types) { side.rows = rows }
        case .begin:
            let command: BeginCommand = try message.value()
            rounds.held = command.holdsFrom.map {
                HeldRows(
                    types: rounds.resultTypes, after: rounds.route == nil ? $0 : 0,
                    pool: environment.resources.pool)
            }
            try query.begin(command)
        case .split:
            let (lane, input) = try splits.input(message, in: query)
            set(input, of: lane)
        case .store, .gather: try deliverHeldRows(as: message, rounds)
        case .ranges:
            let command: RangesCommand = try message.value()
            let own = command.ranges.map {
                (NamedPartition($0.topic, $0.partition), $0.start..<$0.end)
            }
            let input = try ranges.input(
                Dictionary(own) { $1 }, of: compiled.sources[command.source], lane: command.lane)
            set(input, of: command.lane)
        case .rows:
            let part = AttemptChannel.Rows(message)
            let topic = compiled.plan.inputTopics[part.labels.1]
            guard let rows = try gather(part, types: query.types(of: topic)) else { return }
            let lane = part.labels.0
            set(stage?.input(rows, of: lane, in: query) ?? query.input(rows, of: topic), of: lane)
        case .move:
            let order: BlockMoves = try message.value()
            stage?.moved = try order.run(in: rounds, budget: query.memoryBytes)
        case .round:
            defer { inputs = [] }
            try rounds.lanes.follow(message, inputs: inputs)
            _ = try rounds.finish { rows, retracted in
                guard rounds.route != nil else { return try writer.add(rows) }
                _ = try rounds.held?.keep(rows, retracting: retracted)
            }
            query.watchMemory()
            try states?.changes.checkStorage()
        default:
            _ = try message.expect(.report)
            try channel.send(.reported, value: try report(query, held: rounds.held), to: [0])
        }
    }

    private func deliverHeldRows(as message: ExchangeMessage, _ rounds: SharedRounds) throws {
        guard let rows = try rounds.held?.rows() else { throw AttemptLost("no rows were kept") }
        guard message.kind == .store else {
            return try channel.send(.results, rows, labels: (0, 0), to: 0)
        }
        let result = try environment.sources.write(message.content, context)
            .store(rows, process: rounds.lanes.own, isCancelled: isCancelled)
        try channel.send(.stored, bytes: result, to: 0)
    }

    private func set(_ input: @escaping DrivenLanes.Input, of lane: Int) {
        if inputs.isEmpty { inputs = Array(repeating: nil, count: task.lanes) }
        inputs[lane] = input
    }

    /// - Returns: all rows, after their last part.
    private func gather(_ part: AttemptChannel.Rows, types: [SQLType]) throws -> StoredRows? {
        let rows = arriving ?? StoredRows.Builder(types: types)
        part.add(to: rows)
        arriving = part.isLast ? nil : rows
        return part.isLast ? try rows.take() : nil
    }

    private func report(_ query: QueryLanes, held: HeldRows?) throws -> ExecutorReport {
        try query.endFunctionInput()
        var report = ExecutorReport(loads: query.loads, warnings: query.driven.warnings)
        for topic in compiled.plan.inputTopics {
            report.rowCounts[topic] = query.rowCount(of: topic)
        }
        report.heldRows = try held?.rows().count ?? 0
        report.heldBytes = try held?.rows().byteCount ?? 0
        report.tally = query.operators.takeTally()
        report.observations = query.operators.takePartialObservations()
        try query.driven.collectChanges()
        (report.outputRows, report.writtenBytes) = try writer.seal(query)
        return report
    }
}
