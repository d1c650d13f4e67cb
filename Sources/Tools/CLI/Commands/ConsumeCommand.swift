internal import CommandIO
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import Operations

/// `millrace consume`: records to standard output.
enum ConsumeCommand {
    private static let numberTypes = FlagValue.choice(NumberType.allCases.map(\.rawValue))

    static let command = Command(
        path: ["consume"], summary: "Print records from topics",
        details: """
            Reads until it is interrupted, or until the limit set by -e, -c, --idle-exit or
            @TIME:@TIME.

            With --group, reading starts at the group's committed offsets. Offsets are committed
            every five seconds, on exit, and before a rebalance revokes partitions. With -e, a
            group member that is assigned no partitions exits immediately.

            With --share-group, the command takes records from a work queue and acknowledges them
            after printing. A new share group starts at the latest offset unless its setting
            share.auto.offset.reset differs. -e exits after two seconds without a record.
            A record that --decode cannot read is released, and the command fails.
            --ack release prints the available records once, for up to ten seconds, and releases
            them on exit. Each run counts toward the delivery limit, which archives a record.

            The command fails if it cannot start reading within --timeout. With -e or @TIME:@TIME,
            it also fails if records remain and none arrives within that time. An explicit --timeout
            also limits a later outage, a rebalance, and the wait for each record with -c.

              millrace consume clicks --offset earliest -e -f '%t-%p@%o %k %v\\n'
              millrace consume clicks --offset @2026-01-31T00:00:00Z:@2026-02-01T00:00:00Z
            """,
        arguments: [Argument("topic", variadic: true, "Topic names")],
        flags: [
            Flag(
                "format", short: "f", .text("FORMAT"),
                "Format each record: %t topic, %p partition, %o offset, %k key, %v value, %h "
                    + "headers, %L headers as Kafka's console consumer lists them, %T timestamp "
                    + "in ms (default: '%v\\n')"),
            Flag("null-text", .text("TEXT"), "Print TEXT for null keys, values and header values"),
            Flag("key-type", numberTypes, "Print keys as big-endian numbers of this type"),
            Flag("value-type", numberTypes, "Do the same for values"),
            Flag(
                "offset", .text("POSITION"),
                "Start at earliest, latest, an offset, -N (N before the end) or @TIME, or read the "
                    + "range @TIME:@TIME (default: latest; earliest with -e or -G). With -G, use "
                    + "earliest, latest or @TIME for partitions without a committed offset"),
            Flag(
                "partition", short: "p", .integer(0...Int(Int32.max)), repeated: true,
                "Read only this partition"),
            Flag("group", short: "G", .text("NAME"), "Join this consumer group"),
            Flag("no-commit", "With --group, leave the committed offsets unchanged"),
            Flag(
                "commit-start",
                "With --group, also commit the start of partitions from which nothing was read"),
            ShareConsumeRun.groupFlag, ShareConsumeRun.ackFlag,
            Flag("committed", "Read only committed records (read_committed, the default)"),
            Flag("uncommitted", "Also read open and aborted transactions (read_uncommitted)"),
            Flag("exit", short: "e", "Exit at the end offsets that the topics had at startup"),
            Flag("count", short: "c", .integer(1...Int.max), "Exit after N records"),
            Flag("idle-exit", .duration, "Exit when no record has arrived for this long"),
            Flag("total", "Print the number of records to standard error on exit"),
            Flag("auto-create", "Create missing topics if the broker creates topics automatically"),
            Flag("decode", "Print Avro, Protobuf and JSON Schema records as JSON"),
            SharedFlags.schemaRegistry,
        ], isClient: true, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let format = try RecordFormat(
            invocation.text("format") ?? "%v\\n", null: invocation.text("null-text"))
        let offset = invocation.text("offset") ?? defaultOffset(invocation)
        let range = try attempt { try OffsetRange(offset) }
        if invocation.has("committed"), invocation.has("uncommitted") {
            throw .usage("--committed cannot be used with --uncommitted; omit one")
        }
        if invocation.has("group"), !invocation.all("partition").isEmpty {
            throw .usage("--partition cannot be used with --group, which assigns the partitions")
        }
        for flag in ["no-commit", "commit-start"]
        where invocation.has(flag) && !invocation.has("group") {
            throw .usage("--\(flag) requires --group")
        }
        try range.check(inGroup: invocation.has("group"))
        try ShareConsumeRun.checkFlags(invocation)
        let cluster = try invocation.operations()
        let printer = RecordPrinter(
            format, isJSON: invocation.output == .json, limit: invocation.integer("count") ?? .max)
        printer.keyType = invocation.text("key-type").flatMap(NumberType.init)
        printer.valueType = invocation.text("value-type").flatMap(NumberType.init)
        for topic in invocation.arguments where invocation.has("auto-create") {
            _ = try ProduceCommand.checkTopic(topic, partition: nil, cluster.admin)
        }
        if invocation.has("decode") {
            printer.decoding = RecordDecoding(
                try invocation.registry(), timeout: invocation.timeout)
        }
        let run = ConsumeRun(
            invocation: invocation, cluster: cluster, printer: printer, range: range)
        if let group = invocation.text("group") {
            try run.follow(group: group)
        } else if let group = invocation.text("share-group") {
            try ShareConsumeRun(invocation: invocation, printer: printer, group: group).run(cluster)
        } else {
            try run.followAll()
        }
        printer.finish()
        if invocation.has("total") {
            Terminal.note("Processed a total of \(printer.count) messages")
        }
        try blocking { () async throws(ClientError) in await cluster.admin.close() }
        if let count = printer.decoding?.failures, count > 0 {
            throw CLIError("\(counted(count, "record")) could not be decoded")
        }
        return Interrupt.isSet ? .interrupted : .done
    }

