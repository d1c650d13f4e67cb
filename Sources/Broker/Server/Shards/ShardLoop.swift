internal import Broker
internal import MillraceBase
internal import MillraceNet
internal import MillraceProtocol
internal import Replication
internal import Settings
internal import Storage

/// Runs one shard on one event loop: carries events to it and its effects to sockets, disks and
/// other threads. Decides nothing but where a write runs (`WritePace`) and which writes share a
/// system call (`GatheredWrites`). Loop's thread only.
final class ShardLoop: ConnectionHandler, EventLoopDelegate {
    /// What a loop shares with the rest of the node.
    struct Surroundings: Sendable {
        let shards: [Mailbox<ShardInput>]
        let control: @Sendable (ControlMessage) -> Void
        let disks: LogThreads
        let cleaner: LogCleaner
        let remote: RemoteThreads?
        let checkpoints: CheckpointWriter
        let metrics: NodeMetrics
        /// What `queued.max.request.bytes` allows.
        let requestMemory: MemoryBudget
        let links: LinkSettings
        let security: NodeSecurity
        let configureNetwork: @Sendable (DynamicNetwork) -> Void
        let stopped: @Sendable (_ isClean: Bool) -> Void
        let log: Log
    }

    private let loop: EventLoop
    private let waker: Waker
    private let shard: Shard
    private let index: Int
    private let around: Surroundings
    private var effects: [ShardEffect] = []
    /// Events that effects brought about; told once the effects at hand are done.
    private var pending = Deque<ShardEvent>()
    private var isRunning = false
    private var isStopping = false
    private var hasStopped = false
    private var timer: (deadline: Instant, id: LoopTimerID)?
    /// Appends that disk threads are writing, by partition: what follows must go there too.
    private var slowWrites: [PartitionSlot: Int] = [:]
    private var gathered = GatheredWrites()
    /// Set while a Produce request is handled. Its writes may wait for the end of the turn.
    private var isGathering = false
    private var pace = WritePace()
    /// The journal frame to request at the end of the turn, so that its appends share one sync.
    private var wantedFrame: UInt64?
    /// Of the checkpoints last taken: disk threads may come to an older one later.
    private var checkpointNumber = 0
    private let appendTime: HistogramCell
    /// Connections to the leaders that this shard's partitions follow.
    private var peers: PeerLinks?
    private var sessions: SessionDriver?

    init(
        loop: EventLoop, waker: Waker, shard: Shard, inbox: Mailbox<ShardInput>,
        around: Surroundings
    ) {
        (self.loop, self.waker, self.shard, self.around) = (loop, waker, shard, around)
        index = shard.identity.index
        appendTime = around.metrics.appendTime.cell()
        shard.gathersForFollowers = true
        loop.delegate = self
        peers = PeerLinks(
            loop: loop, settings: around.links, failures: around.metrics.peerFailures,
            log: around.log
        ) { [unowned self] ticket, outcome in
            switch outcome {
            case .answered(let frame, let version):
                tell(.answered(ticket, UnsafeRawBufferPointer(frame), version: version))
            case .lost: tell(.lost(ticket))
            }
        }
        sessions = SessionDriver(loop: loop, security: around.security) { [unowned self] in
            tell(.session($0, $1))
        }
        loop.attach(inbox) { [unowned self] inputs in
            for input in inputs { receive(input) }
        }
    }

    private func serve(_ listening: [Listening]) {
        for entry in listening {
            do throws(NetError) {
                try loop.listen(on: entry.socket, settings: entry.settings, handler: self)
            } catch {
                around.log.error(
                    "cannot accept connections", code: "net.listen",
                    ["listener": .text(entry.socket.name), "cause": .text(error.description)])
            }
        }
    }

    func run() { loop.run() }

    // MARK: Events

    func opened(_ connection: Connection) {
        if let info = sessions?.opened(connection) { tell(.opened(connection.key, info)) }
    }

    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {
        let limitsRequestTime = shard.quotas.limitsRequestTime
        // A quota on request time must charge each write to its own request.
        if !limitsRequestTime, Self.isProduce(frame) {
            isGathering = true
            tell(.frame(Self.key(connection.id), frame))
            isGathering = false
            return
        }
        // Other requests see the records that were produced before them.
        completeGathered()
        guard limitsRequestTime else { return tell(.frame(Self.key(connection.id), frame)) }
        let start = SystemClock.instant()
        tell(.frame(Self.key(connection.id), frame))
        shard.quotas.chargeRequestTime(SystemClock.instant() - start, at: loop.now)
    }

    private static func isProduce(_ frame: UnsafeMutableRawBufferPointer) -> Bool {
        frame.count >= 2
            && Int16(bigEndian: frame.loadUnaligned(as: Int16.self)) == ApiKey.produce.rawValue
    }

