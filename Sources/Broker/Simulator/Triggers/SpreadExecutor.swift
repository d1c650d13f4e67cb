internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreamCore

/// A process that runs lanes for any driver. Each attempt has its own thread and producer.
final class SpreadExecutor {
    let steps: StepRunner
    let port: ExchangePort
    let number: Int
    let worker: Int
    private var attempts: [ExecutorAttempt] = []

    init(_ world: World, _ job: TriggerJob, _ exchange: SimulatedExchange, number: Int, worker: Int)
    {
        let steps = StepRunner(world)
        self.steps = steps
        self.number = number
        self.worker = worker
        port = ExchangePort(
            world, exchange, steps, isDriver: false, number: number, worker: worker, bug: job.bug)
        port.onStart = { [unowned self, unowned world, unowned job] link in
            for earlier in port.links where earlier !== link {
                port.endpoint.end(earlier.id, .lost(AttemptLost("a later attempt has started")))
            }
            attempts.removeAll { $0.steps.isGone }
            attempts.append(ExecutorAttempt(world, job, self, link))
        }
        steps.onKill = { [unowned self, unowned world] in
            world.record.detail("process \(number): is gone")
            for attempt in attempts where !attempt.steps.isGone { attempt.steps.kill() }
            port.close()
        }
    }

    func stop() {
        port.leave()
        steps.kill()
    }
}

/// Performs the effects of an `ExecutorMachine` in one attempt.
private final class ExecutorAttempt: LaneRunner {
    private unowned let executor: SpreadExecutor
    private let link: SimulatedLink
    private var share: SpreadShare?
    private var trigger = TriggerPosition()
    /// The trigger's records, which are kept until it is committed.
    private var sealed: (records: [ProducerRecord], markers: CopyMarkers)?
    private var machine: ExecutorMachine

    init(_ world: World, _ job: TriggerJob, _ executor: SpreadExecutor, _ link: SimulatedLink) {
        self.executor = executor
        self.link = link
        machine = ExecutorMachine(id: executor.port.id, worker: "\(executor.worker)", bug: job.bug)
        super.init(
            world, job, StepRunner(world, in: executor.steps), number: executor.number,
            worker: executor.worker)
        steps.run { [unowned self] in
            receive { [unowned self] in
                _ = try $0.expect(.prepare)
                finish()
            }
        }
    }

    override func close() {
        super.close()
        link.onChange = nil
        executor.port.remove(link)
    }

    override func report(failure error: any Error) { finish(.failed(error)) }

    private func finish(_ event: ExecutorMachine.Event = .done) {
        steps.run { [unowned self] in
            let effect: ExecutorMachine.Effect
            do { effect = try machine.step(event) } catch {
                link.post(.lost, Array("\(error)".utf8), to: [0])
                return steps.kill()
            }
            do { try perform(effect) } catch { fail(error) }
        }
    }

    private func perform(_ effect: ExecutorMachine.Effect) throws {
        switch effect {
        case .offerCopies: link.post(.prepared, TriggerRow.bytes(of: disk.offsets), to: [0])
        case .receive: return receive { [unowned self] in finish(.received($0)) }
        case .loadLanes(let layout, let own): return load(layout, own: own)
        case .compute(let message): return try compute(message)
        case .write(let loan): return try write(under: loan)
        case .acknowledgeWrite: link.post(.written, to: [0])
        case .storeCopies: try storeCopies()
        }
        finish()
    }

    private func receive(_ done: @escaping (ExchangeMessage) throws -> Void) {
        steps.runAfterFault { [unowned self] in
            wait(on: link, for: { [unowned self] in try link.take(from: 0) }, then: done)
        }
    }

    private func compute(_ message: ExchangeMessage) throws {
        guard let lanes, let share else { throw AttemptLost("no lanes are loaded") }
        switch message.kind {
        case .begin:
            let numbers = message.numbers
            trigger = TriggerPosition(id: numbers[0], start: numbers[1], end: numbers[2])
            share.begin()
            lanes.setWallTime(HostClock.timestamp(at: world.timeline.now))
            planSpillFault(oneIn: 48)
        case .rows:
            let numbers = message.numbers
            let piece = TriggerRow.rows(in: numbers.dropFirst(2)).map {
                ProducerRecord(topic: TriggerPlan.input, value: $0.bytes)
            }
            if inputs.isEmpty { inputs = (0..<job.lanes).map { _ in nil } }
            inputs[Int(numbers[0])] = TriggerPlan.input(
                piece[...], at: numbers[1], for: Int32(numbers[0]))
        case .round:
            try share.spread.follow(message, inputs: inputs)
            inputs = []
            return wait(on: link, for: share.advance) { [unowned self] _ in finish() }
        case .store: return store(share.held, as: share.spread.own, in: .init(message.numbers))
        default:
            _ = try message.expect(.report)
            try collectChanges(of: lanes)
            let markers = markers(of: lanes)
            sealed = (share.output(of: trigger) + changes.take(), markers)
            link.post(.reported, to: [0])
        }
        finish()
    }

    private func store(_ rows: [TriggerRow], as part: Int, in files: TriggerFiles.Listing) {
        if job.pool?.strikes(.lateFiles, oneIn: 96) == true {
            // The file then appears after a successor has published the trigger.
            steps.freeze(forMs: 4000)
            job.replacesDriver = true
        }
        steps.runAfterFault { [unowned self] in
            job.history.files?.writeHidden(rows, part: Int64(part), of: files)
            job.history.counts.executorFiles += 1
            if job.bug == .executorPublishes {
                job.history.files?.publish(part: Int64(part), of: files)
            }
            link.post(.stored, to: [0])
            finish()
        }
    }

    private func load(_ layout: LaneLayout, own: Int) {
        let port = executor.port
        link.processes = layout.processes.map(\.id)
        port.endpoint.add(members: link.processes.filter { $0 != port.id }, to: link.id)

        load(layout.lanes(of: own), as: machine.restore) { [unowned self] loaded in
            share = SpreadShare(job, loaded, layout, own: own, link)
            link.post(.loaded, to: [0])
            finish()
        }
    }

    private func write(under loan: TransactionLoan?) throws {
        guard let loan, let sealed else { throw AttemptLost("there is nothing to write") }
        if job.pool?.strikes(.lostWriter, oneIn: 32) == true {
            guard Bool.random(using: &world.random) else { throw AttemptLost("a write has failed") }
            // The records then arrive after the attempt or the transaction has timed out.
            steps.freeze(forMs: world.random.pick([300, 2500]))
        }

        writer.run(.borrow(loan)) { [unowned self] error in
            if let error { return fail(error) }
            writer.send(sealed.records)
            writer.commit(sealed.markers.records) { [unowned self] result in
                do {
                    copyOffsets = sealed.markers.offsets(in: try result.get())
                    finish()
                } catch { fail(error) }
            }
        }
    }
}
