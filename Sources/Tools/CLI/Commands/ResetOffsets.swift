internal import CommandIO
internal import MillraceClientCore
internal import Operations

/// `millrace group reset-offsets`.
enum ResetOffsets {
    static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let name = invocation.argument(0) ?? ""
        let (target, topics) = (invocation.text("to") ?? "", invocation.all("topic"))
        let position = try attempt { try OffsetPosition(target) }
        let isShare = invocation.has("share")
        let cluster = try invocation.operations()
        let plan = try perform { () async throws(OperationError) in
            try await cluster.planReset(
                of: name, topics: topics, to: position, asShareGroup: isShare)
        }
        var reset = plan
        if !invocation.has("dry-run") {
            let offsets = counted(plan.changes.count, "offset")
            try invocation.confirm("Reset \(offsets) of group \(name)?")
            reset = try perform { () async throws(OperationError) in try await cluster.apply(plan) }
        }
        invocation.show(
            Listing(
                columns: [
                    Column("TOPIC"), Column("PARTITION", right: true), Column("FROM", right: true),
                    Column("TO", right: true), Column("ERROR", wide: true),
                ],
                rows: reset.changes.map { change in
                    [
                        change.partition.topic, "\(change.partition.index)",
                        change.from.map { "\($0)" } ?? "", "\(change.to)",
                        change.error.map { "\($0)" } ?? "",
                    ]
                }, json: reset.json))
        if let failure = reset.failure { throw CLIError(failure) }
        return .done
    }
}

/// Parses arguments of the form `TOPIC[:PARTITION,...]`; see `PartitionSelection.parse`.
func chosenPartitions(_ texts: [String]) throws(CLIError) -> [String: [Int32]?] {
    try attempt { try PartitionSelection.parse(texts) }
}