    func burstEnded(on connection: Connection) {
        // No response carries the acknowledgement before the sync has ended.
        if shard.hasUnansweredWrites(on: Self.key(connection.id)) { connection.acknowledgeNow() }
    }

    func inputEnded(on connection: Connection) {
        completeGathered()
        tell(.inputEnded(Self.key(connection.id)))
    }

    func closed(_ connection: Connection, reason: CloseReason) {
        note(reason, of: connection)
        sessions?.closed(connection, reason: reason)
        tell(.closed(Self.key(connection.id)))
        // The loop can close a connection after the end of its turn.
        requestCommit()
    }

    private func note(_ reason: CloseReason, of connection: Connection) {
        let peer = LogValue.text("\(connection.peer)")
        switch reason {
        // The loop has written a line for these itself.
        case .handshakeFailed, .frameSize: break
        case .memoryExhausted:
            around.log.warn(
                "connection closed: request memory is exhausted", code: "net.memory",
                ["peer": peer])
        default:
            around.log.debug(
                "connection closed", ["peer": peer, "reason": .text("\(reason)")])
        }
    }

    func turnEnded(_ loop: EventLoop) {
        completeGathered()
        // Responses leave at the end of the turn anyway.
        while shard.awaitsLull { tell(.lull) }
        requestCommit()
        guard let deadline = shard.nextDeadline else { return }
        if let timer {
            if timer.deadline <= deadline { return }
            loop.cancel(timer.id)
        }
        let id = loop.schedule(at: deadline) { [unowned self] in
            timer = nil
            // Under constant load, periodic work would otherwise always find appends in flight.
            completeGathered()
            tell(.tick)
        }
        timer = (deadline, id)
    }

    private func requestCommit() {
        guard let frame = wantedFrame.take() else { return }
        around.disks.journal.request(frame: frame, for: index, at: around.shards[index])
    }

    private func receive(_ input: ShardInput) {
        completeGathered()
        switch input {
        case .message(.remoteDone) where isStopping: break
        case .message(let message):
            tell(.message(message))
            around.requestMemory.drop(message.requestBytes)
        case .written(let write):
            if let count = slowWrites[write.slot] {
                slowWrites[write.slot] = count > 1 ? count - 1 : nil
            }
            if write.wasSlow { pace.slowElsewhere(at: SystemClock.instant()) }
            around.requestMemory.drop(write.byteCount)
            tell(.written(write.slot, write.append, write.fault))
            if isStopping { stop() }
        case .flushed(let slot, let job, let fault):
            tell(.flushed(slot, job, fault))
            if isStopping { stop() }
        case .journalCommitted: if !hasStopped { tell(.journalCommitted) }
        case .startOffsetsSaved(let isWritten): tell(.startOffsetsSaved(isWritten: isWritten))
        case .loaded(let key): if !hasStopped { tell(.loaded(key)) }
        case .cleaned(let slot, let result): tell(.cleaned(slot, result))
        case .sample(let sampler): sampler.store(hasStopped ? nil : ShardSample(shard), of: index)
        case .serve(let listening): serve(listening)
        case .stopServing:
            loop.stopListening()
            loop.forEachConnection { $0.closeAfterFlush("the node is shutting down") }
        case .stop:
            isStopping = true
            stop()
        }
    }

    /// Ends, once the disk threads have told how what they were writing and flushing went.
    private func stop() {
        guard !hasStopped, !shard.replicas.isBusy else { return }
        hasStopped = true
        // What was never opened is as clean as it was found.
        let directory = shard.identity.directory
        let isClean =
            shard.hasMetadata ? shard.replicas.closeLogs() : directory.wasStoppedCleanly
        if isClean, shard.hasMetadata {
            writeCheckpoints(shard.replicas.checkpoints(), to: directory)
        }
        waker.stop()
        around.stopped(isClean)
    }

    /// Tells the shard an event and does what it asks, and so on until nothing is left.
    private func tell(_ event: ShardEvent) {
        guard !isRunning else { return pending.append(event) }
        isRunning = true
        carryOut(event)
        while !pending.isEmpty, let event = pending.popFirst() { carryOut(event) }
        isRunning = false
    }

    private func carryOut(_ event: ShardEvent) {
        // The array goes back and forth, so that its memory serves every event.
        var taken: [ShardEffect] = []
        swap(&taken, &effects)
        shard.step(event, at: loop.moment, into: &taken)
        for effect in taken { run(effect) }
        taken.removeAll(keepingCapacity: true)
        swap(&taken, &effects)
    }

    // MARK: Effects

