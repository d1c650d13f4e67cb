internal import CommandIO
internal import MillraceClient
internal import Operations

/// `millrace quorum`: the controllers.
enum QuorumCommand {
    static let all: [Command] = [
        Command(
            path: ["quorum", "describe"],
            summary:
                "Show the controller quorum and its replication lag",
            details: """
                Voters elect the leader, which is the active controller. A metadata change is
                committed when a majority of voters has it. Observers replicate the metadata log but
                do not vote. LAG counts metadata log records.
                """, isClient: true, run: describe)
    ]

    private static func describe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let cluster = try invocation.operations()
        let quorum = try perform { () async throws(OperationError) in
            try await cluster.describeQuorum()
        }
        if invocation.output != .json {
            Terminal.note(
                "leader: node \(quorum.leaderID), epoch \(quorum.leaderEpoch), high watermark "
                    + "\(quorum.highWatermark)")
        }
        invocation.show(
            Listing(
                columns: [
                    Column("NODE", right: true), Column("ROLE"), Column("END", right: true),
                    Column("LAG", right: true), Column("LAST FETCH", right: true),
                    Column("CAUGHT UP", right: true), Column("ADDRESS", wide: true),
                    Column("DIRECTORY", wide: true),
                ],
                rows: quorum.replicas.map { replica in
                    [
                        "\(replica.id)", replica.role, replica.end.map { "\($0)" } ?? "",
                        replica.lag.map { "\($0)" } ?? "", ago(replica.fetchAge),
                        ago(replica.caughtUpAge), replica.address?.description ?? "",
                        replica.directory,
                    ]
                },
                json: quorum.json))
        return .done
    }

    private static func ago(_ milliseconds: Int64?) -> String {
        guard let milliseconds else { return "" }
        return milliseconds < 10_000 ? "\(milliseconds) ms" : "\(milliseconds / 1000) s"
    }
}
