internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRecords
internal import MillraceSchemaClient
internal import Operations

/// `millrace produce`: sends records from files or standard input.
enum ProduceCommand {
    static let command = Command(
        path: ["produce"], summary: "Send records from standard input or files",
        details: """
            By default, each line of text is one record. LF and CRLF end a line. A byte order mark
            is removed. With -D or --whole-files, bytes are sent unchanged. -D and -K accept the
            escapes \\n, \\r, \\t, \\0, \\\\, \\xHH and octal \\NNN.

            All files are checked before the first record is sent. A record that is too large, or
            has no key on a compacted topic, is reported with its file and line; the other records
            are still sent, and the exit code is 1. Blank lines are skipped on a compacted topic.
            With --acks 0 and compression, an oversized record and those after it can be lost.

              echo 'k1:hello' | millrace produce clicks -K : --header source=shell
              millrace produce clicks access.log --compression zstd
            """,
        arguments: [
            Argument("topic", "Topic name"),
            Argument(
                "file", optional: true, variadic: true,
                "Input files; - is standard input (default: standard input)"),
        ],
        flags: [
            Flag(
                "key-delimiter", short: "K", .text("TEXT"),
                "Split each record into key and value at the first TEXT"),
            Flag("message-key", short: "k", .text("KEY"), "Use this key for all records"),
            Flag(
                "header", short: "H", .text("KEY=VALUE"), repeated: true,
                "Add this header to all records"),
            Flag(
                "header-delimiter", .text("TEXT"),
                "Read headers, as KEY:VALUE,..., from the start of each record to the first TEXT"),
            Flag("strict", "Stop at a record that lacks its key or header delimiter"),
            Flag("round-robin", "Send records to all partitions in turn, whatever their keys"),
            Flag(
                "partition", short: "p", .integer(0...Int(Int32.max)),
                "Send all records to this partition"),
            Flag(
                "compression", short: "z", .choice(["none", "gzip", "snappy", "lz4", "zstd"]),
                "Compress batches with this codec (default: none)"),
            Flag(
                "delimiter", short: "D", .text("TEXT"),
                "Split the input at TEXT instead of reading text lines"),
            Flag("whole-files", "Send each file as one record"),
            Flag(
                "encoding", .text("NAME"),
                "Convert the input to UTF-8 from this character set, such as UTF-16"),
            Flag("null", short: "Z", "Send empty keys and values as null (tombstones)"),
            Flag("null-text", .text("TEXT"), "Send keys and values that equal TEXT as null"),
            Flag("prompt", .text("TEXT"), "Print TEXT before each line that is typed"),
            Flag(
                "acks", .choice(["all", "1", "0"]),
                "Wait for all in-sync replicas, the leader only, or no broker (default: all)"),
            Flag("count", short: "c", .integer(1...Int.max), "Stop after N records"),
            Flag(
                "schema", .text("SUBJECT[:VERSION]"),
                "Read values as JSON, and encode them with this registered schema"),
            Flag("key-schema", .text("SUBJECT[:VERSION]"), "Do the same for keys"),
            Flag(
                "message", .text("NAME"),
                "Encode values as this Protobuf message (default: the schema's first)"),
            SharedFlags.schemaRegistry,
        ], isClient: true, run: run)

