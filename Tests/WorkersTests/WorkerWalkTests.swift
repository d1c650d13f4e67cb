import MillraceBase
import TestSupport
import Testing
import Workers

/// Several workers, their processes and the jobs, as chance has it.
private struct Pool {
    struct Machine {
        var core: WorkerCore
        /// Started and not ended, with what they run.
        var processes: [Int: JobRecord] = [:]
        var ending: [Int: Instant] = [:]
        var killed: Set<Int> = []
        var fetching: [JobRecord] = []
        var here: Set<String> = []
        var started: Set<Int> = []
        var isStopped = false
        /// Whether it has heard of the last change.
        var knowsWorkers = false
        var knowsJobs = false
    }

    var machines: [String: Machine] = [:]
    var jobs: [String: WorkerCore.JobEntry] = [:]
    var now = Instant.zero
    var random: SeededGenerator
    private let settings = WorkerCore.Settings()

    init(seed: UInt64) { random = SeededGenerator(seed: seed) }

    var names: [String] { machines.filter { !$0.value.isStopped }.keys.sorted() }

    mutating func step(_ name: String, _ event: WorkerCore.Event) {
        guard var machine = machines[name] else { return }
        var effects: [WorkerCore.Effect] = []
        machine.core.step(event, at: now, into: &effects)
        for effect in effects {
            switch effect {
            case .fetch(let record):
                #expect(!machine.fetching.contains { $0.executable == record.executable })
                machine.fetching.append(record)
            case .start(let number, let record), .startExecutor(let number, let record):
                #expect(machine.started.insert(number).inserted, "a number is used once")
                #expect(machine.here.contains(record.executable), "it lies here")
                let others = machine.processes.values.filter { $0.name == record.name }
                #expect(others.allSatisfy { $0.runsTheSame(as: record) }, "old ones end first")
                machine.processes[number] = record
            case .end(let number):
                #expect(machine.processes[number] != nil && machine.ending[number] == nil)
                machine.ending[number] = now
            case .kill(let number):
                let asked = machine.ending[number] ?? .distantFuture
                #expect(now >= asked + settings.patience, "it had its time")
                #expect(machine.killed.insert(number).inserted)
            case .discard(let hash):
                #expect(machine.here.remove(hash) != nil)
                #expect(!machine.processes.values.contains { $0.executable == hash })
            case .prepare: Issue.record("an executable needs no preparation")
            case .stopped:
                #expect(machine.processes.isEmpty && !machine.isStopped)
                machine.isStopped = true
            }
        }
        machines[name] = machine
    }

    /// One that lives, and something that happens to it.
    mutating func happen(_ name: String, isGood: Bool) {
        guard let machine = machines[name] else { return }
        if !machine.knowsWorkers {
            machines[name]?.knowsWorkers = true
            step(name, .workers(names))
        } else if !machine.knowsJobs {
            machines[name]?.knowsJobs = true
            step(name, .jobs(jobs))
        } else if let record = machine.fetching.first {
            machines[name]?.fetching.removeFirst()
            let isThere = isGood || Bool.random(using: &random)
            if isThere { machines[name]?.here.insert(record.executable) }
            step(name, .fetched(record.executable, isThere ? nil : PoolError("none")))
        } else if let number = machine.ending.keys.min()
            ?? (isGood ? nil : machine.processes.keys.min())
        {
            // Some do not end before they are killed.
            guard isGood || machine.killed.contains(number) || Bool.random(using: &random) else {
                return step(name, .tick)
            }
            machines[name]?.processes[number] = nil
            machines[name]?.ending[number] = nil
            step(name, .ended(number, "it ended"))
        } else {
            step(name, .tick)
        }
    }

