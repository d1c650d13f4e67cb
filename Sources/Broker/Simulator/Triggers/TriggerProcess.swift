internal import MillraceBase
internal import MillraceClientCore
internal import MillraceRecords
internal import MillraceStreamCore
internal import MillraceStreams

/// Runs the lanes one after the other in a random order.
private final class ShuffledScheduler: LaneScheduler {
    private var random: SeededGenerator

    init(seed: UInt64) { random = SeededGenerator(seed: seed) }

    func run(_ count: Int, isLarge: Bool, _ body: (Int) -> Void) {
        for lane in (0..<count).shuffled(using: &random) { body(lane) }
    }
}

/// One run of the query of a `TriggerJob`. It carries out the effects of `TriggerDriver` as
/// SparkRuntime's `QueryRun` and `Checkpoint` do.
final class TriggerProcess {
    /// A trigger with more effects than this does not end.
    private static let effectsMax = 20_000

    let steps: StepRunner
    private unowned let world: World
    private unowned let job: TriggerJob
    private let number: Int
    private let writer: SimulatedWriter
    private let reader: SimulatedRangeReader
    private let space = MemorySpillSpace()
    private var position = TriggerPosition()
    private var lanes: DrivenLanes?
    /// The changelog records since the last commit, by lane.
    private var changes: [[ProducerRecord]] = []

    private var driver = TriggerDriver(.bounded, finishers: [])
    private var effectCount = 0
    /// The trigger's fetched records that no round has read, and the offset of the first.
    private var unread: ArraySlice<ProducerRecord> = []
    private var unreadOffset: Int64 = 0
    private var inputs: [DrivenLanes.Input?] = []
    /// Where the last commit ended in the changelog of each lane with a copy.
    private var copyOffsets: [Int32: Int64] = [:]

    init(_ world: World, _ job: TriggerJob, number: Int) {
        let steps = StepRunner(world)
        (self.world, self.job, self.number, self.steps) = (world, job, number, steps)
        writer = SimulatedWriter(world, steps, transactionalID: TriggerPlan.job)
        reader = SimulatedRangeReader(world, steps)
        reader.onFailure = { [unowned self] in fail($0) }
        steps.onKill = { [unowned self] in
            note("ends")
            writer.links.closeAll()
            reader.links.closeAll()
            lanes?.close()
        }
        writer.run(.initialize) { [unowned self] error in
            if let error { fail(error) } else { readLog() }
        }
    }

    private func note(_ text: @autoclosure () -> String) {
        world.record.detail("process \(number): \(text())")
    }

    private func isFault(oneIn count: UInt64) -> Bool {
        !job.isCalm && world.random.next() % count == 0
    }

    /// Rebuilds a damaged copy. Every other failure ends the process.
    private func fail(_ error: any Error) {
        note("\(error)")
        if lanes?.hasDamagedCopy == true {
            job.history.counts.damagedCopies += 1
            return load()
        }
        if case LaneFailure.storage = error { return steps.kill() }
        if !(error is ClientError || error is MemorySpillSpace.Failure) {
            world.violated("a query fails only by a fault", "\(error)")
        }
        steps.kill()
    }

    // MARK: The checkpoint

    private func logRecord(_ position: TriggerPosition, in topic: String) -> ProducerRecord {
        ProducerRecord(topic: topic, partition: 0, key: TriggerPosition.key, value: position.bytes)
    }

    private func commit(_ records: [ProducerRecord], _ done: @escaping ([Int64]) -> Void) {
        writer.commit(records) { [unowned self] result in
            switch result {
            case .success(let offsets): steps.runAfterFault { done(offsets) }
            case .failure(let error): fail(error)
            }
        }
    }

    /// Commits a marker to each partition, because a replaced leader can report an outdated end.
    private func findEnds(of partitions: [NamedPartition], _ done: @escaping ([Int64]) -> Void) {
        commit(partitions.map { .changelogMarker(in: $0) }) { [unowned self] ends in
            if ends.contains(where: { $0 < 0 }) {
                findEnds(of: partitions, done)
            } else {
                done(ends)
            }
        }
    }

