internal import CommandIO
internal import MillraceBase
internal import Operations
internal import Server

/// `millrace schema`: the subjects of a schema registry.
enum SchemaCommand {
    private static let number = FlagValue.integer(1...Int(Int32.max))
    private static let subject = Argument("subject", "Subject name, such as orders-value")
    private static let versioned = Argument("subject", "Subject name, or SUBJECT:VERSION")
    private static let file = Argument("file", "A .avsc, .proto or .json (JSON Schema) file")
    private static let connection = [
        SharedFlags.schemaRegistry,
        Flag("ca", .file, "Also trust these CA certificates for HTTPS (default: MILLRACE_CA)"),
        Flag("timeout", .duration, "Wait this long for the registry (default: 30s)"),
    ]
    private static let source = [
        Flag(
            "type", .choice(["avro", "protobuf", "json"]),
            "Read the file as this type (default: by its extension)"),
        Flag(
            "reference", .text("NAME=SUBJECT[:VERSION]"), repeated: true,
            "Take the type, import or $ref NAME from this subject (default version: the latest)"),
    ]

    static let all: [Command] = [
        Command(
            path: ["schema", "register"], summary: "Register a schema as a subject's next version",
            details: """
                If the subject already has the schema, the command shows that version.

                  millrace schema register orders-value order.avsc
                """,
            arguments: [subject, file],
            flags: source + [Flag("normalize", "Ignore the order of properties and imports")]
                + connection, run: register),
        Command(
            path: ["schema", "check"], summary: "Check whether a schema is compatible",
            details: "Registers nothing. The exit code is 2 if the schema is incompatible.",
            arguments: [subject, file], flags: source + connection, run: check),
        Command(
            path: ["schema", "list"], summary: "List the subjects and their latest versions",
            flags: [Flag("deleted", "Include soft-deleted subjects")] + connection, run: list),
        Command(
            path: ["schema", "describe"], summary: "Show a subject's latest or given version",
            arguments: [versioned], flags: connection, run: describe),
        Command(
            path: ["schema", "diff"], summary: "Show the difference between two versions",
            arguments: [subject],
            flags: [
                Flag("from", number, "Start from this version (default: the one before --to)"),
                Flag("to", number, "Compare with this version (default: the latest)"),
            ] + connection, run: diff),
        Command(
            path: ["schema", "compatibility"], summary: "Show or set a compatibility level",
            arguments: [
                Argument("subject", optional: true, "Subject name (default: all subjects)")
            ],
            flags: [
                Flag(
                    "set", .text("LEVEL"),
                    "Set NONE, BACKWARD, FORWARD or FULL; the last three also with _TRANSITIVE"),
                Flag("reset", "Return to the default level"),
            ] + connection, run: compatibility),
        Command(
            path: ["schema", "delete"], summary: "Delete a subject or one version",
            details: "Without --permanent, existing records stay readable.",
            arguments: [versioned],
            flags: [
                Flag("permanent", "Also remove the schemas, so that their records cannot be read"),
                Flag("dry-run", "Show the versions without deleting them"),
                Flag("yes", short: "y", "Do not ask for confirmation"),
            ] + connection, run: delete),
    ]

    private static func call<Value: Sendable>(
        _ invocation: Invocation,
        _ body: @escaping @Sendable (SchemaOperations) async throws(OperationError) -> Value
    ) throws(CLIError) -> Value {
        guard invocation.argument(0) != "" else { throw .usage("the subject must not be empty") }
        let registry = SchemaOperations(try invocation.registry())
        return try perform { () async throws(OperationError) in try await body(registry) }
    }

    /// Parses `SUBJECT[:VERSION]`. As in the REST API, -1 is the latest version.
    private static func split(_ text: String) -> (subject: String, version: Int?) {
        guard let colon = text.lastIndex(of: ":"), colon != text.startIndex,
            let version = text.hasSuffix(":latest") ? -1 : Int(text[colon...].dropFirst())
        else { return (text, nil) }
        return (String(text[..<colon]), version)
    }

    private static func schema(_ invocation: Invocation) throws(CLIError) -> NewSchema {
        let path = invocation.arguments[1]
        let text = try attempt { try SettingsLoader.file(at: path, kind: "schema").text }
        let isAvro = JSONTree(Array(text.utf8)[...], depthMax: 310)?["type"]?.text == "record"
        let types = [".avsc": "avro", ".proto": "protobuf", ".json": isAvro ? "avro" : "json"]
        let implied = types.first { path.lowercased().hasSuffix($0.key) }?.value
        guard let type = invocation.text("type") ?? implied else {
            throw .usage("\(path) does not end in .avsc, .proto or .json; add --type")
        }
        let references = try invocation.pairs("reference").map { name, target in
            let (subject, version) = split(target)
            return SubjectReference(name: name, subject: subject, version: version ?? -1)
        }
        return NewSchema(
            text, type: type.uppercased(), references: references,
            normalizes: invocation.has("normalize"))
    }

