internal import CommandIO
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import Operations

/// `millrace quorum add-voter` and `remove-voter`: who votes, changed by hand.
enum QuorumVotersCommand {
    private static let node = Argument("node", "The controller's node.id")

    static let all: [Command] = [
        Command(
            path: ["quorum", "add-voter"], summary: "Add a voter to the controller quorum",
            details: """
                The controller must be running and caught up. Use this command for a new controller,
                or for one that was removed with remove-voter. A controller whose disk was replaced
                rejoins the quorum automatically.
                """, arguments: [node],
            flags: [
                Flag(
                    "address", .text("HOST:PORT"),
                    "Set the address that other controllers connect to (default: as registered)"),
                Flag(
                    "listener", .text("NAME"),
                    "Set the controller listener name (default: as registered)"),
            ], isClient: true, run: add),
        Command(
            path: ["quorum", "remove-voter"], summary: "Remove a voter from the controller quorum",
            details: """
                Reports how many controller failures the remaining voters tolerate. On a terminal,
                it asks for confirmation. The node does not rejoin automatically, even if it is
                replaced.
                """,
            arguments: [node], flags: [TopicCommand.yes], isClient: true, run: remove),
    ]

    private static func id(_ invocation: Invocation) throws(CLIError) -> Int32 {
        let text = invocation.argument(0) ?? ""
        guard let id = Int32(text), id >= 0 else {
            throw .usage("\"\(text)\" is not a valid node.id; use a number from 0")
        }
        return id
    }

    private static func add(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let id = try id(invocation)
        let text = invocation.text("address")
        let given = text.flatMap { BrokerAddress(Substring($0)) }
        if let text, given == nil { throw .usage("--address \(text) is not HOST:PORT") }
        let client = try invocation.connect()
        let quorum = try blocking("quorum") { () async throws(ClientError) in
            try await client.describeQuorum()
        }
        guard let found = quorum.observer(id) else {
            throw CLIError("node \(id) is not an observer; see millrace quorum describe")
        }
        guard let address = given ?? quorum.addresses[id] else {
            throw CLIError(
                "node \(id) is not registered as a controller: add controller to its "
                    + "process.roles and restart it, or pass --address")
        }
        let listener = invocation.text("listener") ?? quorum.listeners[id] ?? "CONTROLLER"
        try blocking("quorum") { () async throws(ClientError) in
            try await client.addVoter(
                id, directory: found.replicaDirectoryId, listener: listener, at: address)
        }
        if quorum.state.currentVoters.count == 1 {
            Terminal.note("Two voters tolerate no failure: add a third controller.")
        }
        invocation.report(
            "added node \(id) as a voter", json: .object([("node_id", JSONValue(id))]))
        return .done
    }

    private static func remove(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let id = try id(invocation)
        let client = try invocation.connect()
        let state = try blocking("quorum") { () async throws(ClientError) in
            try await client.describeQuorum()
        }.state
        guard let found = state.currentVoters.first(where: { $0.replicaId == id }) else {
            throw CLIError("node \(id) is not a voter; see millrace quorum describe")
        }
        let left = state.currentVoters.count - 1
        let tolerated = (left - 1) / 2
        let outcome =
            "a quorum of \(counted(left, "voter")) tolerates "
            + (tolerated == 0 ? "no failure" : counted(tolerated, "failure"))
        // Without a terminal it proceeds, as scripts expect. The controller keeps the last voter.
        if left > 0, Terminal.inputIsTerminal, Terminal.errorIsTerminal {
            try invocation.confirm("Remove voter \(id)? Afterwards, \(outcome).")
        }
        try blocking("quorum") { () async throws(ClientError) in
            try await client.removeVoter(id, directory: found.replicaDirectoryId)
        }
        invocation.report(
            "removed node \(id) from the voters; \(outcome)",
            json: .object([
                ("node_id", JSONValue(id)), ("voters", JSONValue(left)),
                ("tolerated_failures", JSONValue(tolerated)),
            ]))
        return .done
    }
}