    /// Passes the rest of the reader's ranges to `body`.
    private func readAll(
        _ body: @escaping ([FetchedRecords]) throws -> Void, then done: @escaping () throws -> Void
    ) {
        reader.next { [unowned self] parts in
            do {
                guard let parts else { return try done() }
                try body(parts)
                readAll(body, then: done)
            } catch { fail(error) }
        }
    }

    private func readLog() {
        findEnds(of: [TriggerJob.log]) { [unowned self] ends in
            reader.open([TriggerJob.log: 0..<ends[0]])
            readAll { [unowned self] parts in
                for part in parts {
                    try part.forEachRecord { key, value, _ in
                        guard let value, key?.elementsEqual(TriggerPosition.key) == true else {
                            return
                        }
                        position = TriggerPosition(Array(value))
                    }
                }
            } then: { [unowned self] in
                load()
            }
        }
    }

    // MARK: Restoring

    /// Replaces the lanes with ones that have the committed state.
    private func load() {
        lanes.take()?.close()
        reader.open([:])
        let partitions = (0..<job.lanes).map { NamedPartition(TriggerJob.stateTopic, $0) }
        findEnds(of: partitions) { [unowned self] found in
            let ends = Dictionary(uniqueKeysWithValues: zip(partitions.map(\.index), found))
            let options = makeOptions()
            var copies: [Int32: any StateCopy] = [:]
            var ranges: [NamedPartition: Range<Int64>] = [:]
            for (partition, end) in zip(partitions, found) {
                let copy = options.storage == .memory ? nil : openCopy(partition.index, end: end)
                let start = copy.map { job.bug == .skipChanges ? end : $0.offset } ?? 0
                if let copy { copies[partition.index] = copy }
                ranges[partition] = start..<end
            }
            note("restores \(position), with copies of the lanes \(copies.keys.sorted())")
            changes = partitions.map { _ in [] }
            let restored = DrivenLanes(job.plan, options, copies: copies)
            lanes = restored
            reader.open(ranges)
            readAll(restored.restore) { [unowned self] in
                try restored.settle()
                try storeCopies(of: restored, at: ends)
                steps.runAfterFault { [unowned self] in beginTrigger() }
            }
        }
    }

    private func makeOptions() -> DrivenLanes.Options {
        let limit = world.random.pick([256, 2 << 10, 16 << 10, 1 << 20])
        var options = DrivenLanes.Options(
            lanes: job.lanes, pool: MemoryPool(limit: limit, space: space))
        options.storage = world.random.pick([.automatic, .automatic, .automatic, .disk, .memory])
        options.partitions = { [NamedPartition(TriggerPlan.input, $0)] }
        options.spillsResults = Bool.random(using: &world.random)
        options.scheduler = ShuffledScheduler(seed: world.random.next())
        options.changes = { [unowned self] records, lane in
            for record in records {
                changes[Int(lane)].append(
                    ProducerRecord(
                        topic: TriggerJob.stateTopic, partition: lane,
                        key: record.key.map { Array($0) }, value: record.value.map { Array($0) }))
            }
        }
        return options
    }

    private func openCopy(_ lane: Int32, end: Int64) -> MemoryCopy? {
        let copy = job.disk.open(lane: lane)
        if copy.offset > end { copy.clear() }
        guard copy.offset > 0 else {
            copy.close()
            return nil
        }
        job.history.counts.continuedCopies += 1
        return copy
    }

    private func storeCopies(of lanes: DrivenLanes, at offsets: [Int32: Int64]) throws {
        try lanes.storeCopies(offsets: offsets) { job.disk.open(lane: $0) }
    }

    // MARK: Triggers

    private func beginTrigger() {
        guard let lanes else { return }
        if !position.isPlanned {
            let limit: Int64 = world.random.pick([5, 60, 400, 400])
            position.end = min(Int64(job.history.input.count), position.start + limit)
        }
        guard position.isPlanned else {
            return world.timeline.after(20 * Plan.ms) { [weak self] in
                self?.steps.run { [weak self] in self?.beginTrigger() }
            }
        }
        space.fail(at: isFault(oneIn: 16) ? .random(in: 1...200, using: &world.random) : 0)
        driver = lanes.makeDriver(.trigger(hasExternalSink: job.hasExternalSink))
        (lanes.records, unread, unreadOffset, effectCount) = ([], [], position.start, 0)
        reader.open([NamedPartition(TriggerPlan.input, 0): position.start..<position.end])
        report(.performed)
    }

