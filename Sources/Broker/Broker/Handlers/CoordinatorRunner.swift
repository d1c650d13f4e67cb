internal import Coordinators
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords
internal import Replication
internal import Settings
internal import Storage

/// A kind of coordinators as shards run them.
protocol ShardCoordinator: CoordinatorMachine {
    /// The internal topic that keeps their state.
    static var topic: String { get }
    /// Makes empty machines for a partition.
    static func maker(for shard: Shard) -> () -> Self
    static func timer(partition: Int32) -> ShardTimer
    static func message(_ call: CoordinatorCall<Self>) -> ShardMessage
    static func message(_ answer: CoordinatorAnswer<Self>) -> ShardMessage
    /// The event that gives a machine the current metadata. It must have no effects.
    static func environment(of shard: Shard) -> Event?
    /// What it must be told when a topic is gone.
    static func events(deleted topic: String) -> [Event]
    /// What it must be told of topics that changed while its log took no records, or before it was
    /// loaded.
    func missedEvents(_ view: MetadataView) -> [Event]
    /// Does what only this kind wants, and tells the runner what came of it.
    static func carryOut(_ order: Order, for term: CoordinatorTerm, _ shard: Shard)
}

extension ShardCoordinator {
    static func environment(of shard: Shard) -> Event? { nil }
}

/// A coordinator from its election, or the loss of its state, to the next.
struct CoordinatorTerm {
    var partition: Int32
    var leaderEpoch: LeaderEpoch
    fileprivate var number: UInt64
}

/// The coordinators of one kind on a shard, one for each partition of their topic that it leads:
/// carries out what they want of their logs, of time, and of who asked.
final class CoordinatorRunner<Machine: ShardCoordinator> {
    private typealias Host = CoordinatorHost<Machine>

    /// The coordinator of one partition. A class: its state is large, and is looked at in place.
    private final class Led {
        let slot: PartitionSlot
        var host: Host
        var timer: (id: TimerID, at: Instant)?
        /// What it wants to read once all of the log is committed.
        var reads: Offset?
        /// Topics changed, and it is told once its log takes records.
        var hasMissedEvents = false
        /// What orders came to while the log took no records.
        var held: [Machine.Event] = []
        var term: CoordinatorTerm
        /// The operation number of the last committed append. That commit has confirmed the
        /// leadership for all requests with lower numbers.
        var lastCommitted: UInt64 = 0

        init(slot: PartitionSlot, host: Host, term: CoordinatorTerm) {
            (self.slot, self.host, self.term) = (slot, host, term)
        }

        /// Whether something waits for the log to take records again.
        var isBehind: Bool { hasMissedEvents || !held.isEmpty }
    }

    /// By partition.
    private var led: [Int32: Led] = [:]
    private var asked: [RequestToken: (asker: CoordinatorAsker, promisesChange: Bool)] = [:]
    private var appends: [UInt64: (partition: Int32, change: ChangeToken)] = [:]
    /// Gathers answers of several.
    private let gathered: CoordinatorRequests<Machine>

    /// How much of a log is read in one turn, so that other requests are served while a long one is
    /// loaded.
    private static var loadBytes: Int { 128 << 10 }
    /// How soon one whose log takes nothing looks again.
    private static var heldDelay: Duration { .milliseconds(250) }

    init(gathering gathered: CoordinatorRequests<Machine>) { self.gathered = gathered }

    /// Calls `body` with each coordinator, in the order of partitions.
    func forEachMachine(_ body: (Machine) -> Void) {
        for (_, led) in led.sorted(by: { $0.key < $1.key }) { body(led.host.machine) }
    }

    /// The coordinators that have their whole state, in the order of partitions.
    var loaded: [(partition: Int32, machine: Machine)] {
        led.sorted { $0.key < $1.key }.map { ($0.key, $0.value.host.machine) }
            .filter { $0.1.isLoaded && !$0.1.hasLostState }
    }

    // MARK: Partitions and topics

    /// This node leads a partition of the topic from now on, or with another epoch; with no slot it
    /// does not any more.
    func assigned(_ partition: Int32, _ slot: PartitionSlot?, _ shard: Shard) {
        forget(partition, shard)
        guard let slot, let replica = shard.replicas[slot] else { return }
        led[partition] = Led(
            slot: slot,
            host: Host(contexts: shard.replicas.contexts, Machine.maker(for: shard)),
            term: CoordinatorTerm(
                partition: partition, leaderEpoch: replica.leaderEpoch,
                number: shard.newOperation()))
        step(partition, .tick, shard)
    }

    /// The partition is led no more: whoever waits is told, and the state goes.
    private func forget(_ partition: Int32, _ shard: Shard) {
        guard led[partition] != nil else { return }
        step(partition, .lost(.notCoordinator, reloads: false), shard)
        if let timer = led[partition]?.timer { shard.upkeep.timers.cancel(timer.id) }
        led[partition] = nil
        isLoading = led.contains { $0.value.reads != nil }
    }