    /// To the end means all that there is, as a group without offsets has it.
    private static func defaultOffset(_ invocation: Invocation) -> String {
        invocation.has("exit") || invocation.has("group") ? "earliest" : "latest"
    }
}

extension OffsetPosition {
    /// Returns the offsets of this position in these partitions, and blocks until they are known.
    func resolve(
        _ cluster: ClusterOperations, _ partitions: [NamedPartition],
        isolation: IsolationLevel = .readUncommitted
    ) throws(CLIError) -> [NamedPartition: Int64] {
        try perform { () async throws(OperationError) in
            try await cluster.resolve(self, in: partitions, isolation: isolation)
        }
    }
}

extension OffsetRange {
    /// Refuses what has no meaning with a group, or without one.
    func check(inGroup: Bool) throws(CLIError) {
        switch start {
        case .current, .shift:
            throw .usage(
                "--offset does not accept current or +N; use --group to resume from committed "
                    + "offsets, or millrace group reset-offsets to change them")
        case .offset, .beforeEnd:
            guard inGroup else { return }
            throw .usage(
                "with --group, --offset must be earliest, latest or @TIME; use millrace group "
                    + "reset-offsets to change committed offsets")
        case .earliest, .latest, .time:
            guard inGroup, end != nil else { return }
            throw .usage("--offset @TIME:@TIME cannot be used with --group")
        }
    }
}

extension ClientError {
    /// Whether the group has gone on without the member, or is about to.
    fileprivate var isOfGeneration: Bool {
        guard case .refused(let code, _) = self else { return false }
        return [.rebalanceInProgress, .illegalGeneration, .unknownMemberId].contains(code)
    }
}

extension Consumer {
    /// Commits the start of each assigned partition that has no committed offset and was not read.
    fileprivate func commit(
        starts: [NamedPartition: Int64], group: String, _ admin: Admin
    ) async throws(ClientError) {
        let (assignment, positions) = (assignment, positions)
        let unread = starts.filter { assignment.contains($0.key) && positions[$0.key] == nil }
        guard !unread.isEmpty else { return }
        let committed = try await admin.committedOffsets(of: group)
        let missing = unread.filter { committed[$0.key] == nil }
        guard !missing.isEmpty else { return }
        try await commit(missing.mapValues { CommittedOffset(offset: Offset($0)) })
    }
}

/// One run of `consume`.
struct ConsumeRun {
    private static let commitInterval: Duration = .seconds(5)
    private static let pollMax = 2000
    let invocation: Invocation
    let cluster: ClusterOperations
    let printer: RecordPrinter
    let range: OffsetRange

    private var topics: [String] { invocation.arguments }
    private var isolation: IsolationLevel {
        invocation.has("uncommitted") ? .readUncommitted : .readCommitted
    }

    private func partitions() throws(CLIError) -> [NamedPartition] {
        try TopicCommand.describe(topics, cluster).namedPartitions
    }

    private func open(group: GroupSettings?) throws(CLIError) -> Consumer {
        let settings = try invocation.clientSettings()
        var reading = ConsumerSettings()
        reading.isolation = isolation
        reading.reset =
            switch range.start {
            case .latest: .latest
            case .time(let time): .time(Timestamp(time))
            default: .earliest
            }
        let wanted = reading
        return try blocking { () async throws(ClientError) in
            try await Consumer.open(settings, wanted, group: group)
        }
    }

    /// Where reading stops; empty: nowhere.
    private func ends(
        _ partitions: [NamedPartition]
    ) throws(CLIError) -> [NamedPartition: Int64] {
        let end = range.end ?? (invocation.has("exit") ? .latest : nil)
        guard let end else { return [:] }
        return try end.resolve(cluster, partitions, isolation: isolation)
    }

