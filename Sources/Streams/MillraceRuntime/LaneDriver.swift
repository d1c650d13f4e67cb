internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceStreamCore

/// Runs a `Lane` on a loop: carries its requests, and tells what it did.
final class LaneDriver: ReleasableDriver {
    private let lane: Lane
    /// Long polls have connections of their own: no commit waits behind one.
    private let reading: Router
    private let writing: Router
    private let tell: (LaneReport) -> Void
    private var timer: LoopTimerID?
    private var releasing: [() -> Void] = []
    /// How long the operators ran for the last batch, and its whole time.
    private var lastBatch: (process: Duration, whole: Duration) = (.zero, .zero)
    private var lastStep = Duration.zero
    /// The thread's CPU time at the last commit.
    private var chargedCPU: Duration?
    /// Committed progress in the shuffle partition. It is reported with the status, because a
    /// report for each commit would wake another thread.
    private var shuffled: (bytes: Int, offset: Offset)?

    init(
        _ lane: Lane, reading: Router, writing: Router, tell: @escaping (LaneReport) -> Void
    ) {
        (self.lane, self.reading, self.writing, self.tell) = (lane, reading, writing, tell)
    }

    func start() { step(.granted) }

    func note(outboxBacklogs: [String: Int64]) { step(.outboxBacklogs(outboxBacklogs)) }

    /// Ends the lane after the commit that is under way, and then its connections.
    func release(_ body: @escaping () -> Void) {
        releasing.append(body)
        step(.revoked)
        if lane.isIdle { end() }
    }

    private func end() {
        reading.close()
        writing.close()
        let waiting = releasing
        releasing = []
        for body in waiting { body() }
    }

    private func step(_ event: Lane.Event) {
        var effects: [Lane.Effect] = []
        let clock = ContinuousClock()
        let began = clock.now
        lane.step(event, at: writing.loop.now, writing.loop.moment.timestamp, into: &effects)
        let spent = clock.now - began
        for effect in effects { perform(effect) }
        // The operators run in one step, by far the longest between two commits. The end of a
        // commit may be the beginning of the next batch.
        lastStep = max(lastStep, spent)
        schedule()
    }

    private func perform(_ effect: Lane.Effect) {
        switch effect {
        case .send(let call, let target, let request):
            let router = call.part == .producer ? writing : reading
            router.send(request, to: target) { [unowned self] result in
                switch result {
                case .success(let response): step(.answered(call, response))
                case .failure(let error): step(.failed(call, error))
                }
            }
        case .located(let node, let host, let port): writing.locate(node, host: host, port: port)
        case .committed(let batch):
            lastBatch = (lastStep, batch.duration)
            lastStep = .zero
            if let offset = batch.shuffled {
                shuffled = ((shuffled?.bytes ?? 0) + batch.shuffleBytes, offset)
            }
            let cpu = SystemClock.threadCPU()
            // Python functions use the CPU in another process, while the operators wait.
            let cost = max(cpu - (chargedCPU ?? cpu), lastBatch.process)
            lane.charge(cpu: cost, at: writing.loop.now)
            chargedCPU = cpu
        case .interrupted(let error):
            tell(.interrupted(lane.number, error))
            // The next life may find brokers that know more than those of this one. Later, as what
            // waits is told at once.
            writing.loop.schedule(at: writing.loop.now) { [reading, writing] in
                reading.close()
                writing.close()
            }
        case .renewed(let partition): tell(.renewed(lane.number, partition))
        case .lost(let partition, let count): tell(.lost(lane.number, partition, count))
        case .truncated(let truncation): tell(.truncated(lane.number, truncation))
        case .stopped(let failure):
            // The process may end with that.
            tellStatus()
            tell(.stopped(lane.number, failure))
        case .released: end()
        }
    }

    /// Tells what the lane does.
    func tellStatus() {
        if let (bytes, offset) = shuffled.take() {
            tell(.processedShuffle(lane.number, bytes: bytes, upTo: offset))
        }
        var status = lane.status(at: writing.loop.moment.timestamp)
        let commit = max(lastBatch.whole - lastBatch.process, .zero)
        status.lastBatch.processMs = lastBatch.process.milliseconds
        status.lastBatch.commitMs = commit.milliseconds
        tell(.status(status))
    }

    private func schedule() {
        if let timer { writing.loop.cancel(timer) }
        timer = nil
        let deadline = lane.deadline
        guard deadline < .distantFuture else { return }
        // A flushed batch commits in the loop's next turn. Other overdue work must not spin.
        let isImmediate = lane.isFlushed || deadline > writing.loop.now
        let next = max(
            deadline, writing.loop.now + (isImmediate ? .nanoseconds(1) : .milliseconds(1)))
        timer = writing.loop.schedule(at: next) { [unowned self] in step(.tick) }
    }
}

extension Duration {
    /// To two places.
    fileprivate var milliseconds: Double { (self / .microseconds(10)).rounded() / 100 }
}

/// What a lane tells its process.
enum LaneReport: Sendable {
    case processedShuffle(Int32, bytes: Int, upTo: Offset)
    case status(LaneStatus)
    /// It goes on by itself.
    case interrupted(Int32, ClientError)
    case renewed(Int32, NamedPartition)
    case lost(Int32, NamedPartition, Int64)
    case truncated(Int32, LogTruncation)
    case stopped(Int32, LaneFailure)
}
