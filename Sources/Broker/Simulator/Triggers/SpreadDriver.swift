internal import MillraceBase
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore

/// A `TriggerProcess` that shares its lanes and its transactions with executors.
final class SpreadDriver: TriggerProcess {
    /// Faults do not make more writes than this fail in a row.
    private static let failedWritesMax = 16

    private unowned let pool: ExecutorPool
    private let port: ExchangePort
    private var link: SimulatedLink?
    private var share: SpreadShare?
    /// The hidden files of the last sink call, or of the last commit before this process.
    private var listing: TriggerFiles.Listing?

    init(_ world: World, _ job: TriggerJob, _ pool: ExecutorPool, number: Int, worker: Int) {
        self.pool = pool
        let steps = StepRunner(world)
        port = ExchangePort(
            world, pool.exchange, steps, isDriver: true, number: number, worker: worker,
            bug: job.bug)
        super.init(world, job, steps, number: number, worker: worker)
    }

    override func close() {
        super.close()
        port.close()
    }

    private var executors: [LaneLayout.Process] {
        Array(port.endpoint.roster.executors.prefix(Int(job.lanes) - 1))
    }

    /// The executors of the attempt.
    private var peers: [Int] { Array(1..<(link?.processes.count ?? 1)) }

    /// Waits for one message from each of some executors, and passes them on in that order.
    private func collect(
        _ kind: ExchangeMessage.Kind, from processes: [Int],
        then done: @escaping ([ExchangeMessage]) throws -> Void
    ) {
        guard let link else { return }
        var responses = Responses(kind, from: processes)
        wait(on: link) { [unowned link] () -> [ExchangeMessage]? in
            guard try responses.collect(from: link) else { return nil }
            return processes.compactMap { responses.messages[$0] }
        } then: {
            try done($0)
        }
    }

    // MARK: Attempts

    override func readLog(key: [UInt8], value: [UInt8]) {
        guard key == TriggerFiles.Listing.key else { return super.readLog(key: key, value: value) }
        listing = TriggerFiles.Listing(TriggerRow.numbers(in: value))
    }

    override var isOutdated: Bool {
        guard let link else { return false }
        return link.processes != [port.id] + executors.map(\.id)
            || port.endpoint.ending(of: link.id) != nil
    }

    override func perform(_ effect: CommitMachine.Effect) throws {
        switch effect {
        case .loadLanes: prepare()
        case .discardLanes:
            if let link {
                link.post(.close, to: peers)
                port.remove(link)
            }
            link = nil
            share = nil
            try super.perform(effect)
        case .callSink: callSink(share?.rows ?? [])
        case .commit:
            let notes = listing.map { [$0.record] } ?? []
            try commit(output: share?.output(of: position) ?? [], notes: notes, writers: peers)
        case .resume, .publish: publish()
        case .announceCommit:
            pool.failedWrites = 0
            if !peers.isEmpty { job.history.counts.sharedCommits += 1 }
            link?.post(.committed, to: peers)
            finish()
        default: try super.perform(effect)
        }
    }

    override func report(failure error: any Error) {
        if transactions.isActive, error is AttemptLost { pool.failedWrites += 1 }
        if pool.failedWrites > Self.failedWritesMax {
            world.violated("a shared transaction can be committed", "\(position)")
        }
        super.report(failure: error)
    }

    private func prepare() {
        pool.run(in: steps, risking: .lateLoad, oneIn: 16) { [unowned self] in
            let own = port.endpoint.roster.process
            let members = executors
            let opened = port.open(with: members.map(\.id))
            link = opened
            note("opens attempt \(opened.id.number) with the processes \(members.map(\.name))")
            if !members.isEmpty { job.history.counts.attempts += 1 }
            opened.post(.prepare, to: peers)
            collect(.prepared, from: peers) { [unowned self] responses in
                let layout = LaneLayout(
                    lanes: Int(job.lanes), processes: [own] + members,
                    copies: [disk.offsets] + responses.map(\.numbers), standbys: 0)
                try load(layout)
            }
        }
    }

    private func load(_ layout: LaneLayout) throws {
        guard let link else { return }
        let order = LoadCommand(layout: layout, ends: machine.restore.ends)
        try link.send(.load, value: order, to: peers)
        link.flush()
        load(layout.lanes(of: 0), as: machine.restore) { [unowned self] restored in
            share = SpreadShare(job, restored, layout, own: 0, link)
            collect(.loaded, from: peers) { [unowned self] _ in finish() }
        }
    }

    // MARK: Triggers

    override func assign(_ piece: ArraySlice<ProducerRecord>, at offset: Int64, to lane: Int32)
        -> DrivenLanes.Input?
    {
        guard let owner = share?.spread.layout.owners[Int(lane)], owner != 0 else {
            return super.assign(piece, at: offset, to: lane)
        }
        let header = TriggerRow.bytes(of: [Int64(lane), offset])
        link?.post(.rows, header + piece.flatMap { $0.value ?? [] }, to: [owner])
        return nil
    }

    override func run(_ round: TriggerDriver.Round, _ lanes: DrivenLanes) throws {
        guard let link, let share else { return }
        try share.spread.start(round, inputs: inputs)
        wait(on: link) { [unowned self] in
            try self.share?.advance()
        } then: { [unowned self] in
            report($0)
        }
    }

    override func perform(_ action: TriggerDriver.Action, _ lanes: DrivenLanes) throws {
        guard let link, let share else { return }
        switch action {
        case .begin:
            share.begin()
            link.post(.begin, position.bytes, to: peers)
            try super.perform(action, lanes)
        case .report:
            link.post(.report, to: peers)
            try collectChanges(of: lanes)
            collect(.reported, from: peers) { [unowned self] _ in report(.performed) }
        }
    }

    // MARK: The shared transaction

    override func lend(_ loan: TransactionLoan?) {
        guard let loan else {
            return world.violated("an open transaction can be lent", "\(position)")
        }
        note("lends \(loan)")
        do { try link?.send(.write, value: WriteCommand(loan: loan), to: peers) } catch {
            return fail(error)
        }
        link?.flush()
        transactions.report(.done)
    }

    override func awaitWrites(of writers: [Int]) {
        collect(.written, from: writers) { [unowned self] _ in
            steps.runAfterFault { [unowned self] in transactions.report(.done) }
        }
    }

    // MARK: Files

    private func callSink(_ rows: [TriggerRow]) {
        if job.sink == .repeated { job.history.callSink(id: position.id, rows: rows) }

        let run = Int64.random(in: 0 ... .max, using: &world.random)
        let files = TriggerFiles.Listing([position.id, run, Int64(peers.count + 1)])
        pool.run(in: steps, risking: .lateFiles, oneIn: 48) { [unowned self] in
            link?.post(.store, files.bytes, to: peers)
            steps.runAfterFault { [unowned self] in store(files) }
        }
    }

    /// Writes the driver's own file, and waits for those of the executors.
    private func store(_ files: TriggerFiles.Listing) {
        job.history.files?.writeHidden(share?.held ?? [], part: 0, of: files)
        let awaited = job.bug == .skipStored ? Array(peers.dropLast()) : peers
        collect(.stored, from: awaited) { [unowned self] _ in
            listing = files
            finish()
        }
    }

    /// Makes the listed files visible, one in each step.
    private func publish(from part: Int64 = 0) {
        guard let files = listing else { return finish() }
        guard part < files.count else {
            job.history.files?.removeHidden(of: files.batch)
            listing = nil
            return finish()
        }
        steps.runAfterFault { [unowned self] in
            job.history.files?.publish(part: part, of: files)
            publish(from: part + 1)
        }
    }
}