    /// A topic is gone: the coordinators are told, or gone themselves.
    func topicDeleted(_ name: String, _ shard: Shard) {
        for partition in led.keys.sorted() {
            if name == Machine.topic {
                forget(partition, shard)
            } else if takesRecords(partition, shard) {
                for event in Machine.events(deleted: name) {
                    step(partition, .machine(event), shard)
                }
            } else {
                led[partition]?.hasMissedEvents = true
                schedule(partition, shard)
            }
        }
    }

    /// Gives every coordinator the current metadata, even if its log accepts no records.
    func updateEnvironment(_ shard: Shard) {
        for coordinator in led.values { updateEnvironment(of: coordinator, shard) }
    }

    private func updateEnvironment(of coordinator: Led, _ shard: Shard) {
        guard let event = Machine.environment(of: shard) else { return }
        var effects: [Host.Effect] = []
        coordinator.host.step(.machine(event), at: shard.now, into: &effects)
        assert(effects.isEmpty, "an environment event has no effects")
    }

    /// Tells what happened to topics while nobody looked, or while nothing could be written.
    private func catchUp(_ partition: Int32, _ shard: Shard) {
        let takesRecords = takesRecords(partition, shard)
        led[partition]?.hasMissedEvents = !takesRecords
        guard takesRecords, let view = shard.view, let led = led[partition] else { return }
        for event in led.host.machine.missedEvents(view) {
            step(partition, .machine(event), shard)
        }
    }

    // MARK: Steps

    /// Whether the partition's log takes records now. Below `min.insync.replicas` nothing that
    /// would write may reach the machine: a change that cannot be kept costs it all of its state.
    private func takesRecords(_ partition: Int32, _ shard: Shard) -> Bool {
        led[partition].flatMap { shard.replicas[$0.slot] }?.hasEnoughInSync ?? false
    }

    private func step(_ partition: Int32, _ event: Host.Event, _ shard: Shard) {
        guard let led = led[partition] else { return }
        var effects: [Host.Effect] = []
        led.host.step(event, at: shard.now, into: &effects)
        let (slot, term) = (led.slot, led.term)
        // First: an answer or an order may come back here at once, and what is decided then belongs
        // behind this in the log.
        for case .machine(.append(let records, let change)) in effects {
            append(records, change, to: partition, slot, shard)
        }
        for effect in effects {
            switch effect {
            case .machine(.reply(let token, let response)): tell(token, response, from: led, shard)
            case .machine(.append): break
            case .machine(.order(let order)): Machine.carryOut(order, for: term, shard)
            case .read(let offset):
                // The machine may be new.
                updateEnvironment(of: led, shard)
                read(partition, slot, from: offset, shard)
            case .loaded: catchUp(partition, shard)
            case .failed(let problem):
                shard.log.error(
                    "coordinator failed to load and is unavailable; restart this node",
                    code: "coordinator.load",
                    [
                        "topic": .text(Machine.topic), "partition": LogValue(partition),
                        "cause": .text(problem),
                    ])
            case .dropped:
                // What becomes of these appends is the log's business, not the next state's.
                appends = appends.filter { $0.value.partition != partition }
                self.led[partition]?.term.number = shard.newOperation()
                self.led[partition]?.held = []
            }
        }
        schedule(partition, shard)
    }

    /// Sees to it that the coordinator is told when time has passed.
    private func schedule(_ partition: Int32, _ shard: Shard) {
        guard let led = led[partition] else { return }
        let next = deadline(of: partition, led, shard)
        guard next != led.timer?.at else { return }
        if let timer = led.timer { shard.upkeep.timers.cancel(timer.id) }
        self.led[partition]?.timer = next.map { deadline in
            let timer = Machine.timer(partition: partition)
            return (shard.upkeep.timers.schedule(timer, at: deadline), deadline)
        }
    }

    /// While the log takes nothing time stands still for the machine: nobody's session ends.
    private func deadline(of partition: Int32, _ led: Led, _ shard: Shard) -> Instant? {
        let next = led.host.nextDeadline
        guard !led.host.isLoading, !takesRecords(partition, shard) else { return next }
        let later = shard.now.instant + Self.heldDelay
        return led.isBehind ? later : next.map { max($0, later) }
    }

    func tick(_ partition: Int32, _ shard: Shard) {
        led[partition]?.timer = nil
        guard led[partition]?.host.isLoading == true || takesRecords(partition, shard) else {
            return schedule(partition, shard)
        }
        if led[partition]?.hasMissedEvents == true { catchUp(partition, shard) }
        let held = led[partition]?.held ?? []
        led[partition]?.held = []
        for event in held { step(partition, .machine(event), shard) }
        step(partition, .tick, shard)
    }

