internal import CommandIO
internal import Operations

/// `millrace config`: settings of topics, brokers and groups.
enum ConfigCommand {
    private static let entity = [
        Argument("kind", choices: ConfigTarget.kinds, "topic, broker or group"),
        Argument("name", "Topic name, group ID or broker ID; \"default\" selects all brokers"),
    ]

    static let all: [Command] = [
        Command(
            path: ["config", "describe"], summary: "Show settings",
            details: "Shows only settings that override a default, unless --all is given.",
            arguments: entity,
            flags: [
                Flag(
                    "all", "Include default values")
            ], isClient: true, run: describe),
        Command(
            path: ["config", "set"], summary: "Change settings",
            details: "  millrace config set topic clicks retention.ms=86400000",
            arguments: entity + [
                Argument("setting", variadic: true, "KEY=VALUE")
            ], flags: [TopicCommand.dryRun], isClient: true, run: set),
        Command(
            path: ["config", "unset"], summary: "Reset settings to their defaults",
            arguments: entity + [Argument("key", variadic: true, "Setting names")],
            flags: [TopicCommand.dryRun], isClient: true, run: unset),
    ]

    private static func target(_ invocation: Invocation) throws(CLIError) -> ConfigTarget {
        try attempt {
            try ConfigTarget(kind: invocation.argument(0) ?? "", name: invocation.argument(1) ?? "")
        }
    }

    private static func describe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let target = try target(invocation)
        let (cluster, all) = (try invocation.operations(), invocation.has("all"))
        let found = try perform { () async throws(OperationError) in
            try await cluster.describeConfig(of: target, includingDefaults: all)
        }
        invocation.show(
            Listing(
                columns: [
                    Column("SETTING"), Column("VALUE"), Column("SOURCE"),
                    Column("READ-ONLY", wide: true), Column("SENSITIVE", wide: true),
                ],
                rows: found.entries.map { entry in
                    [
                        entry.name, entry.value ?? "", entry.source,
                        entry.isReadOnly ? "yes" : "no", entry.isSensitive ? "yes" : "no",
                    ]
                }, json: found.json))
        return .done
    }

    private static func set(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let changes = try Invocation.pairs(Array(invocation.arguments[2...]), what: "setting")
        return try change(invocation, changes.map { ($0.key, $0.value) })
    }

    private static func unset(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let keys = invocation.arguments.dropFirst(2)
        guard !keys.contains(where: { $0.contains("=") }) else {
            throw .usage("config unset takes setting names only; remove =VALUE")
        }
        return try change(invocation, keys.map { ($0, nil) })
    }

    private static func change(
        _ invocation: Invocation, _ changes: [(key: String, value: String?)]
    ) throws(CLIError) -> ExitCode {
        let target = try target(invocation)
        let (cluster, isDry) = (try invocation.operations(), invocation.has("dry-run"))
        let outcomes = try perform { () async throws(OperationError) in
            try await cluster.changeConfig(of: target, changes, dryRun: isDry)
        }
        return Results.show(outcomes, invocation, done: isDry ? "would change" : "changed")
    }
}
