internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import Operations

/// `millrace cluster feature`: shows and changes feature levels (KIP-584).
enum ClusterFeatureCommand {
    static let command = Command(
        path: ["cluster", "feature"], summary: "Show the feature levels, or change one",
        details: """
            A level can be raised when all nodes support it. Level 0 disables a feature. Disabling
            one, and raising a level that cannot be lowered again, require confirmation.

              millrace cluster feature share.version=1
            """,
        arguments: [Argument("name=level", optional: true, "The feature and its new level")],
        flags: [TopicCommand.yes], isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let change = try invocation.argument(0).map { text throws(CLIError) in try parse(text) }
        let admin = try invocation.operations().admin
        var (levels, highest) = try blocking { () async throws(ClientError) in
            try await admin.features(of: Admin.serving(admin.describeCluster()).first ?? .none)
        }
        if let (name, level) = change {
            guard highest[name] != nil else {
                let names = highest.keys.sorted().joined(separator: ", ")
                throw .usage("\(name) is not a feature of this cluster; use one of \(names)")
            }
            if level == 0 {
                try invocation.confirm("Disable \(name)? Clients that use it will fail.")
            } else if ["metadata.version", "kraft.version"].contains(name) {
                try invocation.confirm("Set \(name) to \(level)? This cannot be undone.")
            }
            try blocking { () async throws(ClientError) in
                try await admin.updateFeature(name, to: level)
            }
            levels[name] = level
        }
        let rows = highest.sorted { $0.key < $1.key }.map {
            ($0.key, Int(levels[$0.key] ?? 0), Int($0.value))
        }
        let documents = rows.map {
            JSONValue.object([
                ("feature", .text($0)), ("level", JSONValue($1)), ("max_level", JSONValue($2)),
            ])
        }
        invocation.show(
            Listing(
                columns: [
                    Column("FEATURE"), Column("LEVEL", right: true), Column("MAX", right: true),
                ],
                rows: rows.map { [$0, "\($1)", "\($2)"] }, json: .list(documents)))
        return .done
    }

    private static func parse(_ text: String) throws(CLIError) -> (String, Int16) {
        let parts = text.split(separator: "=")
        guard parts.count == 2, let level = Int16(parts[1]), level >= 0 else {
            throw .usage("\"\(text)\" is not NAME=LEVEL, such as share.version=1")
        }
        return (String(parts[0]), level)
    }
}
