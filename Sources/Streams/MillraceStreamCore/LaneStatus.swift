package import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams

/// What a lane tells of itself once a second, for people and tools.
package struct LaneStatus: StatusRecord, Equatable, Sendable {
    /// What an operator has done in all runs of the lane.
    package struct Operator: Codable, Equatable, Sendable {
        /// Its place in the plan.
        package var id: Int
        package var name: String
        package var recordsIn: Int
        package var recordsOut: Int
    }

    /// A partition that the lane reads.
    package struct Source: Codable, Equatable, Sendable {
        package var partition: String
        /// The next record.
        package var position: Int64
        /// Where the partition ended when it was last read.
        package var end: Int64
        /// How old the last record was when it was read, if there are more; else 0.
        package var behindMs: Int64
    }

    /// How far event time has come for an operator that waits for all lanes.
    package struct Time: Codable, Equatable, Sendable {
        package var name: String
        /// Nil: some lane has not told yet.
        package var reached: Timestamp?
        /// The slowest lane.
        package var heldBackBy: Int?
        /// This lane's active input with the lowest watermark; nil if all of them are idle.
        package var slowestInput: Input?
        /// True if the job assigns no event time before the operator.
        package var isUnused: Bool?
        /// True once the watermark has passed all times, at the end of the input.
        package var hasEnded: Bool?
    }

    /// Something that an operator's watermark waits for.
    package struct Input: Codable, Equatable, Sendable {
        /// A partition, an earlier operator, or `processing time`.
        package var name: String
        /// True if `name` is that of another entry of `times`.
        package var isOperator: Bool?
        /// The input's watermark; nil if it has none yet.
        package var reached: Timestamp?
    }

    /// How long the last batch took.
    package struct Batch: Codable, Equatable, Sendable {
        package var records = 0
        package var bytes = 0
        /// In milliseconds: running the operators, and the rest of the transaction.
        package var processMs = 0.0
        package var commitMs = 0.0
    }

    /// A streaming query of a PySpark job. Each query reports once, in the place of a lane.
    package struct Query: Codable, Equatable, Sendable {
        /// The `queryName`, else the checkpoint's location.
        package var name: String
        /// `NAME.QUERY`; nil without a checkpoint.
        package var checkpoint: String?
        /// When the job that runs the query was submitted or upgraded.
        package var submitted: Int64
        package var lanes: Int32?
        /// The last completed batch.
        package var batch: Int64?
        /// It remains after the query recovers.
        package var lastError: String?
        package var lastErrorAt: Timestamp?
        /// The worker that runs the program, and each lane that names no other.
        package var worker: String?
        /// By lane, as of the last commit.
        package var loads: [LaneLoad]?
        /// False until this run of the query knows its positions in the input.
        package var hasPositions: Bool?
        /// How many processes run its lanes.
        package var processes: Int?
        /// The forged, replayed or damaged records that its processes have dropped.
        package var droppedExchangeRecords: Int?
        /// The bytes that the job's live processes have sent to each other.
        package var exchangedBytes: Int?
        /// The triggers that ran again because a process was lost.
        package var repeatedTriggers: Int?
        /// The workers of its standby processes.
        package var standbys: [String]?
        /// By lane, the rows of the latest batches.
        package var recentRows: [Int]?
        /// The part of `recentRows` that keyed operators have received.
        package var recentKeyedRows: [Int]?
        /// How many batches those rows were in.
        package var recentBatches: Int?
        /// The milliseconds of the last batch, by the names of Spark's `durationMs`.
        package var phases: [String: Int]?
        /// The interval of a processing-time trigger.
        package var triggerMs: Int64?
        /// The part of the input rate that earlier queries of the job read too; nil if none.
        package var sharedRate: Double?
        /// A reader adds it from a record of its own.
        package var outline: QueryOutline?

        package init(name: String, checkpoint: String?, submitted: Int64) {
            (self.name, self.checkpoint, self.submitted) = (name, checkpoint, submitted)
        }
    }

    /// Starts the line in which a driver names the step that holds its job back.
    package static let bottleneckPrefix = "more workers cannot speed up the job's slowest step: "

    package var lane: Int32
    /// Where it runs: host and process.
    package var process = ""
    package var at = Timestamp(0)
    package var operators: [Operator] = []
    package var sources: [Source] = []
    package var times: [Time] = []
    /// Keys that operators keep.
    package var stateKeys = 0
    package var badRecords = 0
    package var lateRecords = 0
    /// Gone before they were read.
    package var lostRecords = 0
    /// When this process last saw the number of bad, late or lost records grow.
    package var droppedAt: Timestamp?
    /// The time at which this process began to report its current `health`. Nil before 0.5.0.
    package var healthSince: Timestamp?
    package var batches = 0
    package var lastBatch = Batch()
    /// How often it has begun anew in this process.
    package var restarts = 0
    /// Why it has stopped. It is tried again after pauses, and this stays until it gets on.
    package var stoppedBy: String?
    /// The start of a commit that has not completed for several seconds.
    package var blockedSince: Timestamp?
    /// The last error of that commit, if it has had one.
    package var blockedBy: String?
    /// Likely mistakes in the job or its input.
    package var warnings: [String]?
    /// Why the lane is not reading all of its sources. It completes the words "waiting for".
    package var waitingFor: String?
    /// True once a lane that runs to the end of its input, or drains, has nothing left to do.
    package var isComplete: Bool?
    /// The connectors that run with this lane.
    package var connectors: [ConnectorStatus]?
    /// True once the source connectors of a job that runs to the end of its input have caught up.
    package var areSourcesRead: Bool?
    /// True once the snapshots of an unfinished resync have passed through all lanes. Only lane 0
    /// reports it.
    package var isResynced: Bool?
    /// Records read from sources and written to sinks in all runs of the lane.
    package var recordsIn: Int?
    package var recordsOut: Int?
    /// Committed records per second, averaged over the last seconds.
    package var inputRate: Double?
    package var outputRate: Double?
    /// The job's operators. Only lane 0 reports them.
    package var graph: [GraphNode]?
    package var query: Query?

    /// One that has told nothing yet.
    package init(lane: Int32) { self.lane = lane }

    /// Records that are there and not read yet. Any process may have written the numbers: with 128
    /// bits no sum of them is too large.
    package var lag: Int64 {
        var lag: Int128 = 0
        for source in sources where source.end > source.position {
            lag += Int128(source.end) - Int128(source.position)
        }
        return Int64(clamping: lag)
    }
    /// Nil instead of a lag of 0 that only means that the lane has not read its input.
    package var knownLag: Int64? {
        lag == 0 && (stoppedBy != nil || query?.hasPositions == false) ? nil : lag
    }
    /// What this report adds to the job's input rate, in which each record counts once.
    package var distinctInputRate: Double? { inputRate.map { $0 - (query?.sharedRate ?? 0) } }
    /// How old the last record was that was read, if there are more.
    package var behindMs: Int64 { sources.map(\.behindMs).max() ?? 0 }
    /// The operator with the lowest watermark among those that have event time.
    package var slowest: Time? {
        times.filter { $0.isUnused != true }
            .min { $0.reached?.rawValue ?? .min < $1.reached?.rawValue ?? .min }
    }
}