    // MARK: Orders

    /// What an order came to. It waits while the log takes no records, as time does.
    func tell(_ event: Machine.Event, to term: CoordinatorTerm, _ shard: Shard) {
        let partition = term.partition
        guard led[partition]?.term.number == term.number else { return }
        guard takesRecords(partition, shard) else {
            led[partition]?.held.append(event)
            return schedule(partition, shard)
        }
        step(partition, .machine(event), shard)
    }

    // MARK: The log

    /// Whether one waits until all of its log is committed.
    private(set) var isLoading = false

    /// More of a partition is committed.
    func advanced(_ slot: PartitionSlot, _ shard: Shard) {
        guard shard.replicas[slot]?.isSettled == true,
            let (partition, waiting) = led.first(where: { $0.value.slot == slot }),
            let offset = waiting.reads
        else { return }
        led[partition]?.reads = nil
        isLoading = led.contains { $0.value.reads != nil }
        read(partition, slot, from: offset, shard)
    }

    /// Reads some of the log.
    private func read(
        _ partition: Int32, _ slot: PartitionSlot, from offset: Offset, _ shard: Shard
    ) {
        guard let replica = shard.replicas[slot], replica.isLeader else { return }
        // What earlier leaders acknowledged may lie beyond the high watermark that is known yet, as
        // may what this one took before it lost its state.
        let isEarly = shard.identity.brokenRules.node == .coordinateEarly
        guard replica.isSettled || isEarly else {
            led[partition]?.reads = offset
            isLoading = true
            return
        }
        let start = max(offset, replica.startOffset)
        let end = replica.highWatermark
        var bytes: [UInt8] = []
        do throws(StorageError) {
            let read =
                start < end
                ? try shard.repairs.read(
                    replica, from: start, maxBytes: Self.loadBytes, minOneBatch: true,
                    as: .consumer, shard) : .intact(nil)
            switch read {
            // Without a slice only batches that compaction took away are left.
            case .intact(let slice):
                do throws(FileFault) { bytes = try slice?.bytes() ?? [] } catch {
                    return step(partition, .unreadable(error.description), shard)
                }
            case .damaged(.failed):
                return step(partition, .unreadable("a batch is corrupt"), shard)
            case .damaged: return step(partition, .lost(.notCoordinator, reloads: true), shard)
            }
        } catch {
            shard.replicas.note(error)
            return step(partition, .unreadable(error.description), shard)
        }
        step(partition, .read(bytes, from: start, end: end), shard)
    }

    /// A producer's transaction has ended in a partition's log, and that is committed.
    func ended(_ producer: Int64, isCommit: Bool, in partition: Int32, _ shard: Shard) {
        // One that is still loaded reads it there.
        guard led[partition]?.host.machine.isLoaded == true else { return }
        step(partition, .machine(.replayEnd(transaction: producer, isCommit: isCommit)), shard)
    }

    /// Appends a change as part of a producer's transaction.
    func append(
        _ records: [CoordinatorRecord], _ change: ChangeToken, in producer: BatchProducer,
        to partition: Int32, _ shard: Shard
    ) {
        guard let slot = led[partition]?.slot else { return }
        append(records, change, in: producer, to: partition, slot, shard)
    }

    private func append(
        _ records: [CoordinatorRecord], _ change: ChangeToken, in producer: BatchProducer? = nil,
        to partition: Int32, _ slot: PartitionSlot, _ shard: Shard
    ) {
        // Of several appends one was refused, and the state that the others belong to is gone.
        guard led[partition]?.host.machine.hasLostState == false else { return }
        guard let replica = shard.replicas[slot] else {
            return lose(partition, .notCoordinator, shard)
        }
        var builder = BatchBuilder(
            producer: producer ?? .none, isTransactional: producer != nil)
        for record in records {
            builder.append(timestamp: shard.now.timestamp, key: record.key, value: record.value)
        }
        var batch = builder.finish()
        let token = shard.newOperation()
        let taken = shard.replicas.append(
            built: &batch, to: replica, slot, waiter: .coordinator(token), now: shard.now)
        switch taken {
        case .staged(let append)?:
            appends[token] = (partition, change)
            shard.effects.append(.write(slot, append, UnsafeRawBufferPointer(shard.hold(batch))))
        case .duplicate?: preconditionFailure("a coordinator's batch has no sequence")
        case .refused(let refusal)?: lose(partition, refusal.errorCode, shard)
        case .notEnoughReplicas?: lose(partition, .coordinatorNotAvailable, shard)
        case .notLeader?: lose(partition, .notCoordinator, shard)
        case nil: lose(partition, .notCoordinator, shard)
        }
    }

