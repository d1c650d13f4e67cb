internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceRuntime
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage

/// Runs one `SELECT`, `INSERT` or statement set in this process, without checkpoints.
final class LocalQuery {
    private let query: QueryPlan
    private let options: ShellOptions
    private let cluster: Cluster
    private let plan: Plan
    private let tables: SQLTables
    private let printer: ResultPrinter?
    private let started = ContinuousClock.now
    private var warned: Set<String>

    init(
        _ query: QueryPlan, options: ShellOptions, cluster: Cluster, directory: String
    ) throws(ScriptError) {
        var query = query
        // A local run has no state directory.
        query.settings.keepsStateOnDisk = false
        (self.query, self.options, self.cluster) = (query, options, cluster)
        warned = Set(query.warnings)
        let job = Job(name: query.settings.jobName ?? "sql")
        let printer = query.outputs.first { $0.table == nil }.map {
            ResultPrinter(
                $0.relation, isBounded: query.settings.isBounded, asJSON: options.writesJSON)
        }
        self.printer = printer
        let secrets = SecretFiles(directory: options.secretsDirectory)
        tables = SQLTables(print: Console.buffer, secrets: { try secrets.value(of: $0) })
        let isReplay = environmentVariable("MILLRACE_SQL_REPLAY") != nil
        try query.addNodes(
            to: job, directory: directory, defersResults: query.settings.isBounded && !isReplay,
            tables: tables
        ) { rows, builder in
            // All lanes run on this thread.
            nonisolated(unsafe) let printer = printer
            builder.addStep("select", input: rows, fields: [], role: .sink) { _ in
                { printer?.receive($0) }
            }
        }
        // A plan must have a source, and `SELECT 1` reads none.
        if !job.nodes.contains(where: { $0.role == .source }) {
            job.add("source", role: .source) { _ in }
        }
        do { plan = try Plan(job) } catch { throw ScriptError(error.description) }
    }

    private var isBounded: Bool { query.settings.isBounded }

    func run() throws(ShellError) {
        warn(plan.warnings + otherClusterWarnings)
        let replay = try QueryLoop.Replay.fromEnvironment()
        let topics = plan.inputTopics.filter { plan.connectors.source(of: $0) == nil }
        let cursors =
            topics.isEmpty
            ? [:] : try TopicFetcher.cursors(of: topics, starts: plan.startingPoints, in: cluster)
        let partitions =
            cursors.keys.sorted() + plan.connectors.sources.map { NamedPartition($0.topic, 0) }
        let queues = InputQueues(partitions: partitions.count)
        var contexts: [ConnectorContext] = []
        defer {
            queues.close()
            for context in contexts { context.cancel() }
        }
        if !cursors.isEmpty {
            let (admin, settings) = try cluster.connect()
            let fetcher = TopicFetcher(
                admin: admin, timeout: settings.requestTimeout, isBounded: isBounded, queues: queues
            )
            Task.detached { await fetcher.run(cursors) }
        }
        for source in plan.connectors.sources {
            let poller = SourcePoller(
                source: source, context: context(source.name, warn: queues.warn),
                isBounded: isBounded, queues: queues)
            contexts.append(poller.context)
            do { try WorkerThread.detached(name: "source", poller.run) } catch {
                throw ShellError("cannot start the reader of table \(source.name): \(error)")
            }
        }
        let sinks = try LocalSinks(plan, compacted: tables.compactedTopics, cluster: cluster) {
            context($0.name, schema: $0.schema, warn: queues.warn)
        }
        defer { sinks.close() }
        let lanes = try LocalLanes(
            plan, lanes: options.lanes, partitions: partitions, limits: sinks.limits,
            keepsChangelogs: replay != nil)
        let loop = QueryLoop(
            lanes, partitions: partitions, queues: queues, isBounded: isBounded, replay: replay)
        try drive(loop, lanes, sinks)
        try queues.takeWarnings().forEach(Console.warn)
    }

    private func drive(
        _ loop: consuming QueryLoop, _ lanes: LocalLanes, _ sinks: LocalSinks
    ) throws(ShellError) {
        lanes.onOutput = sinks.add
        lanes.onCommit = { [printer] () throws(ShellError) in
            printer?.didCommit()
            try Console.flush()
        }
        var notice = WatermarkNotice()
        var stop: ShellError?
        do throws(ShellError) {
            try loop.run { inputs throws(ShellError) in
                try sinks.writeDue()
                try printer?.refresh()
                warn(lanes.warnings)
                guard !isBounded else { return }
                let results = (printer?.changes ?? 0) + sinks.records + Console.bufferedBlocks
                if let text = notice.update(results: results, lanes: lanes, inputs: inputs) {
                    Console.note(text)
                }
                try Console.checkReader()
            }
        } catch { stop = error }
        if let stop, stop.exitCode != ShellError.interrupted.exitCode {
            Console.discard()
            // The other sinks of a statement set are incomplete.
            let isIncomplete = stop.message.isEmpty && query.outputs.count > 1
            throw isIncomplete ? ShellError("standard output was closed; the query stopped") : stop
        }
        try sinks.finish()
        try printer?.finish(isComplete: stop == nil)
        try Console.flush()
        warn(lanes.warnings)
        Console.note(summary(lanes.counts, sinks, isComplete: stop == nil))
        if let stop { throw stop }
    }

    private func context(
        _ name: String, schema: RowSchema? = nil, warn: @escaping @Sendable (String) -> Void
    ) -> ConnectorContext {
        let files = SecretFiles(directory: options.secretsDirectory)
        return ConnectorContext(
            job: plan.job, name: name, schema: schema, secrets: { try files.value(of: $0) },
            warn: { warn("table \(name): \($0)") })
    }

    private var otherClusterWarnings: [String] {
        tables.bootstrapServers.filter { $0 != options.bootstrapServers }.map {
            "'properties.bootstrap.servers' = '\($0)' is ignored; the query uses "
                + "\(options.bootstrapServers), which -b changes"
        }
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
