internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceRuntime
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
package import SQLLanguage

/// Runs one `SELECT`, `INSERT` or statement set in this process, without checkpoints.
package final class LocalQuery {
    /// What the command line sets.
    package struct Options {
        let lanes: Int
        let writesJSON: Bool
        let bootstrapServers: String
        let secretsDirectory: String?
        /// Replaces the printed result.
        var output: (any ResultOutput)?

        package init(
            lanes: Int, writesJSON: Bool, bootstrapServers: String, secretsDirectory: String?
        ) {
            (self.lanes, self.writesJSON) = (lanes, writesJSON)
            (self.bootstrapServers, self.secretsDirectory) = (bootstrapServers, secretsDirectory)
        }
    }

    private let query: QueryPlan
    private let options: Options
    private let cluster: Cluster
    private let plan: Plan
    private let tables: SQLTables
    private let printer: (any ResultOutput)?
    private let started = ContinuousClock.now
    private var warned: Set<String>

    package init(
        _ query: QueryPlan, options: Options, cluster: Cluster, directory: String
    ) throws(ScriptError) {
        (self.query, self.options, self.cluster) = (query, options, cluster)
        warned = Set(query.warnings)
        let printer = query.outputs.first { $0.table == nil }.map {
            options.output
                ?? ResultPrinter(
                    $0.relation, isBounded: query.settings.isBounded, asJSON: options.writesJSON)
        }
        self.printer = printer
        let secrets = SecretFiles(directory: options.secretsDirectory)
        tables = SQLTables(
            print: Console.buffer, secretsPlace: secrets.place,
            secrets: { try secrets.value(of: $0) })
        let isReplay = environmentVariable("MILLRACE_SQL_REPLAY") != nil
        plan = try query.localPlan(
            directory: directory, defersResults: query.settings.isBounded && !isReplay,
            tables: tables
        ) { printer?.receive($0) }
    }

    private var isBounded: Bool { query.settings.isBounded }

    package func run() throws(ShellError) {
        warn(plan.warnings + otherClusterWarnings)
        let replay = try QueryLoop.Replay.fromEnvironment()
        let topics = plan.inputTopics.filter { plan.connectors.source(of: $0) == nil }
        let cursors =
            topics.isEmpty
            ? [:] : try TopicInput.cursors(of: topics, starts: plan.startingPoints, in: cluster)
        warn(blockingTransactions(in: Array(cursors.keys)))
        let partitions =
            cursors.keys.sorted() + plan.connectors.sources.map { NamedPartition($0.topic, 0) }
        let queues = InputQueues(partitions: partitions.count)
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
        let lanes: LocalRun
        do {
            lanes = try LocalRun(
                plan, lanes: Int32(options.lanes), inputs: partitions, outputLimits: sinks.limits,
                isRestartable: replay != nil, wallTime: Timestamp(wallMilliseconds()),
                seed: .random(in: 0 ... .max))
        } catch { throw ShellError(error, in: plan) }
        lanes.onOutput = sinks.collect
        let loop = QueryLoop(
            lanes, partitions: partitions, queues: queues, isBounded: isBounded, replay: replay
        ) { [printer] results throws(ShellError) in
            try sinks.add(results)
            printer?.didCommit()
            try Console.flush()
        }
        try drive(loop, lanes, sinks)
        try queues.takeWarnings().forEach(Console.warn)
    }

    /// The diagnosis is optional, so a failure is not reported.
    private func blockingTransactions(in partitions: [NamedPartition]) -> [String] {
        guard !partitions.isEmpty else { return [] }
        let found = try? cluster.call { try await $0.blockingTransactions(in: partitions) }
        return (found ?? []).map(\.description)
    }

    private func drive(
        _ loop: consuming QueryLoop, _ lanes: LocalRun, _ sinks: LocalSinks
    ) throws(ShellError) {
        var notice = WatermarkNotice()
        var stop: ShellError?
        do throws(ShellError) {
            try loop.run { inputs throws(ShellError) in
                try sinks.writeDue()
                try printer?.refresh()
                warn(lanes.operatorWarnings)
                guard !isBounded else { return }
                warn(lanes.conditions)
                let results = (printer?.changes ?? 0) + sinks.records + Console.bufferedBlocks
                if let text = notice.update(results: results, lanes: lanes, inputs: inputs) {
                    Console.note(text)
                }
                try Console.checkReader()
            }
        } catch { stop = error }
        if let stop, stop.exitCode != ShellError.interrupted.exitCode {
            Console.discard()
            // They may explain the error.
            warn(lanes.operatorWarnings + lanes.conditions)
            // The other sinks of a statement set are incomplete.
            let isIncomplete = stop.message.isEmpty && query.outputs.count > 1
            throw isIncomplete ? ShellError("standard output was closed; the query stopped") : stop
        }
        try sinks.finish()
        try printer?.finish(isComplete: stop == nil)
        try Console.flush()
        warn(lanes.operatorWarnings + lanes.conditions)
        Console.note(summary(loop.counts, sinks, isComplete: stop == nil))
        if let stop { throw stop }
    }

    private func context(
        _ name: String, schema: RowSchema? = nil, warn: @escaping @Sendable (String) -> Void
    ) -> ConnectorContext {
        let files = SecretFiles(directory: options.secretsDirectory)
        var runner = ConnectorContext.Runner()
        (runner.vocabulary, runner.isContinuous, runner.secretsPlace) = (
            .sql, !isBounded, files.place
        )
        return ConnectorContext(
            job: plan.job, name: name, schema: schema, lostRecords: plan.lostRecords,
            runner: runner,
            secrets: { try files.value(of: $0) },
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
        _ counts: QueryLoop.Counts, _ sinks: LocalSinks, isComplete: Bool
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
