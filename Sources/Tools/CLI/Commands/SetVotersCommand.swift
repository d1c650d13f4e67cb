internal import CommandIO
internal import MillraceBase
internal import Operations
internal import Server
internal import Settings

/// `millrace storage set-voters`: overrides the voter addresses of a stopped node.
enum SetVotersCommand {
    static let command = Command(
        path: ["storage", "set-voters"], summary: "Set the voter addresses of a stopped node",
        details: """
            Use this command when the controllers' addresses have changed, for example after
            restoring a backup on other hosts. Update each node's settings, run the command on
            every node with the same list, and start the nodes. The quorum elects a leader at the
            new addresses and commits them. No ids, votes or log entries are changed.

              millrace storage set-voters 1@10.0.1.1:9094,2@10.0.1.2:9094,3@10.0.1.3:9094 \\
                --config /etc/millrace/server.properties
            """,
        arguments: [Argument("voters", "New controller addresses, as ID@HOST:PORT,...")],
        flags: ServerCommand.settings, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let settings = try ServerCommand.load(invocation)
        let voters = try attempt {
            try VoterOverride.apply(invocation.argument(0) ?? "", to: settings)
        }
        invocation.show(
            Listing(
                columns: [Column("VOTER", right: true), Column("STORED"), Column("ADDRESS")],
                rows: voters.map {
                    [
                        "\($0.id.rawValue)", $0.stored?.description ?? "",
                        $0.address?.description ?? "",
                    ]
                },
                json: .list(
                    voters.map {
                        .object([
                            ("id", JSONValue($0.id.rawValue)),
                            ("stored", JSONValue($0.stored?.description)),
                            ("address", JSONValue($0.address?.description)),
                        ])
                    })))
        return .done
    }
}
