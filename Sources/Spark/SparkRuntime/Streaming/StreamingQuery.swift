internal import Glibc
internal import LaneHost
internal import MillraceBase
package import MillraceConnectors
internal import MillraceStreamCore
package import SQLEngine
package import SQLValues
package import SparkPlans
package import SparkWire

/// A running streaming query. Its triggers run on its own thread; any thread may use this handle.
package final class StreamingQuery: Sendable {
    /// When triggers run.
    package enum Trigger: Equatable, Sendable {
        /// Whenever there is data, within a budget for the commits.
        case paced
        /// The same with the lowest latency.
        case fastest
        /// At multiples of the interval. With 0, whenever there is data.
        case processingTime(milliseconds: Int64)
        /// Until the records that exist at the start are processed.
        case availableNow
        /// At most one trigger, which ignores `maxOffsetsPerTrigger`.
        case once

        /// In milliseconds; nil if the query stops at the end of its input.
        var period: Int64? {
            switch self {
            case .paced, .fastest: 0
            case .processingTime(let milliseconds): milliseconds
            case .availableNow, .once: nil
            }
        }

        /// Parses an interval such as `10 seconds`.
        package static func interval(_ text: String) throws(SparkError) -> Trigger {
            guard Double(text) == nil else {
                throw SparkError(
                    .illegalArgument,
                    "the trigger interval '\(text)' has no unit; write for example '10 seconds'")
            }
            return .processingTime(
                milliseconds: try milliseconds(in: text, for: "the trigger interval"))
        }
    }

    /// Where the rows of each trigger go.
    package enum Sink: Sendable {
        /// The keys of the options are in lower case.
        case kafka(options: [String: String])
        case dashboard(panel: String, options: [String: String])
        case noop
        case external(any BatchSink)
        /// Is called on the query's thread for every trigger, also an empty one. An error fails
        /// the query. If its effects last, the next run repeats the call with the same id and rows.
        case callback(
            description: String, isLasting: Bool = true,
            @Sendable (_ batch: BatchNumbering, _ rows: StoredRows) throws -> Void)
        /// Runs a trigger at every multiple of the context's interval, also without data.
        case context(ContextOptions, any ContextHandler)
    }

    /// What `writeStream` and the session set.
    package struct Options: Sendable {
        /// The writer's option for `sparkCheckpoint`, and its value that skips the search.
        package static let sparkCheckpointKey = "millrace.sparkCheckpoint"
        static let noSparkCheckpoint = "none"
        /// The writer's option for `callOrders`.
        package static let callOrdersKey = "millrace.sparkAggregateOrder"

        package var sink: Sink
        package var name: String?
        package var trigger = Trigger.paced
        package var checkpointLocation: String?
        /// `spark.sql.streaming.checkpointLocation`.
        package var checkpointRoot: String?
        /// Where Spark's checkpoint is, if not at the query's own location.
        package var sparkCheckpoint: String?
        /// As in `StateImport.Choices`.
        package var callOrders: String?
        /// The value of `BatchNumbering.acceptingOption`.
        package var acceptedBatches: String?
        /// Opens a path or a URL. It returns nil for a local directory that does not exist.
        package var openDirectory: @Sendable (String) throws -> (any ManagedFileStore)? = { _ in nil
        }
        /// The session's settings, of which those under `spark.sql.streaming.` are used.
        package var configuration: [String: String] = [:]
        /// Whether the sink can continue from a checkpoint that has triggers.
        package var recovers = true
        /// The analysis that the relation comes from, if executors could run it.
        package var origin: PlanOrigin?
        /// The location that Spark would use in every run.
        var checkpointText: String? {
            checkpointLocation ?? checkpointRoot.flatMap { root in name.map { "\(root)/\($0)" } }
        }
        /// Returns the relation that gives the current rows of a join's static side.
        package var staticSide:
            @Sendable (Relation, _ isCancelled: @escaping @Sendable () -> Bool) throws -> Relation =
                {
                    side, _ in side
                }

        package init(sink: Sink) { self.sink = sink }
    }

    package typealias Definition = (relation: Relation, settings: QuerySettings, options: Options)
    /// Gets the pinned settings and the ANSI mode of the query's checkpoint, and defines the query
    /// with them. It returns nil if they change nothing.
    package typealias Redefinition = ([String: String], _ isANSI: Bool) throws(SparkError) ->
        Definition?

    /// A listener event, as the JSON that the client parses.
    package enum Event: Sendable {
        case started(json: String)
        case progress(json: String)
        case idle(json: String)
        case terminated(json: String)
    }

    /// What the query is doing.
    package struct Status: Sendable {
        package var message: String
        package var isDataAvailable = false
        package var isTriggerActive = false
    }

    /// What the query's thread shares with the other threads.
    struct State: Sendable {
        var status = Status(message: "Initializing sources")
        var progress: [String] = []
        var exception: SparkError?
        var isActive = true
        var stopRequestedAt: ContinuousClock.Instant?
        var thread: pthread_t?
        /// Whether a source may have new records.
        var isAwoken = false
        /// Whether the query has read all records, and waits for more.
        var isIdle = false
        /// When the running commit has started, in Unix milliseconds.
        var commitStart: Int64?
        var batchClock = BatchClock()
        var rows: RowTotals?
        var warnings: [String] = []
        var lanes: [LaneLoad] = []
        var spread: QuerySpread.Status?
        /// The number of calls of `processAllAvailable`.
        var drainsRequested = 0
        /// The number of those calls after which the query has found nothing to do.
        var drainsDone = 0
        /// Whether input may be waiting for the interval of the sink.
        var isHolding = false
        /// The number of calls of `flush`, and of those whose rows are written.
        var flushesRequested = 0
        var flushesDone = 0

        /// Whether the program waits for the query, which must then not pause.
        var isAwaited: Bool {
            stopRequestedAt != nil || drainsRequested > drainsDone || flushesRequested > flushesDone
        }
    }

    /// The active queries of the process that have a checkpoint, by its job name.
    private static let active = Monitor<[String: StreamingQuery]>([:])

    package let explanation: String
    package let trigger: Trigger
    private let identity: QueryIdentity
    private let state: Monitor<State>

    private init(
        _ identity: QueryIdentity, _ state: Monitor<State>, explanation: String, trigger: Trigger
    ) {
        self.trigger = trigger
        self.identity = identity
        self.state = state
        self.explanation = explanation
    }

    /// Plans the query, opens its checkpoint, fixes its starting offsets and starts its thread.
    /// - Parameter onEvent: Gets `started` before this returns, and the others on the query's
    ///   thread.
    package static func start(
        _ definition: Definition, redefine: Redefinition,
        in environment: QueryEnvironment, onEvent: @escaping @Sendable (Event) -> Void
    ) throws(SparkError) -> StreamingQuery {
        let state = Monitor(State())
        let submitted = environment.cluster.job
        let report = submitted.map { _ in QueryReport() }
        let onEvent: @Sendable (Event) -> Void = {
            report?.note($0)
            onEvent($0)
        }
        // The query's thread takes the run over, and this one does not use it afterwards.
        nonisolated(unsafe) var run: QueryRun?
        var draft = try QueryDraft(definition, environment, state)
        let job = draft.location?.topics.job
        let prepared: QueryRun
        do throws(SparkError) {
            if let job { try replaceActiveRun(of: job, draft.settings, environment.cluster) }
            draft = try draft.pinned(by: redefine)
            prepared = try QueryRun(draft, onEvent)
        } catch { throw draft.abandon(after: error) }
        let options = prepared.options

        if let report { submitted?.add(report, of: prepared, cluster: environment.cluster) }
        let isCheck = submitted?.isCheck == true
        let label = prepared.identity.name ?? prepared.location?.name ?? prepared.identity.id
        let activity = OutOfMemory.Activity("query \(label)")
        do {
            if isCheck { submitted?.noteCheck(try prepared.check(), of: report) }
            if !isCheck { try prepared.open() }
        } catch {
            activity.end()
            let failure = prepared.abandon(after: error)
            report?.fail(failure.message)
            throw failure
        }
        let query = StreamingQuery(
            prepared.identity, state, explanation: prepared.explanation, trigger: options.trigger)
        if let job { active.update { $0[job] = query } }
        report?.begin(query, lanes: prepared.lanes, trigger: options.trigger)
        onEvent(
            .started(
                json: query.identity.json([
                    "name": JSONText.string(options.name),
                    "timestamp": JSONText.time(SystemClock.milliseconds()), "jobTags": "[]",
                ])))
        run = consume prepared
        let code = startThread("spark-query", stackBytes: SQLLimits.stackBytes) {
            state.update { $0.thread = pthread_self() }
            if isCheck { _ = state.wait(until: \.stopRequestedAt) }
            let failure = isCheck ? nil : run.take()?.runToEnd()
            activity.end()
            query.terminate(job: job, failure, onEvent)
        }
        guard code != 0 else { return query }
        let failure = SparkError(.runtime, OutOfMemory.describeThreadFailure(code))
        _ = run.take()?.abandon(after: failure)
        activity.end()
        query.terminate(job: job, failure, onEvent)
        throw failure
    }

    private static func replaceActiveRun(
        of job: String, _ settings: StreamingSettings, _ cluster: SparkCluster
    ) throws(SparkError) {
        guard let older = active.read({ $0[job] }) else { return }
        guard settings.stopsActiveRun else {
            throw SparkError(
                .runtime,
                "Cannot start query with id \(older.id) as another query with same id is already "
                    + "active. Stop it, or set spark.sql.streaming.stopActiveRunOnRestart to true.")
        }
        cluster.waiting(
            for: "the active run of query \(older.id) to stop and release its checkpoint"
        ) {
            older.stop()
        }
    }

    private func terminate(job: String?, _ failure: SparkError?, _ onEvent: (Event) -> Void) {
        if let job { Self.active.update { if $0[job] === self { $0[job] = nil } } }
        let exception = failure.map {
            SparkError(
                .streamingQuery,
                "[STREAM_FAILED] Query [id = \(id), runId = \(runID)] terminated with exception: "
                    + $0.message)
        }
        let condition = failure?.message.firstMatch(of: /^\[([A-Z_.0-9]+)\]/).map { String($0.1) }
        // A program that exits after `awaitTermination` must not miss the event.
        onEvent(
            .terminated(
                json: identity.json([
                    "exception": JSONText.string(exception?.message),
                    "errorClassOnException": JSONText.string(condition),
                ])))
        state.update {
            ($0.isActive, $0.exception, $0.thread) = (false, exception, nil)
            $0.status = Status(
                message: failure.map { "Terminated with exception: \($0.message)" } ?? "Stopped")
        }
    }

    /// Stays the same in all runs from one checkpoint.
    package var id: String { identity.id }
    package var runID: String { identity.runID }
    package var name: String? { identity.name }
    package var isActive: Bool { state.read(\.isActive) }
    package var isStopping: Bool { state.read { $0.stopRequestedAt != nil } }
    package var status: Status { state.read(\.status) }
    /// The committed rows, including those of earlier runs from the same checkpoint.
    var rows: RowTotals? { state.read(\.rows) }
    var isIdle: Bool { state.read(\.isIdle) }
    var commitStart: Int64? { state.read(\.commitStart) }
    var batchClock: BatchClock { state.read(\.batchClock) }
    /// What each lane held and had done at the last commit.
    var laneLoads: [LaneLoad] { state.read(\.lanes) }
    /// Nil if the job has one process.
    var spread: QuerySpread.Status? { state.read(\.spread) }
    /// What the operators have warned of.
    var warnings: [String] { state.read(\.warnings) }
    /// The JSON of the latest `StreamingQueryProgress` reports, oldest first.
    package var recentProgress: [String] { state.read(\.progress) }
    package var lastProgress: String? { state.read(\.progress.last) }
    package var exception: SparkError? { state.read(\.exception) }

    /// Whether input may be waiting for the interval of the sink.
    package var isHolding: Bool { state.read { $0.isActive && $0.isHolding } }

    /// Runs a trigger now, and waits for its commit.
    /// - Returns: false if the deadline comes first.
    package func flush(until deadline: ContinuousClock.Instant) -> Bool {
        let number = state.update {
            $0.flushesRequested += 1
            $0.isAwoken = true
            return $0.flushesRequested
        }
        let seconds = max((deadline - .now) / .seconds(1), 0)
        return state.wait(seconds: seconds) {
            !$0.isActive || $0.flushesDone >= number ? true : nil
        } ?? false
    }

    /// Abandons the running trigger unless it is committing. It does not wait.
    package func requestStop() { state.update { $0.stopRequestedAt = $0.stopRequestedAt ?? .now } }

    /// Stops the query and waits for its end, except on its own thread.
    package func stop() {
        requestStop()
        state.wait { !$0.isActive || $0.thread == pthread_self() ? () : nil }
    }

    /// - Returns: whether the query has ended.
    /// - Throws: its exception.
    package func awaitTermination(timeout: Duration?) throws(SparkError) -> Bool {
        let seconds = timeout.map { $0 / .seconds(1) } ?? .infinity
        let hasEnded = state.wait(seconds: seconds) { $0.isActive ? nil : true } ?? false
        if let exception { throw exception }
        return hasEnded
    }

    /// Waits until the records that exist now are processed and their results are visible.
    package func processAllAvailable(isCancelled: () -> Bool = { false }) throws(SparkError) {
        let number = state.update {
            $0.drainsRequested += 1
            return $0.drainsRequested
        }
        while state.wait(
            seconds: 0.1, until: { !$0.isActive || $0.drainsDone >= number ? () : nil })
            == nil
        {
            if isCancelled() { throw .interrupted }
        }
        if let exception { throw exception }
    }
}
