internal import CommandIO
internal import MillraceBase
internal import Operations

/// `millrace quota`: quotas of users, client ids and IP addresses.
enum QuotaCommand {
    private static let entity = [
        Flag("user", .text("NAME"), "Select this user, or '<default>'"),
        Flag("client-id", .text("NAME"), "Select this client id, or '<default>'"),
        Flag("ip", .text("ADDRESS"), "Select this IP address, or '<default>'"),
    ]

    static let all: [Command] = [
        Command(
            path: ["quota", "list"], summary: "List quotas",
            details: "Lists all quotas, or those whose entity has the selected names.",
            flags: entity, isClient: true, run: list),
        Command(
            path: ["quota", "set"], summary: "Set quotas, which each broker enforces separately",
            details: """
                Users and client ids have producer_byte_rate and consumer_byte_rate (bytes per \
                second; KiB, MiB, GiB, KB, MB and GB are accepted), request_percentage (100 is one \
                thread) and controller_mutation_rate (partitions created or deleted per second). \
                Addresses have connection_creation_rate (connections per second). '<default>' \
                gives every name without a quota of its own a separate one.

                  millrace quota set --user app producer_byte_rate=10MiB
                  millrace quota set --ip '<default>' connection_creation_rate=100
                """,
            arguments: [Argument("quota", variadic: true, "KEY=VALUE")],
            flags: entity + [TopicCommand.dryRun], isClient: true, run: set),
        Command(
            path: ["quota", "unset"], summary: "Remove quotas",
            arguments: [Argument("key", variadic: true, "Quota names, such as producer_byte_rate")],
            flags: entity + [TopicCommand.dryRun], isClient: true, run: unset),
    ]

    private static func target(_ invocation: Invocation) throws(OperationError) -> QuotaTarget {
        try QuotaTarget(
            user: invocation.text("user"), clientID: invocation.text("client-id"),
            ip: invocation.text("ip"))
    }

    private static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let target = try attempt { try Self.target(invocation) }
        let cluster = try invocation.operations()
        let found = try perform { () async throws(OperationError) in
            try await cluster.listQuotas(matching: target)
        }
        invocation.show(
            Listing(
                columns: [
                    Column("USER"), Column("CLIENT-ID"), Column("IP"), Column("QUOTA"),
                    Column("VALUE", right: true),
                ],
                rows: found.entries.map {
                    [$0.user ?? "", $0.clientID ?? "", $0.ip ?? "", $0.key, $0.valueText]
                }, json: found.json))
        for warning in found.warnings { Terminal.warning(warning.escapedForDisplay()) }
        return .done
    }

    private static func set(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let settings = try Invocation.pairs(invocation.arguments, what: "quota")
        return try change(invocation, settings.map { ($0.key, $0.value) })
    }

    private static func unset(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        guard !invocation.arguments.contains(where: { $0.contains("=") }) else {
            throw .usage("quota unset takes quota names only; remove =VALUE")
        }
        return try change(invocation, invocation.arguments.map { ($0, nil) })
    }

    private static func change(
        _ invocation: Invocation, _ settings: [(key: String, value: String?)]
    ) throws(CLIError) -> ExitCode {
        let change = try attempt { try QuotaChange(try target(invocation), settings) }
        if let warning = change.warning { Terminal.warning(warning.escapedForDisplay()) }
        let cluster = try invocation.operations()
        let isDry = invocation.has("dry-run")
        let outcomes = try perform { () async throws(OperationError) in
            try await cluster.changeQuotas(change, dryRun: isDry)
        }
        return Results.show(outcomes, invocation, done: isDry ? "would change" : "changed")
    }
}
