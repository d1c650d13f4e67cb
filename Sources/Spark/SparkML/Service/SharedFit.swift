internal import MillraceStreams
internal import SQLLanguage
package import SparkKernels
package import SparkRuntime
internal import SparkWire

/// Divides the rows of a fit among the processes of a job.
package final class SharedFit: FitTeam {
    /// What an executor needs besides its rows.
    private struct Task: Codable {
        var stage: String
        /// The names of the vectors, labels and weights.
        var columns: [String]
        var setCount: Int
        /// The program can have changed the limit.
        var memoryBytes: Int
    }

    private static let types: [SQLType] = [.vector, .double, .double]

    private let team: ProcessTeam

    private init(_ team: ProcessTeam) { self.team = team }

    package var rank: Int { team.rank }

    package func announce(_ call: FitCall) throws {
        if rank == 0 { try team.send(command: try Self.json(call)) }
    }

    package func add(_ numbers: inout [Double]) throws { try team.add(&numbers) }
    package func gather(_ numbers: [Double]) throws -> [[Double]] { try team.gather(numbers) }

    private static func json(_ value: some Encodable) throws -> [UInt8] {
        let writer = JSONWriter()
        try writer.encode(value)
        return writer.withBytes { Array($0) }
    }

    private static func value<Value: Decodable>(_ json: [UInt8]) throws -> Value {
        try json.withUnsafeBufferPointer { try JSONReader().read(Value.self, from: $0) }
    }

    /// Runs one fit over the training sets of some stages, again if it loses a process.
    /// - Parameter numbers: The number of sums in one iteration, given the size of the vectors.
    static func run<Value>(
        over stages: [Stage], in session: any LearningSession, numbers: (Int) throws -> Int,
        _ fit: ([TrainingSet]) throws -> Value
    ) throws -> Value {
        let inputs = try stages[0].trainingInputs()
        let all = try stages.map { try $0.storedRows(try $0.trainingInputs(), in: session) }
        let limits = session.trainingLimits
        let task = Task(
            stage: inputs[0].stage, columns: inputs.map(\.column), setCount: all.count,
            memoryBytes: limits.memoryBytes)
        return try ProcessTeam.run(try json(task), in: session.queryEnvironment) {
            (try? limits.checkCancellation()) == nil
        } size: { available in
            let bytes = all[0].byteCount
            // The memory of one process would not be enough.
            guard 2 * bytes < limits.memoryBytes else { return available }
            // A process's rows must cost more than the sums that the driver exchanges with all.
            let size = try InputRows(all[0], inputs: inputs, limits: limits).vectorSize()
            let worthwhile = (Double(bytes) / 8 / Double(max(try numbers(size), 1))).squareRoot()
            return min(available, bytes / session.resources.splitBytes, Int(worthwhile))
        } _: { team in
            let sets = try all.map {
                let own = InputRows(try team?.scatter($0) ?? $0, inputs: inputs, limits: limits)
                return try TrainingSet(own, team: team.map(SharedFit.init))
            }
            return try fit(sets)
        }
    }

    /// Does an executor's part.
    /// - Parameter limits: Gets the memory limit and the check for cancellation.
    package static func follow(
        _ json: [UInt8], in team: ProcessTeam,
        limits: (Int, @escaping @Sendable () throws -> Void) -> TrainingLimits
    ) throws {
        let task: Task = try value(json)
        let inputs = zip(task.columns, types).map {
            KernelInput(stage: task.stage, column: $0, value: .column(0, $1))
        }
        let own = limits(task.memoryBytes) { try team.check() }
        var problem: String?
        do {
            let sets = try (0..<task.setCount).map { _ in
                let rows = try team.receiveRows(types: types)
                return try TrainingSet(
                    InputRows(
                        rows, inputs: inputs, limits: own),
                    team: SharedFit(team))
            }
            try sets[0].follow(
                try value(try team.receiveCommand()), validation: sets.dropFirst().first)
        } catch let error as DataError { problem = "\(error)" }
        try team.finish(problem: problem)
    }
}
