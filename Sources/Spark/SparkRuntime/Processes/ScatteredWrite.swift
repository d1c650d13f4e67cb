internal import MillraceStreamCore
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkWire

/// Lets all processes write a large result that only the driver has, such as a batch of
/// `foreachBatch` or sorted rows. Sending a row costs the driver less than encoding it.
enum ScatteredWrite {
    /// A process gets at least so many times `splitBytes`.
    private static let splitsMin = 4

    /// - Returns: the results of the processes; nil if the driver must write the rows.
    static func run(
        _ rows: StoredRows, _ planner: QueryResult.Planner, resources: ResourceSettings,
        in environment: QueryEnvironment, isCancelled: @escaping @Sendable () -> Bool
    ) throws -> [[UInt8]]? {
        let most = min(rows.byteCount / (splitsMin * resources.splitBytes), rows.blocks.count)
        guard most > 1 else { return nil }

        let type = SparkField(struct: rows.types.map { SparkField("", $0) }).dataType
        return try ProcessTeam.run(.writtenType, type, in: environment, isCancelled: isCancelled) {
            min($0, most)
        } _: { team in
            guard let team else { return nil }
            let parts =
                try planner.route()?.divide(rows, among: team.count).map { $0.blocks[...] }
                ?? team.shares(of: rows)
            guard let write = try planner.plan(parts.map { $0.sum(of: \.rowCount) }) else {
                return nil
            }
            try team.send(command: try write.description())
            let own = try team.scatter(parts, types: rows.types)
            let first =
                own.count > 0 ? try write.store(own, process: 0, isCancelled: isCancelled) : []
            let others = try team.channel.responses(.stored, from: team.executors).map(\.content)
            return ([first] + others).filter { !$0.isEmpty }
        }
    }

    /// Does an executor's part.
    static func follow(
        _ type: ArraySlice<UInt8>, in team: ProcessTeam, _ context: ScanContext
    ) throws -> Never {
        let description = try team.receiveCommand()
        let rows = try team.receiveRows(
            types: try SparkField(dataType: try ProtoMessage(type)).fields.map(\.type))
        var result: [UInt8] = []
        if rows.count > 0 {
            result = try context.environment.sources.write(description, context)
                .store(rows, process: team.rank, isCancelled: context.isCancelled)
        }
        try team.channel.send(.stored, bytes: result, to: 0)
        try team.finish(problem: nil)
    }
}
