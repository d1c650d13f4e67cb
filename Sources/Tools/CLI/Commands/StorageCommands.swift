internal import CommandIO
internal import Metadata
internal import MillraceBase
internal import MillraceClient
internal import Operations
internal import Server
internal import Settings
internal import Storage

/// `millrace storage`: makes and shows the data directories of a node.
enum StorageCommands {
    static let all: [Command] = [
        Command(
            path: ["storage", "format"], summary: "Format the data directories of a node",
            details: """
                For a cluster with several controllers, format each one with the same --cluster-id
                and the same --initial-controllers. Give each one the same --add-user and
                --add-scram flags too. They apply only when a new cluster elects its first leader.

                  millrace storage format --config /etc/millrace/server.properties
                """,
            flags: ServerCommand.settings + [
                Flag(
                    "cluster-id", short: "t", .text("ID"),
                    "Set the cluster ID (default: a new random ID)"),
                Flag(
                    "directory-id", .text("UUID"),
                    "Set the ID of the metadata directory (default: a new random ID)"),
                Flag(
                    "initial-controllers", short: "I", .text("ID@HOST:PORT:DIRECTORY-ID,..."),
                    "Set the initial voters of a new cluster"),
                Flag("no-initial-controllers", short: "N", "Join an existing cluster"),
                Flag(
                    "standalone", short: "s",
                    "Start a new cluster with this controller as its only voter"),
                Flag(
                    "joining", .text("ID,..."),
                    "Add these controllers as voters when they start (requires --standalone)"),
                Flag("ignore-formatted", short: "g", "Skip directories that are already formatted"),
                Flag(
                    "add-user", .text("NAME=PASSWORD_FILE"), repeated: true,
                    "Create a user with both SCRAM mechanisms in a new cluster"),
                Flag(
                    "add-scram", short: "S", .text("CREDENTIAL"), repeated: true,
                    "Create a credential in Kafka's form, SCRAM-SHA-512=[name=NAME,password=TEXT]"),
                Flag(
                    "release-version", short: "r", .text("VERSION"),
                    "Start a new cluster with the feature levels of this Kafka release"),
                Flag(
                    "feature", short: "f", .text("NAME=LEVEL"), repeated: true,
                    "Set the level of a feature in a new cluster"),
            ], run: format),
        Command(
            path: ["storage", "info"], summary: "Show the data directories of a node",
            details:
                "The exit code is 2 if a directory is unformatted or belongs to another node or "
                + "cluster.",
            flags: ServerCommand.settings, run: info),
        Command(
            path: ["storage", "random-uuid"], summary: "Print a random cluster or directory ID",
            hasOutput: false, run: randomUuid),
        SetVotersCommand.command,
    ]

    private static func format(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let settings = try ServerCommand.load(invocation)
        var format = StorageCommand.Format(
            clusterID: invocation.text("cluster-id"), directoryID: try directoryID(invocation),
            controllers: try controllers(invocation, settings),
            ignoreFormatted: invocation.has("ignore-formatted"), users: try users(invocation))
        let features = try invocation.pairs("feature")
        format.features = try attempt {
            try InitialFeatures(release: invocation.text("release-version"), features: features)
        }
        let made = try attempt { try StorageCommand.format(settings, format) }
        if !format.users.isEmpty, !made.contains(where: { $0.path == settings.metadataDirectory }) {
            Terminal.error(
                "warning: no users were added, because the directory is already formatted; "
                    + "run millrace user create")
        }
        if !made.isEmpty {
            let reduced = format.features.reduced.joined(separator: ", ")
            if !reduced.isEmpty {
                Terminal.warning(
                    "the cluster starts with \(reduced), below the defaults; to enable every "
                        + "feature, format without --release-version and --feature")
            }
            // A file from ZooKeeper mode has no roles.
            if settings.config.explicit["process.roles"] == nil, !invocation.has("standalone") {
                settings.ownClusterWarning.map(Terminal.warning)
            }
        }
        show(made, invocation)
        return .done
    }

