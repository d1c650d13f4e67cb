internal import Broker
internal import MillraceBase
internal import MillraceRecords
internal import Replication
internal import Settings
internal import Storage

/// Runs one shard of a node, as its thread does in a process.
final class ShardThread {
    private let process: SimulatedProcess
    private unowned let world: World
    private let thread: SimulatedThread
    private let disk: SimulatedThread
    let shard: Shard
    private lazy var served = ServedLinks(thread) { [unowned self] event in
        switch event {
        case .opened(let key, let info): tell(.opened(key, info))
        case .closed(let key): tell(.closed(key))
        case .frame(let key, var frame):
            frame.withUnsafeMutableBytes { tell(.frame(key, $0)) }
        }
    }
    private lazy var calls = PeerCalls(thread) { [unowned self] ticket, outcome in
        switch outcome {
        case .answered(let frame, let version):
            frame.withUnsafeBytes { tell(.answered(ticket, $0, version: version)) }
        case .lost: tell(.lost(ticket))
        }
    }
    private lazy var timer = LoopTimer(thread) { [unowned self] in tell(.tick) }
    private var pending = Deque<ShardEvent>()
    private var isRunning = false
    /// Appends that a slow disk is writing, by partition: what follows goes the same way.
    private var slowWrites: [PartitionSlot: Int] = [:]
    /// Of the checkpoints last taken.
    private var checkpointNumber = 0
    /// Nanoseconds that a write takes which only waits for a slow one before it.
    private static let writeTime: Int64 = 50_000
    private var isStopping = false

    init(_ process: SimulatedProcess, _ shard: Shard) {
        (self.process, self.shard, world) = (process, shard, process.world)
        (thread, disk) = (SimulatedThread(process), SimulatedThread(process))
    }

    func accept(_ end: LinkEnd, listener: String) -> any LinkOwner {
        served.accept(end, listener: listener)
    }

    func post(_ message: ShardMessage) {
        if case .metadata(let update) = message {
            world.metadata.published(update, by: shard.identity.settings.nodeID)
        }
        if case .metadataKnown(let time) = message {
            let now = process.clock.moment(at: world.timeline.now).instant
            world.metadata.knows(shard.identity.settings.nodeID, until: now - time)
            // Draws no lag: what a seed has shown it shows still.
            return thread.run(taking: 0) { [unowned self] in tell(.message(message)) }
        }
        post(.message(message))
    }

    private func post(_ event: ShardEvent) { thread.run { [unowned self] in tell(event) } }

    func endAll(_ body: (LinkEnd) -> Void) {
        served.closeAll(body)
        calls.endAll(body)
    }

    // MARK: The end

    /// Clients go, and come no more.
    func stopServing() {
        thread.run { [unowned self] in served.closeAll { world.network.close($0) } }
    }

    /// A clean stop: clients go, what is being written is waited for, and the logs are closed.
    func stop() {
        thread.run { [unowned self] in
            isStopping = true
            served.closeAll { world.network.close($0) }
            finish()
        }
    }

    private func finish() {
        guard isStopping, !shard.replicas.isBusy else { return }
        isStopping = false
        let directory = shard.identity.directory
        let isClean =
            shard.hasMetadata ? shard.replicas.closeLogs() : directory.wasStoppedCleanly
        if isClean, shard.hasMetadata { writeCheckpoints(shard.replicas.checkpoints()) }
        process.stopped(isClean: isClean)
    }

    // MARK: Steps

    private func tell(_ event: ShardEvent) {
        guard !isRunning else { return pending.append(event) }
        isRunning = true
        carryOut(event)
        while let event = pending.popFirst() { carryOut(event) }
        isRunning = false
        if let deadline = shard.nextDeadline { timer.set(deadline) }
        if isStopping { finish() }
    }

    private func carryOut(_ event: ShardEvent) {
        var effects: [ShardEffect] = []
        shard.step(event, at: thread.moment, into: &effects)
        for effect in effects { run(effect) }
    }