extension LaneStatus {
    /// A watermark that is further ahead of the clock is in the future.
    package static let futureWatermarkMs: Int64 = 3_600_000

    package static func futureWatermarkRemedy(isProgram: Bool) -> String {
        let limit = isProgram ? "spark.millrace.maxEventTimeAhead" : "pipeline.max-event-time-ahead"
        return "filter such event times or set \(limit), and deploy that with --reset-watermark"
    }

    /// Reports a commit that has started at this time, unless it is recent. Set `at` first.
    package mutating func noteCommit(since start: Timestamp?, cause: String? = nil) {
        guard let start, at.rawValue - start.rawValue >= 5000 else { return }
        blockedSince = start
        blockedBy = cause
    }

    /// How long the lane had waited for a commit at the time of the report.
    package var blockedMs: Int64 { blockedSince.map { at.rawValue &- $0.rawValue } ?? 0 }

    /// The highest watermark, if it is in the future.
    package var futureWatermark: Timestamp? {
        times.filter { $0.isUnused != true && $0.hasEnded != true }.compactMap(\.reached)
            .filter { $0.rawValue &- at.rawValue > Self.futureWatermarkMs }.max()
    }

    /// Adds a partition that a query reads.
    package mutating func addSource(_ partition: String, position: Int64, end: Int64) {
        sources.append(Source(partition: partition, position: position, end: end, behindMs: 0))
    }

    /// Reports a query as one operator, with its watermark if it uses event time.
    package mutating func setOperator(_ name: String, watermark: Timestamp?) {
        let (input, output) = (recordsIn ?? 0, recordsOut ?? 0)
        operators = [Operator(id: Int(lane), name: name, recordsIn: input, recordsOut: output)]
        // Spark's watermark is 0 until the first event.
        times = watermark.map { [Time(name: name, reached: $0.rawValue > 0 ? $0 : nil)] } ?? []
    }
}

extension StreamTask {
    /// What it has done; the lane adds the rest.
    package var status: LaneStatus {
        var status = LaneStatus(lane: scope.lane)
        let totals = earlierTotals.adding(self)
        status.operators = scope.plan.nodes.map { node in
            // What is moved here comes in through a topic.
            let before = node.inputs.reduce(0) { $0 &+ totals.made[$1] }
            let recordsIn = node.inputs.isEmpty ? totals.received[node.id] : before
            return LaneStatus.Operator(
                id: node.id, name: node.kind, recordsIn: recordsIn,
                recordsOut: totals.made[node.id])
        }
        status.times = watermarks.operators.sorted { $0.key < $1.key }.map { node, line in
            let slowest = line.lanes.indices.min { line.lanes[$0] < line.lanes[$1] }
            return LaneStatus.Time(
                name: line.label, reached: line.value == .min ? nil : Timestamp(line.value).bounded,
                heldBackBy: scope.lanes > 1 ? slowest : nil,
                slowestInput: watermarks.clocks.slowestInput(among: watermarks.inputs[node] ?? []),
                isUnused: watermarks.isUnused(node) ? true : nil,
                hasEnded: Wiring.hasEnded(line.value) ? true : nil)
        }
        (status.recordsIn, status.recordsOut) = (totals.read, totals.written)
        if scope.lane == 0 { status.graph = GraphNode.all(in: scope.plan) }
        if progress.isResynced { status.isResynced = true }
        status.stateKeys = stateCount
        (status.badRecords, status.lateRecords) = (totals.bad, counts.late)
        return status
    }
}
