internal import CommandIO
internal import Deployment
internal import Glibc
internal import MillraceClient
internal import Operations
internal import Server
internal import Workers

/// The faults of `cluster drill`, under its load.
struct DrillRun {
    /// How much later than the drill itself the host ends a fault.
    private static let restoreMarginSeconds = 10

    private let target: DrillTarget
    private let cluster: ClusterOperations
    private let layout: DrillLayout
    private let load: DrillLoad
    private let faultTimeout: Duration
    private let recoveryTimeout: Duration

    init(_ target: DrillTarget, _ cluster: ClusterOperations, _ layout: DrillLayout) {
        self.target = target
        self.cluster = cluster
        self.layout = layout
        load = DrillLoad(cluster, layout)
        faultTimeout = target.administrator.duration("fault-timeout") ?? .seconds(30)
        recoveryTimeout = target.administrator.duration("recovery-timeout") ?? .seconds(300)
    }

    /// Runs the steps until one fails. Every host is restored when it returns or throws.
    func run(_ plan: [DrillStep]) throws(CLIError) -> DrillReport {
        defer { load.stop() }
        if let problem = try failure(of: prepare) {
            throw CLIError("cannot start the drill's load, so no host was touched: \(problem)")
        }
        var steps: [DrillStep] = []
        for (index, planned) in plan.enumerated() {
            let label = "[\(index + 1)/\(plan.count)]"
            DrillInterrupt.note("\(label) \(planned.title)")
            let step = try run(planned, from: steps.last?.records.upperBound ?? load.ledger.count)
            steps.append(step)
            let ledger = load.ledger
            let tallies = layout.stages.map { ledger.tally($0, in: step.records) }
            guard step.failure == nil, tallies.allSatisfy({ $0.duplicated == 0 }) else { break }
            let pauses = zip(layout.stages, tallies).map {
                "\($0) \($1.pause?.milliseconds ?? 0) ms"
            }
            DrillInterrupt.note("\(label) recovered; pauses: \(pauses.joined(separator: ", "))")
        }
        load.stopSending()
        let sent = load.ledger.count
        if let last = steps.indices.last {
            steps[last].records = steps[last].records.lowerBound..<sent
        }
        DrillInterrupt.note("reading all records again")
        let timeout = recoveryTimeout
        // After a failed recovery, the same wait has just timed out.
        let hasRecovered = steps.last?.recovery != nil
        let late = try failure { () throws(CLIError) in
            try awaitRecords(before: sent, until: .now + (hasRecovered ? timeout : .seconds(5)))
        }
        let unread = try failure { () throws(CLIError) in
            try perform { [load] () async throws(OperationError) in
                try await load.audit(within: min(timeout, .seconds(60)))
            }
        }
        return DrillReport(
            steps: steps, ledger: load.ledger, stages: layout.stages, failure: unread ?? late)
    }

    private func prepare() throws(CLIError) {
        let cluster = cluster
        let layout = layout
        let load = load
        try requireNoInterrupt()
        DrillInterrupt.note("starting the load \(layout.name)")
        try perform { () async throws(OperationError) in
            try await cluster.createDrillResources(layout)
        }
        if layout.workerCount > 0 { try submitJob() }
        // The first job also creates internal topics, which must survive a fault too.
        let deadline = ContinuousClock.now + min(recoveryTimeout, .seconds(60))
        try awaitCluster(until: deadline)
        try perform { () async throws(OperationError) in try await load.start() }
        try awaitFlow(layout.stages, until: deadline)
        try awaitCluster(until: deadline)
    }

    private func submitJob() throws(CLIError) {
        let directory = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        let path = "\(directory)/\(layout.name).sql"
        try attempt { try LocalFiles.write(layout.script, to: path) }
        defer { unlink(path) }
        let file = try JobFile(path, target.administrator)
        let record = file.record(
            name: layout.name, arguments: ["--lanes", "\(layout.workerCount)"],
            processes: layout.workerCount, worker: nil)
        let pool = try JobPoolCommand.pool(target.submitter)
        let executable = file.executable
        try JobPoolCommand.change { () async throws(ClientError) in
            try await pool.submit(record, executable)
        }
    }

    private func run(_ planned: DrillStep, from first: Int) throws(CLIError) -> DrillStep {
        var step = planned
        do throws(CLIError) {
            step.failure = try hold(step)
        } catch {
            try restore(planned)
            throw error
        }
        let restored = ContinuousClock.now
        let deadline = restored + recoveryTimeout
        var last = first
        let problem = try failure { () throws(CLIError) in
            try restore(planned)
            try awaitCluster(until: deadline)
            let recovery = ContinuousClock.now - restored
            last = try awaitFlow(layout.stages, until: deadline)
            // A node that has just resumed can report the state from before its fault.
            try awaitCluster(until: deadline)
            step.recovery = recovery
        }
        step.records = first..<last
        step.failure = step.failure ?? problem.map { "no recovery: \($0)" }
        return step
    }