    mutating func change() {
        switch Int.random(in: 0..<6, using: &random) {
        case 0:
            let name = "w\(Int.random(in: 0..<4, using: &random))@\(random.next() % 1000)"
            guard names.count < 5, machines[name] == nil else { return }
            machines[name] = Machine(core: WorkerCore(name: name))
        case 1:
            guard names.count > 1, let name = names.randomElement(using: &random) else { return }
            machines[name] = nil
        case 2: jobs["job\(Int.random(in: 0..<4, using: &random))"] = nil
        default:
            let name = "job\(Int.random(in: 0..<4, using: &random))"
            jobs[name] =
                Int.random(in: 0..<8, using: &random) == 0
                ? .refused("not signed") : .accepted(record(name))
        }
        for name in machines.keys {
            machines[name]?.knowsWorkers = false
            machines[name]?.knowsJobs = false
        }
    }

    private mutating func record(_ name: String) -> JobRecord {
        JobRecord(
            name: name, executable: "hash\(Int.random(in: 0..<3, using: &random))", size: 1,
            arguments: [], processes: Int.random(in: 0..<7, using: &random), submitted: 0)
    }
}

struct WorkerWalkTests {
    @Test(arguments: Cases.divided(0..<120, quick: 60))
    func whateverHappensInTheEndEachJobHasItsProcesses(seed: Int) {
        var pool = Pool(seed: UInt64(seed))
        while pool.names.isEmpty { pool.change() }
        for _ in 0..<400 {
            pool.now = pool.now + .milliseconds(Int.random(in: 0..<2000, using: &pool.random))
            if Int.random(in: 0..<10, using: &pool.random) == 0 { pool.change() }
            guard let name = pool.names.randomElement(using: &pool.random) else { continue }
            pool.happen(name, isGood: false)
        }
        for _ in 0..<200 {
            pool.now = pool.now + .seconds(1)
            for name in pool.names { pool.happen(name, isGood: true) }
        }
        // A job that has crashed counts as stable after at most ten minutes.
        pool.now = pool.now + .seconds(600)
        for name in pool.names { pool.step(name, .tick) }
        for (job, entry) in pool.jobs {
            let running = pool.machines.values.flatMap(\.processes.values).filter { $0.name == job }
            guard case .accepted(let record) = entry else {
                #expect(running.isEmpty)
                continue
            }
            #expect(running.count == record.processes, "\(job)")
            #expect(running.allSatisfy { $0.runsTheSame(as: record) })
        }
        for name in pool.names {
            guard let machine = pool.machines[name] else { continue }
            #expect(machine.core.deadline == .distantFuture, "nothing is left to be done")
            #expect(machine.processes.values.allSatisfy { pool.jobs[$0.name] != nil })
            #expect(machine.here.isSubset(of: machine.core.executablesInUse))
            pool.step(name, .stop)
            for _ in machine.processes { pool.happen(name, isGood: true) }
            #expect(pool.machines[name]?.isStopped == true)
        }
    }

    @Test func pausesGrowWhileAProcessFailsAndBeginAnewOnceItRanForLong() {
        var core = WorkerCore(name: "w@1")
        let record = JobRecord(
            name: "j", executable: "h", size: 1, arguments: [], processes: 1, submitted: 0)
        var now = Instant.zero
        var effects: [WorkerCore.Effect] = []
        func step(_ event: WorkerCore.Event) {
            effects = []
            core.step(event, at: now, into: &effects)
        }
        step(.workers(["w@1"]))
        step(.jobs(["j": .accepted(record)]))
        step(.fetched("h", nil))
        var pauses: [Duration] = []
        for round in 1...12 {
            #expect(effects == [.start(round, record)])
            if round == 11 { now = now + .seconds(61) }
            let ended = now
            step(.ended(round, "it ended with code 1"))
            #expect(effects.isEmpty)
            now = core.deadline
            pauses.append(now - ended)
            step(.tick)
        }
        let seconds = pauses.map { $0 / .seconds(1) }
        #expect(seconds == [0.5, 1, 2, 4, 8, 16, 32, 60, 60, 60, 0.5, 1])
        #expect(core.states["j"]?.restarts == 12)
    }
}