    /// Gives the driver the result of its last effect, and carries out the next one.
    private func report(_ event: TriggerDriver.Event) {
        steps.runAfterFault { [unowned self] in
            guard let lanes else { return }
            let effect = driver.step(event)
            note("trigger \(position.id): \(effect)")
            effectCount += 1
            if effectCount > Self.effectsMax { world.violated("a trigger ends", "\(position)") }
            do {
                switch effect {
                case .read: read()
                case .run(let round):
                    let taken = inputs
                    inputs = []
                    report(try lanes.run(round, inputs: taken))
                case .perform(let action): try perform(action, lanes)
                case .finished: beginTrigger()
                }
            } catch { fail(error) }
        }
    }

    /// Divides some of the fetched records among the lanes, in consecutive pieces.
    private func read() {
        guard !unread.isEmpty else { return fetch() }
        inputs = (0..<job.lanes).map { lane -> DrivenLanes.Input? in
            let piece = unread.prefix(world.random.pick([0, 1, 4, 20, 60]))
            guard !piece.isEmpty else { return nil }
            let fetched = FetchedRecords(
                piece, in: NamedPartition(TriggerPlan.input, lane), from: Offset(unreadOffset))
            unread = unread.dropFirst(piece.count)
            unreadOffset += Int64(piece.count)
            return { try $0.read(fetched) }
        }
        report(.read(hasInput: true))
    }

    private func fetch() {
        reader.next { [unowned self] parts in
            guard let parts else { return report(.read(hasInput: false)) }
            do {
                for part in parts {
                    try part.forEachRecord { _, value, offset in
                        guard offset.rawValue < position.end else { return }
                        unread.append(
                            ProducerRecord(topic: TriggerPlan.input, value: value.map { Array($0) })
                        )
                    }
                }
                read()
            } catch { fail(error) }
        }
    }

    private func perform(_ action: TriggerDriver.Action, _ lanes: DrivenLanes) throws {
        switch action {
        case .commitPlan:
            guard job.bug != .skipPlan else { break }
            return commit([logRecord(position, in: TriggerJob.log.topic)]) { [unowned self] _ in
                report(.performed)
            }
        case .begin: lanes.setWallTime(HostClock.timestamp(at: world.timeline.now))
        case .report:
            try lanes.collectChanges()
            let stores = lanes.tasks.flatMap { $0.wiring.stateStores.values }
            if stores.contains(where: \.hasSpilled) { job.history.counts.spills += 1 }
        case .callSink:
            let rows = lanes.records.map { TriggerRow($0.value ?? []) }
            job.history.callSink(id: position.id, rows: rows)
        case .commit: return try commitTrigger(lanes)
        case .storeCopies: try storeCopies(of: lanes, at: copyOffsets)
        }
        report(.performed)
    }

    private func commitTrigger(_ lanes: DrivenLanes) throws {
        if job.bug == .storeEarly { try storeCopies(of: lanes, at: [:]) }
        guard !isFault(oneIn: 24) else {
            note("aborts trigger \(position.id)")
            return job.bug == .keepLanes ? beginTrigger() : load()
        }
        let marked = lanes.lanesWithCopies
        var records = lanes.records
        records.append(logRecord(position, in: TriggerPlan.output))
        records += changes.joined()
        records.append(logRecord(position.next, in: TriggerJob.log.topic))
        records += marked.map { .changelogMarker(in: NamedPartition(TriggerJob.stateTopic, $0)) }
        changes = changes.map { _ in [] }
        commit(records) { [unowned self] offsets in
            let markers = zip(marked, offsets.suffix(marked.count)).filter { $0.1 >= 0 }
            (copyOffsets, position) = (Dictionary(uniqueKeysWithValues: markers), position.next)
            report(.performed)
        }
    }
}
