internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import Operations

/// `millrace transaction`: transactions of producers.
enum TransactionCommand {
    static let all: [Command] = [
        Command(
            path: ["transaction", "list"], summary: "List transactional IDs and their states",
            flags: [
                Flag(
                    "state", .text("STATE"), repeated: true,
                    "Filter by state, such as Ongoing or CompleteCommit"),
                Flag(
                    "older-than", .text("DURATION"),
                    "Show only transactions that have been open longer than this"),
            ], isClient: true, run: list),
        Command(
            path: ["transaction", "describe"],
            summary: "Show a transaction's producer, age and partitions",
            arguments: [Argument("id", variadic: true, "Transactional IDs")], isClient: true,
            run: describe),
        Command(
            path: ["transaction", "find-hanging"],
            summary: "Find hanging transactions",
            details: """
                A hanging transaction is open in a partition but unknown to its coordinator. It
                blocks read_committed consumers until millrace transaction abort aborts it.
                """,
            arguments: [
                Argument(
                    "topic", optional: true, variadic: true,
                    "TOPIC or TOPIC:PARTITION,... (default: all)")
            ],
            flags: [
                Flag(
                    "older-than", .text("DURATION"),
                    "Check only transactions whose last record is at least this old (default: 15m, "
                        + "the default maximum transaction timeout)")
            ], isClient: true, run: findHanging),
        Command(
            path: ["transaction", "abort"],
            summary: "Abort a hanging transaction in a partition",
            details: """
                Marks the transaction's records in the partition as aborted. Fails if the
                coordinator still tracks the transaction, because aborting it in only one partition
                would break atomicity.

                  millrace transaction abort clicks:0 --producer-id 4711
                """,
            arguments: [Argument("partition", "TOPIC:PARTITION")],
            flags: [
                Flag(
                    "producer-id", .text("ID"), required: true,
                    "Abort the open transaction of this producer"),
                TopicCommand.dryRun, TopicCommand.yes,
            ], isClient: true, run: abort),
    ]

    private static func list(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let states = invocation.all("state")
        let duration = try age(invocation)
        let cluster = try invocation.operations()
        let list = try perform { () async throws(OperationError) in
            try await cluster.listTransactions(states: states, openFor: duration)
        }
        invocation.show(
            Listing(
                columns: [
                    Column("TRANSACTIONAL ID"), Column("STATE"), Column("PRODUCER", right: true),
                    Column("COORDINATOR", right: true),
                ],
                rows: list.entries.map {
                    [$0.id, $0.state, "\($0.producerID)", "\($0.coordinator)"]
                }, json: list.json))
        return .done
    }

    private static func describe(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let (cluster, ids) = (try invocation.operations(), invocation.arguments)
        let found = try perform { () async throws(OperationError) in
            try await cluster.describeTransactions(ids)
        }
        let rows = found.entries.map { entry -> [String] in
            [
                entry.id, entry.state, "\(entry.producerID)", "\(entry.producerEpoch)",
                "\(entry.timeoutMs / 1000) s",
                entry.startTimeMs.map { Timestamp($0).rfc3339 } ?? "",
                entry.partitions.map(\.description).joined(separator: ","),
            ]
        }
        invocation.show(
            Listing(
                columns: [
                    Column("TRANSACTIONAL ID"), Column("STATE"), Column("PRODUCER", right: true),
                    Column("EPOCH", right: true), Column("TIMEOUT", right: true),
                    Column("STARTED"), Column("PARTITIONS"),
                ], rows: rows, json: found.json))
        return .done
    }

    // MARK: Hanging transactions

    private static func findHanging(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let wanted = try chosenPartitions(invocation.arguments)
        let age = try age(invocation) ?? .seconds(900)
        let cluster = try invocation.operations()
        let latest = Int64(time(nil)) * 1_000 - Int64(age / .milliseconds(1))
        let found = try perform { () async throws(OperationError) in
            try await cluster.findHangingTransactions(in: wanted, lastRecordUntil: latest)
        }
        for partition in found.unchecked {
            Terminal.error("partition \(partition): cannot get the producer state from the leader")
        }
        let rows = found.entries.map { entry -> [String] in
            [
                entry.partition.topic, "\(entry.partition.index)", "\(entry.producerID)",
                "\(entry.producerEpoch)", "\(entry.startOffset)",
                Timestamp(entry.lastRecordMs).rfc3339,
            ]
        }
        invocation.show(
            Listing(
                columns: [
                    Column("TOPIC"), Column("PARTITION", right: true),
                    Column("PRODUCER", right: true), Column("EPOCH", right: true),
                    Column("START", right: true), Column("LAST RECORD"),
                ], rows: rows, json: found.json))
        return found.unchecked.isEmpty ? .done : .failed
    }

    private static func abort(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let wanted = try chosenPartitions(invocation.arguments)
        guard wanted.count == 1, let (topic, chosen) = wanted.first, let chosen, chosen.count == 1,
            let id = invocation.text("producer-id").flatMap({ Int64($0) })
        else { throw .usage("specify exactly one TOPIC:PARTITION and a numeric --producer-id") }
        let partition = NamedPartition(topic, chosen[0])
        let client = try invocation.connect()
        let found = try blocking("partition \(partition)") { () async throws(ClientError) in
            let found = try await client.producers(of: [partition])
            return try found[partition]?.get() ?? []
        }
        guard
            let producer = found.first(where: {
                $0.producerId == id && $0.currentTxnStartOffset >= 0
            })
        else { throw CLIError("producer \(id) has no open transaction in \(partition)") }
        let isHanging = try blocking { () async throws(ClientError) in
            try await client.isHanging(producer, in: partition)
        }
        guard isHanging else {
            throw CLIError(
                "the transaction of producer \(id) in \(partition) is not hanging: its coordinator "
                    + "tracks it, or it has made progress")
        }
        let isDry = invocation.has("dry-run")
        if !isDry {
            try invocation.confirm("Abort the transaction of producer \(id) in \(partition)?")
        }
        var results = Results(invocation, done: isDry ? "would abort" : "aborted")
        let what = "the transaction of producer \(id) in \(partition)"
        let members = [("producer_id", JSONValue(id)), ("partition", partition.json)]
        if isDry {
            results.add(what, .none, nil, members)
        } else {
            try results.add(what, members) { () async throws(ClientError) in
                try await client.abortTransaction(of: producer, in: partition)
            }
        }
        return results.finish()
    }

    // MARK: Words

    private static func age(_ invocation: Invocation) throws(CLIError) -> Duration? {
        guard let text = invocation.text("older-than") else { return nil }
        guard let age = Invocation.duration(text) else {
            throw .usage("--older-than \(text) is not a valid duration; use a form such as 15m")
        }
        return age
    }
}
