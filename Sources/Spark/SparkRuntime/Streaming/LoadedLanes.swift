internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// The lanes of a streaming query in all its processes. `CommitMachine` decides when they load.
final class LoadedLanes {
    /// Nil without a checkpoint.
    private(set) var states: LaneStates?
    private let spread: QuerySpread?
    private let compiled: CompiledQuery
    private let checkpoint: Checkpoint?
    private let output: TriggerOutput
    private let environment: QueryEnvironment
    private let client: TopicClient
    private let count: Int
    private(set) var query: QueryLanes?

    init(
        _ compiled: CompiledQuery, count: Int, checkpoint: Checkpoint?, output: TriggerOutput,
        in environment: QueryEnvironment, client: TopicClient
    ) throws {
        self.compiled = compiled
        self.count = count
        self.checkpoint = checkpoint
        self.output = output
        self.environment = environment
        self.client = client
        spread = QuerySpread(in: environment, isCancelled: client.isCancelled)
        guard let spread else { return }
        if output.context != nil {
            // The rows go to the driver's program, whose stages use the executors.
            spread.keepInDriver()
        } else if checkpoint == nil, !Manifest(compiled.plan).states.isEmpty {
            spread.refuse("it has state and no checkpoint, so a lost process would lose that state")
        } else if try checkpoint?.canLend() == false {
            spread.refuse("the cluster's feature transaction.version is below 2")
        } else if compiled.sources.isEmpty, !compiled.callsPython, !compiled.hasShuffle,
            !compiled.streams.contains(where: \.source.isShared)
                || !output.isShared && output.sharedSink == nil
        {
            // The driver reads or writes such rows anyway.
            spread.keepInDriver()
        }
    }

    deinit { discard() }

    var status: QuerySpread.Status? { spread?.status }

    /// Whether the job's processes have changed since the lanes were loaded.
    var isOutdated: Bool { query.flatMap { spread?.isOutdated($0) } ?? false }

    func load(as restore: LaneRestore) throws {
        states = checkpoint.map {
            LaneStates($0.home, of: compiled, client: client, in: environment)
        }
        func loadOwn(_ own: [Int32]?) throws -> QueryLanes {
            try states?.load(own, as: restore)
                ?? .empty(
                    compiled, lanes: count, own: own, in: environment,
                    isCancelled: client.isCancelled)
        }
        guard let spread else { return query = try loadOwn(nil) }
        let task = QueryTask(
            outputMode: compiled.query.settings.outputMode?.rawValue, columns: output.columns,
            sink: output.task, route: output.isShared ? try output.external?.route() : nil,
            state: states?.home, lanes: count)
        query = try spread.load(
            compiled, task, states: states, ends: restore.ends, sink: output.sharedSink,
            loadOwn: loadOwn)
    }

    func discard() {
        states?.stopFollowing()
        query?.group = nil
        query.take()?.driven.close()
    }

    /// - Throws: if too many attempts in a row were lost.
    func report(setback error: any Error) throws {
        guard let loss = error as? AttemptLost else {
            return client.cluster.warn(SparkError(running: error).message)
        }
        guard let spread else { throw loss }
        try spread.note(loss)
    }

    func announceCommit() {
        spread?.didCommit()
        query?.group?.didCommit()
    }

    /// - Parameter offsets: From `Checkpoint.save`.
    func storeCopies(offsets: [Int32: Int64]) throws {
        if let query { try states?.storeCopies(of: query, offsets: offsets) }
    }
}