    private func run(_ effect: ShardEffect) {
        switch effect {
        case .send(let key, let reply): send(reply, on: key)
        case .close(let key, let reason):
            // The responses to earlier requests leave before the connection closes.
            writeGathered()
            connection(key)?.closeAfterFlush(reason)
        case .pause(let key): connection(key)?.pauseReading()
        case .resume(let key): connection(key)?.resumeReading()
        case .session(let key, let effect): sessions?.run(effect, on: key)
        case .post(let shard, let message):
            around.requestMemory.keep(message.requestBytes)
            around.shards[shard].post(.message(message))
        case .control(let message):
            around.requestMemory.keep(message.requestBytes)
            around.control(message)
        case .call(let call): peers?.send(call)
        case .disconnect(let address): peers?.disconnect(address)
        case .write(let slot, let append, let bytes): write(append, bytes, slot)
        case .flush(let slot, let job): flush(job, slot)
        case .commitJournal(let frame): wantedFrame = frame
        case .clean(let slot, let job):
            let inbox = around.shards[index]
            let view = shard.view?.config
            let settings = CleanerSettings(
                view ?? BrokerConfigView(fixed: shard.identity.settings.config))
            around.cleaner.clean(job, of: index, settings) { inbox.post(.cleaned(slot, $0)) }
        case .load(let job): load(job)
        case .remote(let job):
            let (inbox, ticket) = (around.shards[index], job.ticket)
            around.remote?.submit(job) { inbox.post(.message(.remoteDone(ticket: ticket))) }
        case .remove(let job): remove(job)
        case .removeTree(let path, let reference, let delay): removeTree(path, reference, delay)
        case .checkpoint(let directory, let checkpoints, isUrgent: true):
            writeCheckpoints(checkpoints, to: directory)
        case .checkpoint(let directory, let checkpoints, isUrgent: false):
            checkpointNumber += 1
            let (writer, index, number) = (around.checkpoints, index, checkpointNumber)
            around.disks.upkeep.submit(lane: 0) {
                writer.write(checkpoints, number, of: index, to: directory)
            }
        case .saveStartOffsets(let directory, let checkpoints):
            checkpointNumber += 1
            let (writer, index, number) = (around.checkpoints, index, checkpointNumber)
            let inbox = around.shards[index]
            around.disks.upkeep.submit(lane: 0) {
                let isWritten = writer.write(checkpoints, number, of: index, to: directory)
                inbox.post(.startOffsetsSaved(isWritten: isWritten))
            }
        case .configureNetwork(let network): around.configureNetwork(network)
        case .configureCleaner(let settings): around.cleaner.configure(settings)
        case .wake: break  // `turnEnded` looks for the next deadline
        }
    }

    private func writeCheckpoints(_ checkpoints: DirectoryCheckpoints, to directory: LogDirectory) {
        checkpointNumber += 1
        around.checkpoints.write(checkpoints, checkpointNumber, of: index, to: directory)
    }

    private static func key(_ id: ConnectionID) -> ConnectionKey {
        ConnectionKey(slot: id.slot, generation: id.generation)
    }

    private func connection(_ key: ConnectionKey) -> Connection? {
        loop.connection(ConnectionID(slot: key.slot, generation: key.generation))
    }

    private func send(_ reply: Reply, on key: ConnectionKey) {
        guard let connection = connection(key) else { return }
        guard !reply.insertions.isEmpty else { return connection.send(reply.bytes) }
        var start = 0
        for insertion in reply.insertions {
            send(reply.bytes, start..<insertion.position, on: connection)
            send(insertion.slice, on: connection)
            start = insertion.position
        }
        send(reply.bytes, start..<reply.bytes.count, on: connection)
    }

    private func send(_ bytes: [UInt8], _ range: Range<Int>, on connection: Connection) {
        bytes.withUnsafeBytes {
            connection.send(copying: UnsafeRawBufferPointer(rebasing: $0[range]))
        }
    }

    private func send(_ slice: LogSlice, on connection: Connection) {
        guard let descriptor = slice.file.descriptor else {
            // The shard has copied the records, because it holds too many files open.
            guard let bytes = try? slice.bytes(), bytes.count == slice.byteCount else {
                return connection.close("the log segment is shorter than the response")
            }
            return connection.send(bytes)
        }
        connection.send(
            file: descriptor, offset: slice.position, count: slice.byteCount, retaining: slice.file)
    }

