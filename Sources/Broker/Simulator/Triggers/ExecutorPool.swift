internal import MillraceBase

/// The workers of a `TriggerJob` with several processes. It adds and removes executors, and
/// replaces some while they keep running.
final class ExecutorPool {
    /// A fault at a delicate step. In most runs, one kind is eight times as frequent.
    enum Hazard: UInt64 {
        /// A connection breaks while it carries rows.
        case lostConnection
        /// A block between executors arrives during a later attempt.
        case lateBlock
        /// A replaced driver loads its lanes after the changelog was compacted.
        case lateLoad
        /// A replaced process writes files after its successor has published them.
        case lateFiles
        /// An executor fails or freezes when it gets a loan.
        case lostWriter
    }

    /// Worker 0 has no executor. Any worker can get the driver.
    static let workers = 4

    private unowned let world: World
    private unowned let job: TriggerJob
    let exchange: SimulatedExchange
    private let faultInterval: UInt64
    private var executors: [SpreadExecutor] = []
    /// The workers from 1 to this one have an executor.
    private var wanted = 0
    private let focus: Hazard?
    /// A driver's query waits until then, and its successors are spared.
    private var stalledUntil: Int64 = 0
    /// The attempts since the last commit that were lost while they shared a transaction.
    var failedWrites = 0

    init(_ world: World, _ job: TriggerJob, seed: UInt64, faultInterval: UInt64) {
        self.world = world
        self.job = job
        self.faultInterval = faultInterval
        exchange = SimulatedExchange(world, job)
        focus = Hazard(rawValue: seed % 5)
        resize()
    }

    private func resize() {
        wanted = world.random.pick(focus == .lostWriter ? [1, 1, 1, 2] : [1, 2, 3, 3, 3])
    }

    func strikes(_ hazard: Hazard, oneIn count: UInt64) -> Bool {
        job.isFault(oneIn: hazard == focus ? count / 8 : count)
    }

    /// Runs a driver's next step. After the hazard, the driver is replaced and keeps sending
    /// heartbeats, and the step runs seconds later while the successor is frozen.
    func run(
        in steps: StepRunner, risking hazard: Hazard, oneIn count: UInt64,
        _ body: @escaping () -> Void
    ) {
        guard world.timeline.now > stalledUntil, strikes(hazard, oneIn: count) else {
            return steps.run(body)
        }
        stalledUntil = world.timeline.now + 4000 * Plan.ms
        job.replacesDriver = true
        world.timeline.at(stalledUntil) { [weak job, weak steps] in
            if let job, !job.isCalm { job.driver?.steps.freeze(forMs: 300) }
            steps?.run(body)
        }
    }

    func startDriver(number: Int) -> SpreadDriver {
        let worker = max(Int.random(in: -2..<Self.workers, using: &world.random), 0)
        return SpreadDriver(world, job, self, number: number, worker: worker)
    }

    func turn() {
        if job.isFault(oneIn: 80) { resize() }
        executors.removeAll { $0.steps.isGone }
        for worker in 1..<Self.workers {
            let running = executors.filter { $0.worker == worker }
            if worker > wanted || running.count > 1 && job.isFault(oneIn: 80) {
                running.first?.stop()
            } else if running.isEmpty || running.count == 1 && job.isFault(oneIn: 160) {
                startExecutor(on: worker)
            }
        }
    }

    private func startExecutor(on worker: Int) {
        job.history.counts.processes += 1
        let executor = SpreadExecutor(
            world, job, exchange, number: job.history.counts.processes, worker: worker)
        executor.steps.faultInterval = job.isCalm ? nil : faultInterval
        executors.append(executor)
    }

    func calm() { for executor in executors { executor.steps.faultInterval = nil } }
}