    private static func users(_ invocation: Invocation) throws(CLIError) -> [InitialUser] {
        if invocation.has("no-initial-controllers"),
            let flag = ["add-user", "add-scram"].first(where: invocation.has)
        {
            Terminal.error(
                "warning: --\(flag) has no effect on a node that joins an existing cluster; "
                    + "run millrace user create")
        }
        var users: [InitialUser] = []
        for (name, path) in try invocation.pairs("add-user") {
            do throws(ClientError) {
                users.append(InitialUser(name: name, password: try ClientFiles.password(at: path)))
            } catch {
                throw .usage("--add-user \(name): \(error)")
            }
        }
        for (index, text) in invocation.all("add-scram").enumerated() {
            do throws(InitialUser.ParseError) {
                users.append(try InitialUser(scram: text))
            } catch {
                throw .usage("--add-scram number \(index + 1): \(error)")
            }
        }
        return users
    }

    private static func directoryID(_ invocation: Invocation) throws(CLIError) -> Uuid? {
        guard let text = invocation.text("directory-id") else { return nil }
        guard let id = Uuid(text), id != .zero else {
            throw .usage(
                "--directory-id \(text) is not a valid ID; generate one with millrace storage "
                    + "random-uuid")
        }
        return id
    }

    private static func controllers(
        _ invocation: Invocation, _ settings: NodeSettings
    ) throws(CLIError) -> InitialControllers? {
        let flags = ["initial-controllers", "no-initial-controllers", "standalone"]
        let given = flags.filter(invocation.has)
        if given.count > 1 {
            throw .usage("--\(given[0]) cannot be used with --\(given[1])")
        }
        let joining = try joining(invocation)
        if invocation.has("standalone") { return .standalone(joining: joining) }
        if !joining.isEmpty { throw .usage("--joining requires --standalone") }
        if invocation.has("no-initial-controllers") { return .nobody }
        guard let text = invocation.text("initial-controllers") else { return nil }
        let listener = settings.controller?.listener ?? "CONTROLLER"
        return try attempt { .voters(try InitialVoter.list(text, listener: listener)) }
    }

    private static func joining(_ invocation: Invocation) throws(CLIError) -> [NodeID] {
        var ids: [NodeID] = []
        for word in (invocation.text("joining") ?? "").split(separator: ",") {
            guard let id = Int32(word), id >= 0 else {
                throw .usage("--joining: \(word) is not a valid node.id; use a number from 0")
            }
            ids.append(NodeID(id))
        }
        return ids
    }

    private static func info(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let found = StorageCommand.info(try ServerCommand.load(invocation))
        show(found, invocation)
        return found.allSatisfy { $0.problem == nil } ? .done : .unhealthy
    }

    private static func randomUuid(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        Terminal.write("\(StorageCommand.randomUuid())\n")
        return .done
    }

    private static func show(_ found: [StorageCommand.DirectoryInfo], _ invocation: Invocation) {
        invocation.show(
            Listing(
                columns: [
                    Column("DIRECTORY"), Column("CLUSTER"), Column("NODE", right: true),
                    Column("DIRECTORY ID"), Column("PROBLEM"),
                ],
                rows: found.map { info in
                    [
                        info.path, info.identity?.clusterID ?? "",
                        info.identity.map { "\($0.nodeID.rawValue)" } ?? "",
                        info.identity.map { "\($0.directoryID)" } ?? "", info.problem ?? "",
                    ]
                },
                json: .list(
                    found.map { info in
                        .object([
                            ("path", .text(info.path)),
                            ("cluster_id", JSONValue(info.identity?.clusterID)),
                            ("node_id", JSONValue(info.identity?.nodeID.rawValue)),
                            ("directory_id", JSONValue(info.identity.map { "\($0.directoryID)" })),
                            ("problem", JSONValue(info.problem)),
                        ])
                    })))
    }
}