    private static func listing(_ versions: [SchemaVersion], json: JSONValue) -> Listing {
        Listing(
            columns: [
                Column("SUBJECT"), Column("VERSION", right: true), Column("ID", right: true),
                Column("TYPE"),
            ],
            rows: versions.map {
                [
                    $0.subject + ($0.isDeleted ? " (deleted)" : ""), "\($0.version)", "\($0.id)",
                    $0.type,
                ]
            }, json: json)
    }

    private static func register(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let subject = invocation.arguments[0]
        let schema = try schema(invocation)
        let (warnings, version) = try call(invocation) { registry async throws(OperationError) in
            var warnings: [String] = []
            do throws(OperationError) {
                warnings = try await registry.check(schema, under: subject).warnings
            } catch {
                // The registration reports a refusal, and other vendors may lack the check.
                if error.kind == .unreachable { throw error }
            }
            return (warnings, try await registry.register(schema, under: subject))
        }
        for warning in warnings { Terminal.warning(warning) }
        invocation.show(listing([version], json: .object(version.summary)))
        return .done
    }

    private static func check(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let subject = invocation.arguments[0]
        let schema = try schema(invocation)
        let (problems, warnings) = try call(invocation) { registry async throws(OperationError) in
            try await registry.check(schema, under: subject)
        }
        for warning in warnings { Terminal.warning(warning) }
        let lines = problems.isEmpty ? ["compatible"] : problems.map { "incompatible: \($0)" }
        let json = JSONValue.object([
            ("compatible", .boolean(problems.isEmpty)),
            ("problems", .list(problems.map { .text($0) })),
        ])
        show(lines, json: json, invocation)
        return problems.isEmpty ? .done : .unhealthy
    }

    private static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let deleted = invocation.has("deleted")
        let list = try call(invocation) { registry async throws(OperationError) in
            try await registry.list(deleted: deleted)
        }
        invocation.show(listing(list.subjects, json: list.json))
        return .done
    }

    private static func describe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let (subject, version) = split(invocation.arguments[0])
        let found = try call(invocation) { registry async throws(OperationError) in
            try await registry.describe(subject, version: version)
        }
        invocation.show(listing([found.schema], json: found.json))
        guard invocation.output != .json else { return .done }
        let versions = found.versions.map(String.init).joined(separator: ", ")
        let lines =
            ["", "Versions: \(versions)", "Compatibility: \(found.compatibility)"]
            + found.schema.references.map { "Reference: \($0)" } + ["", found.schema.text, ""]
        Terminal.write(lines.joined(separator: "\n"))
        return .done
    }

    private static func diff(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let subject = invocation.arguments[0]
        let from = invocation.integer("from")
        let to = invocation.integer("to")
        let found = try call(invocation) { registry async throws(OperationError) in
            try await registry.difference(subject, from: from, to: to)
        }
        let heading = [
            "--- \(subject):\(found.from.version)", "+++ \(subject):\(found.to.version)",
        ]
        let marks: [SchemaDifference.Change: String] = [.added: "+", .removed: "-"]
        let lines = found.lines.map { marks[$0.change, default: " "] + $0.text }
        show(heading + lines, json: found.json, invocation)
        return .done
    }

    private static func compatibility(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let subject = invocation.argument(0)
        let new = invocation.text("set")
        let resets = invocation.has("reset")
        guard new == nil || !resets else { throw .usage("give either --set or --reset, not both") }
        let level = try call(invocation) { registry async throws(OperationError) in
            if new != nil || resets { try await registry.setCompatibility(new, of: subject) }
            return try await registry.compatibility(of: subject)
        }
        let json = JSONValue.object([("subject", .init(subject)), ("compatibility", .text(level))])
        show([level], json: json, invocation)
        return .done
    }

    private static func delete(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let (subject, version) = split(invocation.arguments[0])
        let permanent = invocation.has("permanent")
        let dryRun = invocation.has("dry-run")
        guard version ?? 1 > 0 else { throw .usage("give the number of the version to delete") }
        let how = permanent ? " permanently" : ""
        if !dryRun { try invocation.confirm("Delete \(invocation.arguments[0])\(how)?") }
        let versions = try call(invocation) { registry async throws(OperationError) in
            try await registry.delete(
                subject, version: version, permanent: permanent, dryRun: dryRun)
        }
        let names = versions.map { "\(subject):\($0)" }.joined(separator: ", ")
        invocation.report(
            "\(dryRun ? "would delete" : "deleted") \(names)\(how)",
            json: .object([
                ("subject", .text(subject)), ("versions", .list(versions.map { JSONValue($0) })),
                ("permanent", .boolean(permanent)), ("dry_run", .boolean(dryRun)),
            ]))
        return .done
    }

    private static func show(_ lines: [String], json: JSONValue, _ invocation: Invocation) {
        guard invocation.output != .json else { return invocation.write(json) }
        Terminal.write(lines.map { $0.escapedForDisplay() + "\n" }.joined())
    }
}