    /// Prints what comes within a moment, as far as it lies before the ends: all of it, since what
    /// was polled is committed.
    /// - Returns: whether something came.
    private func turn(
        _ consumer: Consumer, _ ends: [NamedPartition: Int64]
    ) throws(CLIError) -> Bool {
        let limit = min(Self.pollMax, printer.remaining)
        let records = try blocking { () async throws(ClientError) in
            try await consumer.poll(max: limit, timeout: .milliseconds(200))
        }
        try printer.print(records, before: ends)
        return !records.isEmpty
    }

    /// Reads without a group.
    func followAll() throws(CLIError) {
        let partitions = try partitions()
        let starts = try range.start.resolve(cluster, partitions, isolation: isolation)
        let ends = try ends(partitions)
        let only = invocation.all("partition").compactMap { Int32($0) }
        var assigned: [NamedPartition: StartPosition] = [:]
        var first: [NamedPartition: Int64] = [:]
        for (partition, start) in starts where only.isEmpty || only.contains(partition.index) {
            first[partition] = start
            if start < ends[partition] ?? .max { assigned[partition] = .offset(Offset(start)) }
        }
        guard !first.isEmpty else {
            throw .usage(
                "partition \(only.map { "\($0)" }.joined(separator: ", ")) not found; see millrace "
                    + "topic describe")
        }
        guard !assigned.isEmpty else { return }
        let consumer = try open(group: nil)
        let wanted = assigned
        try blocking { () async throws(ClientError) in try await consumer.assign(wanted) }
        Interrupt.watch()
        var watch = ReadingWatch(invocation, hasEnd: !ends.isEmpty)
        while !printer.isFull, !Interrupt.isSet {
            let hasProgress = try turn(consumer, ends)
            try watch.check(consumer, hasProgress: hasProgress)
            let positions = consumer.positions
            let isAtEnd = wanted.keys.allSatisfy { partition in
                let next = positions[partition]?.rawValue ?? first[partition] ?? 0
                return next >= ends[partition] ?? .max
            }
            if isAtEnd { break }
            if try watch.isIdle(consumer) { break }
        }
        try blocking { () async throws(ClientError) in await consumer.close() }
    }

    /// Reads as a member of a group.
    func follow(group: String) throws(CLIError) {
        let partitions = try partitions()
        // These are resolved before the consumer starts, so committing them skips no record.
        let starts =
            invocation.has("commit-start")
            ? try range.start.resolve(cluster, partitions, isolation: isolation) : [:]
        var membership = GroupSettings(groupID: group)
        membership.commitsOnRevoke = !invocation.has("no-commit")
        let consumer = try open(group: membership)
        let topics = topics
        try blocking { () async throws(ClientError) in try await consumer.subscribe(topics) }
        var nextCommit = ContinuousClock.now + Self.commitInterval
        Interrupt.watch()
        var watch = ReadingWatch(invocation, hasEnd: invocation.has("exit"))
        while !printer.isFull, !Interrupt.isSet {
            let hasProgress = try turn(consumer, [:])
            do throws(CLIError) {
                try watch.check(consumer, hasProgress: hasProgress)
            } catch {
                // Keep the position of the printed records. The timeout is the error to report.
                if consumer.trouble == nil, consumer.isMember {
                    try? commit(consumer, starts, isLast: false)
                    try? blocking { await consumer.close() }
                }
                throw error
            }
            if invocation.has("exit"), consumer.isAtEnd { break }
            if try watch.isIdle(consumer) { break }
            if invocation.has("exit"), consumer.isMember, consumer.assignment.isEmpty {
                Terminal.note("group \(group) assigned all partitions to other members")
                break
            }
            guard ContinuousClock.now >= nextCommit else { continue }
            try commit(consumer, starts, isLast: false)
            nextCommit = ContinuousClock.now + Self.commitInterval
        }
        try commit(consumer, starts, isLast: true)
        try blocking { () async throws(ClientError) in await consumer.close() }
    }

    /// What a rebalance has taken away meanwhile is its next owner's; and what a coordinator that
    /// is away does not take is taken with the next commit. The last one waits for it.
    private func commit(
        _ consumer: Consumer, _ starts: [NamedPartition: Int64], isLast: Bool
    ) throws(CLIError) {
        guard !invocation.has("no-commit") else { return }
        let (admin, group) = (cluster.admin, invocation.text("group") ?? "")
        let end = ContinuousClock.now + (isLast ? min(invocation.timeout, .seconds(10)) : .zero)
        try blocking { () async throws(ClientError) in
            while true {
                do throws(ClientError) {
                    try await consumer.commit()
                    return try await consumer.commit(starts: starts, group: group, admin)
                } catch {
                    guard error.isRetriable || error.isOfGeneration else { throw error }
                    guard isLast else { return }
                    guard ContinuousClock.now < end else {
                        if error.isOfGeneration { return }
                        throw error
                    }
                }
                try? await Task.sleep(for: .milliseconds(100))  // nobody cancels it
            }
        }
    }
}