    private func write(
        _ append: StagedAppend, _ bytes: UnsafeRawBufferPointer, _ slot: PartitionSlot
    ) {
        // A partition's writes stay in order: none overtakes those that a disk thread has.
        let isSlow =
            append.createsFiles || pace.isSlow(at: loop.now)
            || (!slowWrites.isEmpty && slowWrites[slot] != nil)
        let mayWait = isGathering && !isSlow && AppendRun.accepts(append)
        if mayWait, gathered.add(append, bytes, to: slot) { return }
        writeGathered()
        if mayWait, gathered.add(append, bytes, to: slot) { return }
        if isSlow { return writeElsewhere(append, Array(bytes), slot) }
        let directory = shard.identity.directory
        let fault = timeWrite { () throws(FileFault) in try append.perform(bytes, in: directory) }
        pending.append(.written(slot, append, fault))
    }

    /// Writes the gathered appends and reports them to the shard.
    private func completeGathered() {
        guard !gathered.isEmpty else { return }
        writeGathered()
        if !isRunning, let event = pending.popFirst() { tell(event) }
    }

    /// Writes the gathered appends and queues their events.
    private func writeGathered() {
        guard !gathered.isEmpty else { return }
        let directory = shard.identity.directory
        for (slot, run) in zip(gathered.slots, gathered.runs) {
            let fault = timeWrite { () throws(FileFault) in try run.perform(in: directory) }
            pending.append(.writtenRun(slot, run.appends, fault))
        }
        gathered.removeAll()
    }

    private func timeWrite(_ write: () throws(FileFault) -> Void) -> FileFault? {
        let start = pace.begin(at: SystemClock.instant(), sleeps: WritePace.threadSleeps)
        let fault = Self.fault(write)
        let time = pace.end(start, at: SystemClock.instant(), sleeps: WritePace.threadSleeps)
        appendTime.record(UInt64(clamping: time.nanosecondsClamped))
        return fault
    }

    private func writeElsewhere(_ append: StagedAppend, _ bytes: [UInt8], _ slot: PartitionSlot) {
        slowWrites[slot, default: 0] += 1
        around.requestMemory.keep(bytes.count)
        let (inbox, appendTime) = (around.shards[index], around.metrics.appendTime)
        let directory = shard.identity.directory
        directory.reserve.enqueued(bytes.count)
        around.disks.writes.submit(lane: lane(of: slot)) {
            let (begin, sleeps) = (SystemClock.instant(), WritePace.threadSleeps())
            let fault = bytes.withUnsafeBytes { bytes in
                Self.fault { () throws(FileFault) in try append.perform(bytes, in: directory) }
            }
            directory.reserve.dequeued(bytes.count)
            let time = SystemClock.instant() - begin
            appendTime.record(UInt64(clamping: time.nanosecondsClamped))
            let wasSlow =
                time > WritePace.slow && WritePace.threadSleeps() > sleeps && !append.createsFiles
            inbox.post(
                .written(
                    ShardInput.Written(
                        slot: slot, append: append, byteCount: bytes.count, wasSlow: wasSlow,
                        fault: fault)))
        }
    }

    /// Slots are numbered per shard, so the shard's index spreads them over the disk threads.
    private func lane(of slot: PartitionSlot) -> Int { slot.index + index }

    private func flush(_ job: FlushJob, _ slot: PartitionSlot) {
        let (inbox, time) = (around.shards[index], around.metrics.flushTime)
        let threads = job.isLarge ? around.disks.largeSyncs : around.disks.syncs
        threads.submit(lane: lane(of: slot)) {
            let begin = SystemClock.instant()
            let fault = Self.fault { () throws(FileFault) in try job.perform() }
            time.record(UInt64(clamping: (SystemClock.instant() - begin).nanosecondsClamped))
            inbox.post(.flushed(slot, job, fault))
        }
    }

    private func load(_ job: PageLoad) {
        let inbox = around.shards[index]
        around.disks.syncs.submit(lane: job.key.partition.hashValue) {
            job.range.load()
            inbox.post(.loaded(job.key))
        }
    }

    private func remove(_ job: RemovalJob) {
        let log = around.log
        around.disks.upkeep.submit(lane: 0) {
            if let fault = Self.fault({ () throws(FileFault) in try job.perform() }) {
                log.warn("failed to delete files", ["cause": .text(fault.description)])
            }
        }
    }

    private func removeTree(_ path: String, _ reference: FileSystemReference, _ delay: Duration) {
        let (disks, log) = (around.disks, around.log)
        loop.schedule(at: loop.now + delay) {
            disks.upkeep.submit(lane: 0) {
                let fault = Self.fault { () throws(FileFault) in
                    try reference.fileSystem.removeTree(path)
                }
                if let fault {
                    log.warn("failed to delete a directory", ["cause": .text(fault.description)])
                }
            }
        }
    }

    private static func fault(_ body: () throws(FileFault) -> Void) -> FileFault? {
        do throws(FileFault) {
            try body()
            return nil
        } catch {
            return error
        }
    }
}