    /// An allowance for the batch header, which `max.message.bytes` includes.
    private static let batchHeaderBytes = 128

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        var options = try options(invocation)
        options.schemas.key = try schema("key-schema", message: nil, invocation)
        options.schemas.value = try schema(
            "schema", message: invocation.text("message"), invocation)
        let sources = try ProduceSource.checked(Array(invocation.arguments.dropFirst()))
        let topic = options.topic
        let admin = try invocation.connect()
        let partitions = try checkTopic(topic, partition: invocation.integer("partition"), admin)
        if invocation.has("round-robin") {
            guard partitions > 0 else {
                throw CLIError("topic \(topic) has no partitions yet; try again", .unreachable)
            }
            options.roundRobin = partitions
        }
        let configs = configs(of: topic, admin)
        invocation.disconnect()
        var settings = producerSettings(invocation)
        let limit = configs["max.message.bytes"].flatMap { Int($0) }
        if let limit {
            settings.batchBytes = max(1, min(settings.batchBytes, limit - batchHeaderBytes))
        }
        let count = try ProduceRun(
            options, isCompacted: configs["cleanup.policy"]?.contains("compact") ?? false,
            batchBytesMax: limit, client: try invocation.clientSettings(), settings: settings
        ).send(sources)
        invocation.report(
            "sent \(counted(count, "record")) to \(topic)",
            json: ProduceReport(topic: topic, count: count).json)
        return .done
    }

    private static func options(_ invocation: Invocation) throws(CLIError) -> ProduceOptions {
        func delimiter(_ name: String) throws(CLIError) -> [UInt8]? {
            guard let text = invocation.text(name), !text.isEmpty else { return nil }
            return try Escapes.bytes(of: text, flag: "--\(name)")
        }
        let delimited = try delimiter("delimiter").map(RecordFraming.delimited)
        let keyDelimiter = try delimiter("key-delimiter")
        let headers = try invocation.pairs("header").map {
            RecordHeader(key: $0.key, value: Array($0.value.utf8))
        }
        if invocation.has("round-robin"), invocation.has("partition") {
            throw .usage("--round-robin cannot be used with --partition")
        }
        var options = ProduceOptions(
            topic: invocation.argument(0) ?? "",
            framing: invocation.has("whole-files") ? .wholeFiles : delimited ?? .lines,
            keyDelimiter: keyDelimiter, limit: invocation.integer("count") ?? .max,
            key: invocation.text("message-key").map { Array($0.utf8) },
            partition: invocation.integer("partition").map { Int32(clamping: $0) },
            headers: headers, isEmptyNull: invocation.has("null"))
        if let name = invocation.text("encoding") {
            guard let encoding = TextEncoding(name: name) else {
                throw .usage("unknown --encoding '\(name)'; use \(TextEncoding.examples)")
            }
            options.encoding = encoding
        }
        options.headerDelimiter = try delimiter("header-delimiter")
        options.nullText = invocation.text("null-text").map { Array($0.utf8) }
        options.isStrict = invocation.has("strict")
        options.prompt = invocation.text("prompt")
        return options
    }

    private static func schema(
        _ flag: String, message: String?, _ invocation: Invocation
    ) throws(CLIError) -> JSONToFramed? {
        guard let reference = invocation.text(flag) else {
            guard message == nil else { throw .usage("--message requires --schema") }
            return nil
        }
        let client = try invocation.registry()
        do { return try JSONToFramed(client, schema: reference, message: message) } catch {
            throw CLIError(error)
        }
    }

    private static func producerSettings(_ invocation: Invocation) -> ProducerSettings {
        var settings = ProducerSettings()
        settings.codec = invocation.text("compression").flatMap(CompressionCodec.init) ?? .none
        settings.deliveryTimeout = invocation.timeout
        settings.batchBytes = 256 << 10
        switch invocation.text("acks") {
        case "0":
            settings.acks = 0
            settings.isIdempotent = false
        case "1":
            settings.acks = 1
            settings.isIdempotent = false
        default: break
        }
        return settings
    }

    /// The topic's settings, or none if the broker does not return them. Producing does not
    /// require permission to describe settings, and the broker enforces them in any case.
    private static func configs(of topic: String, _ admin: Admin) -> [String: String] {
        let found = try? blocking { () async throws(ClientError) in
            try await admin.describeConfigs(of: .topic(topic))
        }
        return (found ?? []).reduce(into: [:]) { $0[$1.name] = $1.value }
    }

    /// Fails early if the cluster is unreachable or lacks the topic or partition. A broker that
    /// auto-creates topics creates it now.
    /// - Returns: the number of partitions, or 0 if it is not known yet.
    static func checkTopic(
        _ name: String, partition: Int?, _ admin: Admin
    ) throws(CLIError) -> Int {
        let found = try blocking { () async throws(ClientError) in
            var found = try await admin.describeTopics([name], creating: true)
            // An auto-created topic is briefly unknown.
            for _ in 0..<10 {
                let code = ErrorCode(rawValue: found.first?.errorCode ?? 0)
                guard code.isRetriable else { break }
                try? await Task.sleep(for: .milliseconds(100))
                found = try await admin.describeTopics([name], creating: true)
            }
            return found
        }
        guard let topic = found.first else { return 0 }
        let error = ErrorCode(rawValue: topic.errorCode)
        if error == .unknownTopicOrPartition {
            let uncreated = try blocking { await admin.limited(to: .seconds(2)).uncreatedTopics() }
            if let found = uncreated.first(where: { $0.name == name }) {
                throw CLIError(
                    "cannot create topic \(name): \(found.cause) To fix it, \(found.remedy)")
            }
        }
        // A new topic may have no leaders yet; the producer waits for them.
        if error != .leaderNotAvailable {
            try attempt { try OperationError.check(topic.errorCode, about: "topic \(name)") }
        }
        let count = topic.partitions.count
        guard let partition, count > 0, partition >= count else { return count }
        throw .usage("topic \(name) has no partition \(partition); use 0 to \(count - 1)")
    }
}
