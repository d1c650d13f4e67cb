internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceStreamCore
internal import MillraceStreams
package import QueryHost
internal import SQLConnectors
internal import SQLEngine
package import SQLLanguage

/// Runs one `SELECT`, `INSERT` or statement set in this process, without checkpoints.
package final class LocalQuery {
    /// What the command line sets.
    package struct Options {
        var resources = ResourceSettings()
        let writesJSON: Bool
        let secretsDirectory: String?
        /// Replaces the printed result.
        var output: (any ResultOutput)?

        /// - Parameter lanes: nil chooses their number for each query.
        package init(
            lanes: Int?, memoryBytes: Int?, writesJSON: Bool, secretsDirectory: String?
        ) {
            resources.lanes = lanes
            resources.memory = memoryBytes
            self.writesJSON = writesJSON
            self.secretsDirectory = secretsDirectory
        }
    }

    /// How long a source with its own pace may take to show that it is worth several lanes.
    private static let sizeWait = Duration.milliseconds(200)

    private let query: QueryPlan
    private let options: Options
    private let cluster: Cluster
    private let plan: Plan
    private let tables: SQLTables
    private let placement: LanePlacement
    private let resources = LaneResources()
    private let printer: (any ResultOutput)?
    private let started = ContinuousClock.now
    private let ignoredOptions: [String]
    private var warned: Set<String>

    package init(
        _ query: QueryPlan, options: Options, cluster: Cluster, directory: String
    ) throws(ScriptError) {
        self.query = query
        self.options = options
        self.cluster = cluster
        warned = Set(query.warnings)
        printer = query.outputs.first { $0.table == nil }.map { [resources] in
            options.output
                ?? ResultPrinter(
                    $0.relation, isBounded: query.settings.isBounded, asJSON: options.writesJSON,
                    pool: resources.pool)
        }
        let secrets = SecretFiles(directory: options.secretsDirectory)
        tables = SQLTables(
            print: { LaneOutput.of($0).print }, secretsPlace: secrets.place,
            secrets: { try secrets.value(of: $0) })
        tables.isOwnCluster = cluster.hasAddress
        let isBatch = query.settings.isBounded && environmentVariable("MILLRACE_SQL_REPLAY") == nil
        if isBatch { tables.pushFilters(of: query) }
        plan = try query.localPlan(
            directory: directory, defersResults: isBatch, tables: tables,
            order: isBatch ? .rows : nil
        ) { rows, builder in
            builder.addStep("select", input: rows, fields: [], role: .sink) {
                LaneOutput.of($0.wiring).receiver(of: rows.fields)
            }
        }
        ignoredOptions = try cluster.warnings(
            aboutIgnored: tables.ignoredAccess, settings: query.settings)
        placement = LanePlacement(query, plan, serialTopics: tables.serialTopics, isBatch: isBatch)
    }

    private var isBounded: Bool { query.settings.isBounded }

    package func run() throws(HostError) {
        warn(plan.warnings + ignoredOptions)
        let replay = try QueryLoop.Replay.fromEnvironment()
        let topics = plan.inputTopics.filter { plan.connectors.source(of: $0) == nil }
        let cursors =
            topics.isEmpty
            ? [:] : try TopicInput.cursors(of: topics, starts: plan.startingPoints, in: cluster)
        warn(blockingTransactions(in: Array(cursors.keys)))
        let partitions =
            cursors.keys.sorted() + plan.connectors.sources.map { NamedPartition($0.topic, 0) }
        let queues = InputQueues(
            partitions: partitions.count, memoryBytes: options.resources.memoryBytes)
        var contexts: [ConnectorContext] = []
        defer {
            queues.close()
            for context in contexts { context.cancel() }
        }
        if !cursors.isEmpty {
            try TopicInput.start(cursors, in: cluster, isBounded: isBounded, queues: queues)
        }
        for source in plan.connectors.sources {
            let poller = SourcePoller(
                source: source, context: context(source.name, warn: queues.warn),
                isBounded: isBounded, hasRanges: tables.rangeTopics.contains(source.topic),
                queues: queues)
            contexts.append(poller.context)
            do { try WorkerThread.detached(name: "source", poller.run) } catch {
                throw HostError("cannot start the reader of table \(source.name): \(error)")
            }
        }
        let sinks = try LocalSinks(plan, compacted: tables.compactedTopics, cluster: cluster) {
            context($0.name, schema: $0.schema, warn: queues.warn)
        }
        defer { sinks.close() }
        let count = try laneCount(for: queues)
        var laneOptions = resources.options(for: options.resources, lanes: count)
        laneOptions.outputLimits = sinks.limits
        laneOptions.returnsLog = replay != nil
        laneOptions.wait = RegistryWait().pause
        queues.reserve(lanes: count)
        let lanes: LocalLanes
        do {
            lanes = try LocalLanes(
                plan, laneOptions, partitions: partitions,
                owners: placement.owners(of: partitions, lanes: count)
            ) { [printer] driven in
                driven.onOutput = sinks.collect
                guard let printer else { return }
                for task in driven.tasks { LaneOutput.of(task.wiring).connect(to: printer) }
            }
        } catch { throw HostError(running: error, in: plan) }
        let loop = QueryLoop(
            lanes, placement, partitions: partitions, queues: queues, isBounded: isBounded,
            replay: replay
        ) { [printer] results in
            for task in lanes.driven.tasks { try LaneOutput.of(task.wiring).drain() }
            try sinks.add(results)
            printer?.didCommit()
            try Console.flush()
        }
        try drive(loop, lanes, sinks)
        try queues.takeWarnings().forEach(Console.warn)
    }

    /// Unless the command line sets the number, small input gets one lane, which is faster.
    private func laneCount(for queues: InputQueues) throws(HostError) -> Int {
        let count = placement.laneCount(options.resources)
        let deadline = ContinuousClock.now + Self.sizeWait
        guard count > 1, options.resources.lanes == nil else { return count }
        while true {
            if let isLarge = queues.isLarge { return isLarge ? count : 1 }
            if placement.isPaced, deadline <= .now { return 1 }
            try Interrupt.check()
            try queues.takeWarnings().forEach(Console.warn)
            queues.wait()
        }
    }

    /// The diagnosis is optional, so a failure is not reported.
    private func blockingTransactions(in partitions: [NamedPartition]) -> [String] {
        guard !partitions.isEmpty else { return [] }
        let found = try? cluster.call { try await $0.blockingTransactions(in: partitions) }
        return (found ?? []).map(\.description)
    }

    private func drive(
        _ loop: QueryLoop, _ lanes: LocalLanes, _ sinks: LocalSinks
    ) throws(HostError) {
        var notice = WatermarkNotice()
        var stop: HostError?
        do {
            try loop.run { inputs throws(HostError) in
                try sinks.writeDue()
                try printer?.refresh()
                warn(lanes.operatorWarnings())
                guard !isBounded else { return }
                warn(lanes.conditions)
                let results = (printer?.changes ?? 0) + sinks.records + Console.bufferedBlocks
                if let text = notice.update(results: results, lanes: lanes, inputs: inputs) {
                    Console.note(text)
                }
                try Console.checkReader()
            }
        } catch { stop = HostError(running: error, in: plan) }
        if let stop, stop.exitCode != HostError.interrupted.exitCode {
            Console.discard()
            // They may explain the error.
            warn(lanes.operatorWarnings() + lanes.conditions)
            // The other sinks of a statement set are incomplete.
            let isIncomplete = stop.message.isEmpty && query.outputs.count > 1
            throw isIncomplete ? HostError("standard output was closed; the query stopped") : stop
        }
        try sinks.finish()
        try printer?.finish(isComplete: stop == nil)
        try Console.flush()
        warn(lanes.operatorWarnings() + lanes.conditions)
        Console.note(summary(lanes.counts, sinks, isComplete: stop == nil))
        if let stop { throw stop }
    }

    private func context(
        _ name: String, schema: RowSchema? = nil, warn: @escaping @Sendable (String) -> Void
    ) -> ConnectorContext {
        let files = SecretFiles(directory: options.secretsDirectory)
        var runner = ConnectorContext.Runner()
        runner.vocabulary = .sql
        runner.isContinuous = !isBounded
        runner.secretsPlace = files.place
        return ConnectorContext(
            job: plan.job, name: name, schema: schema, lostRecords: plan.lostRecords,
            runner: runner,
            secrets: { try files.value(of: $0) },
            warn: { warn("table \(name): \($0)") })
    }

    private func warn(_ warnings: [String]) {
        for warning in warnings where warned.insert(warning).inserted { Console.warn(warning) }
    }

    private func summary(
        _ counts: LocalLanes.Counts, _ sinks: LocalSinks, isComplete: Bool
    ) -> String {
        let hundredths = Int((ContinuousClock.now - started) / .milliseconds(10))
        let seconds = "\(hundredths / 100).\(hundredths / 10 % 10)\(hundredths % 10)"
        let output =
            printer.map { counted($0.rowCount, "row") }
            ?? counted(sinks.records, "record") + " written"
        return (isComplete ? "" : "stopped: ")
            + "\(output), \(counted(counts.records, "record")) read, \(counts.late) late, "
            + "\(counts.bad + sinks.rejected) bad (\(seconds) s)"
    }
}
