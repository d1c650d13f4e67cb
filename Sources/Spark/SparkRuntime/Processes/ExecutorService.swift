internal import LaneHost
internal import MillraceStreamCore
internal import QueryHost
package import SQLPython
package import SQLValues
package import SparkPlans
internal import SparkWire

/// The main loop of an executor: it runs each attempt that a driver starts on a thread of its own.
package final class ExecutorService: Sendable {
    /// Stores the program's modules, and repeats an analysis.
    package typealias Replay =
        @Sendable (_ recipe: ArraySlice<UInt8>, _ modules: [String: ArraySlice<UInt8>])
        throws -> PlanReplay

    /// Does this executor's part of a task of `ProcessTeam.run`.
    package typealias Join = @Sendable (_ task: [UInt8], ProcessTeam) throws -> Void

    private let processes: JobProcesses
    private let environment: QueryEnvironment
    private let python: PythonPool
    /// For work without a plan.
    private let settings: QuerySettings
    private let replay: Replay
    private let join: Join
    /// The attempt that has the local copies of each checkpoint.
    private let holders = Monitor<[String: AttemptID]>([:])

    package init(
        _ processes: JobProcesses, python: PythonPool, in environment: QueryEnvironment,
        settings: QuerySettings, join: @escaping Join, replay: @escaping Replay
    ) {
        self.join = join
        self.settings = settings
        self.python = python
        self.processes = processes
        self.environment = environment
        self.replay = replay
    }

    package func serve(until isStopping: () -> Bool) {
        // A driver can find this process only through the cluster.
        environment.cluster.hasResponded = true
        while !isStopping() {
            let started = processes.endpoint.wait(seconds: 0.1) { endpoint -> [AttemptID]? in
                let started = endpoint.takeStarted()
                return started.isEmpty ? nil : started
            }
            for id in started ?? [] {
                let code = startThread("spark-query", stackBytes: SQLLimits.stackBytes) {
                    self.run(id)
                }
                guard code != 0 else { continue }
                channel(of: id).sendLast(
                    .failed, text: OutOfMemory.describeThreadFailure(code), to: [0])
            }
        }
        processes.leave()
    }

    private func channel(of id: AttemptID) -> AttemptChannel {
        let driver = LaneLayout.Process(id: id.driver, worker: "", name: "")
        return AttemptChannel(id, members: [driver], of: processes) { false }
    }

    private func run(_ id: AttemptID) {
        let channel = channel(of: id)
        let activity = OutOfMemory.Activity("the lanes of a query")
        defer { activity.end() }
        defer { holders.update { $0 = $0.filter { $0.value != id } } }
        do { try run(channel) } catch {
            var kind = ExchangeMessage.Kind.failed
            var text = SparkError(running: error).message
            // An ended attempt interrupts the lanes, whose error is then not the cause.
            if case .lost(let loss) = processes.endpoint.read({ $0.ending(of: id) }) {
                kind = .lost
                text = loss.description
            } else if error is AttemptLost {
                kind = .lost
            } else {
                Console.note("a query has failed: \(text)")
            }
            channel.sendLast(kind, text: text, to: [0])
        }
    }

    private func run(_ channel: AttemptChannel) throws {
        let id = channel.id
        let endpoint = processes.endpoint
        // Without the driver's heartbeats, nothing would end the attempt.
        guard endpoint.read({ $0.roster[id.driver] != nil }) else {
            throw AttemptLost("the driver's heartbeats have not arrived")
        }
        let message = try channel.wait { try channel.take(from: 0) }.expect(.prepare)
        let definition = try ProtoMessage<DefinitionField>(message.content[...])
        if let task = definition.bytes(.team) {
            return try join(Array(task), try ProcessTeam(joining: channel))
        }
        if let type = definition.bytes(.writtenType) {
            let context = ScanContext(settings: settings, environment: environment) {
                endpoint.read { $0.ending(of: id) != nil }
            }
            try ScatteredWrite.follow(type, in: try ProcessTeam(joining: channel), context)
        }
        let executor: QueryExecutor
        do {
            let modules = try definition.messages(.module, as: ProtoMapEntry.self).map {
                ($0.string(.key) ?? "", $0.bytes(.value) ?? [])
            }
            let analysis = try replay(definition.bytes(.recipe) ?? [], Dictionary(modules) { $1 })
            executor = try QueryExecutor(
                definition, analysis, channel: channel, python: python, in: environment
            ) {
                endpoint.read { $0.ending(of: id) != nil }
            }
        } catch {
            let response = PreparedResponse(refusal: SparkError(running: error).message)
            try channel.send(.prepared, value: response, to: [0])
            return try channel.flush()
        }
        if let checkpoint = executor.checkpoint { takeOver(checkpoint, for: id) }
        try executor.run(in: processes)
    }

    /// Ends the attempt that has a checkpoint's local copies, which can be that of a dead driver,
    /// and waits until it has closed them.
    private func takeOver(_ checkpoint: String, for id: AttemptID) {
        while processes.endpoint.read({ $0.ending(of: id) == nil }) {
            let holder = holders.update { holders in
                holders[checkpoint] = holders[checkpoint] ?? id
                return holders[checkpoint] ?? id
            }
            guard holder != id else { return }
            processes.endpoint.update {
                $0.end(holder, .lost(AttemptLost("a later attempt has taken the lanes")))
            }
            _ = holders.wait(seconds: 0.25) { $0[checkpoint] == holder ? nil : () }
        }
    }
}