    private func run(_ effect: ShardEffect) {
        switch effect {
        case .send(let key, let reply): send(reply, on: key)
        case .close(let key, _): served.close(key)
        // Clients here never have so much under way.
        case .load: preconditionFailure("simulated files are always cached")
        case .pause, .resume, .session, .configureNetwork, .configureCleaner, .wake: break
        case .post(let shard, let message): process.shards[shard].post(message)
        case .control(let message):
            if case .metadataApplied = message { world.nodes[process.host].checkEligibility() }
            process.control?.post(.message(message))
        case .commitJournal: process.journal.commit { [unowned self] in post(.journalCommitted) }
        case .call(let call): calls.send(call)
        case .disconnect(let address): calls.disconnect(address)
        case .write(let slot, let append, let bytes): write(append, bytes, slot)
        case .flush(let slot, let job):
            disk.run(taking: process.syncTime()) { [unowned self] in
                let fault = Faults.of { () throws(FileFault) in try job.perform() }
                post(.flushed(slot, job, fault))
            }
        case .clean(let slot, let job):
            if let ago = job.inSyncAgo, let id = shard.replicas[slot]?.id {
                world.metadata.forgets(shard.identity.settings.nodeID, id, inSyncAgo: ago)
            }
            disk.run(taking: process.syncTime()) { [unowned self] in
                let result = CleaningJob.Result { () throws(StorageError) in
                    try job.perform(keyBytesMax: 1 << 20, contexts: CodecContexts()) { _ in
                        true
                    } deliver: {
                        post(.cleaned(slot, .group($0)))
                    }
                }
                post(.cleaned(slot, .ended(result)))
            }
        case .remote(let job): run(job)
        case .remove(let job):
            disk.run { _ = Faults.of { () throws(FileFault) in try job.perform() } }
        case .removeTree(let path, let reference, let delay):
            thread.after(delay.nanosecondsClamped) {
                _ = Faults.of { () throws(FileFault) in
                    try reference.fileSystem.removeTree(path)
                }
            }
        case .checkpoint(_, let checkpoints, isUrgent: true): writeCheckpoints(checkpoints)
        case .checkpoint(let directory, let checkpoints, isUrgent: false):
            checkpointNumber += 1
            let (index, number) = (shard.identity.index, checkpointNumber)
            disk.run(taking: process.syncTime()) { [unowned self] in
                process.checkpoints.write(checkpoints, number, of: index, to: directory)
            }
        case .saveStartOffsets(let directory, let checkpoints):
            checkpointNumber += 1
            let (index, number) = (shard.identity.index, checkpointNumber)
            disk.run(taking: process.syncTime()) { [unowned self] in
                let isWritten = process.checkpoints.write(
                    checkpoints, number, of: index, to: directory)
                post(.startOffsetsSaved(isWritten: isWritten))
            }
        }
    }

    private func run(_ job: RemoteJob) {
        disk.after(world.store.delay()) { [unowned self] in
            job.perform(world.store)
            disk.after(world.store.delay()) { [unowned self] in
                post(ShardMessage.remoteDone(ticket: job.ticket))
            }
        }
    }

    private func writeCheckpoints(_ checkpoints: DirectoryCheckpoints) {
        checkpointNumber += 1
        process.checkpoints.write(
            checkpoints, checkpointNumber, of: shard.identity.index, to: shard.identity.directory)
    }

    private func send(_ reply: Reply, on key: ConnectionKey) {
        var frame: [UInt8] = []
        var start = 0
        for insertion in reply.insertions {
            frame += reply.bytes[start..<insertion.position]
            do {
                frame += try insertion.slice.bytes()
            } catch {
                // As a process does that cannot send what it has promised.
                return served.close(key)
            }
            start = insertion.position
        }
        frame += reply.bytes[start...]
        served.send(Array(frame.dropFirst(4)), on: key)
    }

    private func write(
        _ append: StagedAppend, _ bytes: UnsafeRawBufferPointer, _ slot: PartitionSlot
    ) {
        let (isSlow, directory) = (process.isDiskSlow(), shard.identity.directory)
        guard isSlow || slowWrites[slot] != nil else {
            let fault = Faults.of { () throws(FileFault) in
                try append.perform(bytes, in: directory)
            }
            return pending.append(.written(slot, append, fault))
        }
        slowWrites[slot, default: 0] += 1
        let copy = Array(bytes)
        disk.run(taking: isSlow ? process.syncTime() : Self.writeTime) { [unowned self] in
            let fault = copy.withUnsafeBytes { bytes in
                Faults.of { () throws(FileFault) in try append.perform(bytes, in: directory) }
            }
            thread.run { [unowned self] in
                if let count = slowWrites[slot] { slowWrites[slot] = count > 1 ? count - 1 : nil }
                tell(.written(slot, append, fault))
            }
        }
    }
}