    /// A change is lost, and with it the state: it is loaded again from what the log holds.
    private func lose(_ partition: Int32, _ code: ErrorCode, _ shard: Shard) {
        let reloads = shard.identity.directory.offlineCause == nil
        step(partition, .lost(code, reloads: reloads), shard)
    }

    /// An append is acknowledged or lost.
    func appended(_ result: Result<AppendResult, ErrorCode>, _ token: UInt64, _ shard: Shard) {
        guard let (partition, change) = appends.removeValue(forKey: token) else { return }
        switch result {
        case .success:
            led[partition]?.lastCommitted = token
            step(partition, .machine(.committed(change)), shard)
        case .failure: lose(partition, .notCoordinator, shard)
        }
    }

    // MARK: Requests

    /// A request of this shard's connections or another's.
    func coordinate(_ call: CoordinatorCall<Machine>, _ shard: Shard) {
        guard let partition = call.partition else { return askAll(call, shard) }
        guard let isLoaded = led[partition]?.host.machine.isLoaded else {
            return refuse(call, .notCoordinator, shard)
        }
        if isLoaded, !takesRecords(partition, shard) {
            if call.request.mayWrite { return refuse(call, .coordinatorNotAvailable, shard) }
            // It would wait for what cannot be committed now, and all behind it on its connection
            // with it. This every client knows as an answer to a question.
            if led[partition]?.host.machine.holdsUp(call.request) == true {
                return refuse(call, .coordinatorLoadInProgress, shard)
            }
        }
        guard isLoaded, call.request.needsProof,
            let id = led[partition].flatMap({ shard.replicas[$0.slot]?.id })
        else { return pass(call, to: partition, shard) }
        shard.leadershipProofs.ask(id, shard) { [self] shard, isProved in
            // Clients look for the coordinator again (KAFKA-17267).
            guard isProved, led[partition] != nil else {
                return answer(call.asker, .failed(.notCoordinator), shard)
            }
            pass(call, to: partition, shard)
        }
    }

    private func pass(_ call: CoordinatorCall<Machine>, to partition: Int32, _ shard: Shard) {
        let token = RequestToken(rawValue: shard.newOperation())
        asked[token] = (call.asker, call.request.promisesChange)
        step(partition, .machine(.asked(call.request, token)), shard)
    }

    private func answer(_ asker: CoordinatorAsker, _ response: Machine.Response, _ shard: Shard) {
        shard.post(
            asker.shard, Machine.message(CoordinatorAnswer(asker: asker, response: response)))
    }

    /// Sends a machine's response. One that a client relies on needs a commit since its request
    /// arrived, or else a confirmation: a replaced coordinator has stale state.
    private func tell(
        _ token: RequestToken, _ response: Machine.Response, from led: Led, _ shard: Shard
    ) {
        guard let (asker, promisesChange) = asked.removeValue(forKey: token) else {
            preconditionFailure("a request is answered once")
        }
        guard led.lastCommitted < token.rawValue else { return answer(asker, response, shard) }
        let code = response.errorCode
        guard code.isFinal || code == .none && promisesChange else {
            return answer(asker, response, shard)
        }
        answerIfConfirmed(asker, response, from: led, shard)
    }

    /// Refuses a request that has not reached its coordinator.
    func refuse(_ call: CoordinatorCall<Machine>, _ code: ErrorCode, _ shard: Shard) {
        guard code.isFinal else { return answer(call.asker, .failed(code), shard) }
        answerIfConfirmed(
            call.asker, .failed(code), from: call.partition.flatMap { led[$0] }, shard)
    }

    private func answerIfConfirmed(
        _ asker: CoordinatorAsker, _ response: Machine.Response, from led: Led?, _ shard: Shard
    ) {
        guard let id = led.flatMap({ shard.replicas[$0.slot]?.id }) else {
            return answer(asker, .failed(.notCoordinator), shard)
        }
        shard.leadershipProofs.confirm(id, shard) { [self] shard, isConfirmed in
            answer(asker, isConfirmed ? response : .failed(.notCoordinator), shard)
        }
    }

    /// All coordinators of this shard give one answer.
    private func askAll(_ call: CoordinatorCall<Machine>, _ shard: Shard) {
        let partitions = led.keys.sorted()
        let finish: (Shard, [Machine.Response]) -> Void = { [self] shard, answers in
            answer(call.asker, .merged(answers), shard)
        }
        guard !partitions.isEmpty else { return finish(shard, []) }
        let operation = gathered.begin(partitions.count, shard, finish)
        for (part, partition) in partitions.enumerated() {
            var one = call
            one.partition = partition
            one.asker = CoordinatorAsker(
                shard: shard.identity.index, operation: operation, part: part)
            coordinate(one, shard)
        }
    }
}