    /// Causes a fault, and waits until the load runs without the host.
    /// - Returns: Why it does not.
    private func hold(_ step: DrillStep) throws(CLIError) -> String? {
        let cluster = cluster
        let node = step.host.nodeID
        let worker = step.host.workerName
        let seconds = Int(faultTimeout / .seconds(1)) + Self.restoreMarginSeconds
        let armed = ContinuousClock.now
        try requireNoInterrupt()
        try inject(step, restoringAfter: seconds)
        // What happens after the host has restored itself is not a failover.
        let deadline = min(.now + faultTimeout, armed + .seconds(seconds))
        let hasStandby = worker == nil || layout.workerCount > 1
        return try failure { () throws(CLIError) in
            try wait(until: deadline) { [fault = step.fault] () async throws(OperationError) in
                if case .disk(let broker) = fault {
                    return try await cluster.requireHandover(from: broker)
                }
                if let node { return try await cluster.requireFailover(from: node) }
                if try await cluster.workerNames().contains(worker ?? "") {
                    throw OperationError("the worker is still in the pool")
                }
            }
            try awaitFlow(layout.stages.filter { hasStandby || $0 != .job }, until: deadline)
        }.map { "no failover within \(faultTimeout.milliseconds) ms: \($0)" }
    }

    private func inject(_ step: DrillStep, restoringAfter seconds: Int) throws(CLIError) {
        switch step.fault {
        case .process(let fault):
            try attempt { try step.host.inject(fault, restoringAfter: seconds) }
        case .disk(let broker):
            try reserveDisk(of: broker, untilMs: Int64(time(nil) + seconds) * 1000)
        }
    }

    private func restore(_ step: DrillStep) throws(CLIError) {
        switch step.fault {
        case .process: try restore(step.host)
        case .disk(let broker): try reserveDisk(of: broker, untilMs: nil)
        }
    }

    private func reserveDisk(of broker: Int32, untilMs: Int64?) throws(CLIError) {
        try perform { [cluster] () async throws(OperationError) in
            try await cluster.reserveDisk(of: broker, untilMs: untilMs)
        }
    }

    /// Ctrl-C also ends the SSH client, so a restoration is tried more than once.
    private func restore(_ host: any DrillHost) throws(CLIError) {
        for attempt in 1...3 {
            do throws(CommandError) {
                return try host.restore()
            } catch {
                guard attempt == 3 else { continue }
                throw CLIError(
                    "\(error.description); \(host.name) is set to restore itself: check it with "
                        + "millrace cluster health", .unhealthy)
            }
        }
    }

    // MARK: waiting

    /// Waits until the cluster can lose any host, and every host takes part in the load.
    private func awaitCluster(until deadline: ContinuousClock.Instant) throws(CLIError) {
        let cluster = cluster
        let layout = layout
        try wait(until: deadline) { () async throws(OperationError) in
            let check = try await cluster.rollCheck()
            for node in check.nodes {
                if let lag = check.lag(of: node.id) {
                    throw OperationError("node \(node.id): \(lag)")
                }
            }
            try await cluster.requirePreferredLeaders(layout)
            try await cluster.requireJobOnEachWorker(layout)
            _ = try await cluster.requireSpareNode()
        }
    }

    /// Waits until the records of the next half second, and all earlier ones, have arrived.
    /// - Returns: Their number.
    @discardableResult
    private func awaitFlow(
        _ stages: [DrillLedger.Stage], until deadline: ContinuousClock.Instant
    ) throws(CLIError) -> Int {
        usleep(500_000)
        let count = load.ledger.count
        try awaitRecords(before: count, stages, until: deadline)
        return count
    }

    private func awaitRecords(
        before count: Int, _ stages: [DrillLedger.Stage]? = nil,
        until deadline: ContinuousClock.Instant
    ) throws(CLIError) {
        let load = load
        let stages = stages ?? layout.stages
        try wait(until: deadline) { () async throws(OperationError) in
            let ledger = load.ledger
            for stage in stages {
                let pending = ledger.pending(stage, in: 0..<count)
                guard pending > 0 else { continue }
                let what = ["acknowledged", "read", "in the job's output"][stage.rawValue]
                throw OperationError(
                    "\(counted(pending, "record")) not \(what)"
                        + (load.error(of: stage).map { " (last error: \($0))" } ?? ""))
            }
        }
    }

    /// Repeats `condition` until it does not throw. Throws its last error at the deadline.
    private func wait(
        until deadline: ContinuousClock.Instant,
        _ condition: @escaping @Sendable () async throws(OperationError) -> Void
    ) throws(CLIError) {
        var nextNote = ContinuousClock.now + .seconds(10)
        while true {
            try requireNoInterrupt()
            do throws(CLIError) {
                return try perform(condition)
            } catch {
                guard .now < deadline else { throw CLIError(error.message, .unhealthy) }
                if .now >= nextNote {
                    DrillInterrupt.note("waiting: \(error.message)")
                    nextNote = .now + .seconds(10)
                }
            }
            usleep(200_000)
        }
    }

    /// Returns the message of an error, and throws only an interruption.
    private func failure(of body: () throws(CLIError) -> Void) throws(CLIError) -> String? {
        do throws(CLIError) {
            try body()
            return nil
        } catch {
            guard error.exitCode != .interrupted else { throw error }
            return error.message
        }
    }

    private func requireNoInterrupt() throws(CLIError) {
        if DrillInterrupt.isSet { throw CLIError("the drill was interrupted", .interrupted) }
    }
}
