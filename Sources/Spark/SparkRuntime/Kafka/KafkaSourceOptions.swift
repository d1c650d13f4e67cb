internal import MillraceBase
internal import MillraceClientCore
internal import SQLConnectors
package import SQLValues
package import SparkWire

/// Offsets by partition.
typealias Offsets = [NamedPartition: Int64]

/// The options of Spark's Kafka source.
package struct KafkaSourceOptions: Sendable {
    private typealias Options = KafkaOptions

    /// The partitions that a source reads.
    enum Subscription: Sendable {
        case topics([String])
        case pattern(TopicPattern)
        case partitions([NamedPartition])
    }

    /// Where reading starts or ends.
    enum Bound: Equatable, Sendable {
        case earliest, latest
        /// -2 stands for the earliest offset and -1 for the latest.
        case offsets(Offsets)
        case time(Int64)
        case times([NamedPartition: Int64])
    }

    /// In lower case. `QueryEnvironment` checks the options of the connection.
    static let known = Set(
        (Options.table.options.filter { $0 != Options.topic }.flatMap(\.spark)
            + Options.table.ignoredInSpark + [
                "connector", sourceKey, groupKey, partitionMaximumKey,
            ])
            .map { $0.lowercased() })
    /// The options of streaming/kafka.py.
    private static let sourceKey = "millrace.source"
    private static let groupKey = "millrace.group"
    private static let partitionMaximumKey = "millrace.partitionmaximum"

    private static let refused = [
        "auto.offset.reset": "set the option startingOffsets",
        "key.deserializer": "keys are binary, so cast or parse the column key",
        "value.deserializer": "values are binary, so cast or parse the column value",
        "enable.auto.commit": "offsets are stored in the checkpoint",
        "interceptor.classes": "remove it",
    ]

    let all: [String: String]
    private(set) var subscription = Subscription.topics([])
    private(set) var start = Bound.earliest
    private(set) var end = Bound.latest
    /// Whether a start time after a partition's last record is an error.
    private(set) var requiresStartTime = true
    private(set) var offsetsPerTriggerMax: Int64?
    private(set) var offsetsPerTriggerMin: Int64?
    /// How long `offsetsPerTriggerMin` may delay a trigger, in milliseconds.
    private(set) var triggerDelayMax: Int64 = 0
    private(set) var failsOnDataLoss = true
    private(set) var isolation = IsolationLevel.readCommitted

    /// The number of the source in its `StreamingContext`.
    var contextSource: Int? { all[Self.sourceKey].flatMap { Int($0) } }
    /// The consumer group that has the source's starting offsets, and gets its progress.
    var group: String? { all[Self.groupKey] }
    var partitionMaximum: Int64? { all[Self.partitionMaximumKey].flatMap { Int64($0) } }

    /// Throws the errors that Spark raises for a source's options.
    package static func check(_ table: TableDefinition) throws(SparkError) { _ = try Self(table) }

    init(_ table: TableDefinition) throws(SparkError) {
        all = Dictionary(table.options.map { ($0.key, $0.value) }) { $1 }
        for (key, fix) in Self.refused.sorted(by: <) where all["kafka.\(key)"] != nil {
            throw Self.invalid("Kafka option '\(key)' is not supported; \(fix)")
        }
        subscription = try readSubscription()
        start = try bound(Options.start) ?? (table.isStream ? .latest : .earliest)
        let end = try bound(Options.end)
        if table.isStream, end != nil {
            throw Self.invalid("ending offset not valid in streaming queries; remove the option")
        }
        self.end = end ?? .latest
        if !table.isStream { try checkBatchBounds() }
        requiresStartTime = try choice(Options.lateStart) != "latest"
        failsOnDataLoss = try choice(Options.failsOnDataLoss) != "false"
        _ = try choice(Options.includesHeaders)
        if try choice(Options.isolation) == "read_uncommitted" { isolation = .readUncommitted }
        offsetsPerTriggerMax = try number(Options.offsetsMax)
        offsetsPerTriggerMin = try number(Options.offsetsMin)
        if let low = offsetsPerTriggerMin, let high = offsetsPerTriggerMax, low > high {
            throw Self.invalid(
                "The value of minOffsetsPerTrigger(\(low)) is higher than the "
                    + "maxOffsetsPerTrigger(\(high)).")
        }
        triggerDelayMax = try milliseconds(
            in: self[Options.delayMax] ?? "", for: Options.delayMax.spark[0])
    }

    /// The subscription as Spark's progress reports name it.
    var summary: String {
        switch subscription {
        case .topics(let names): "Subscribe[\(names.joined(separator: ", "))]"
        case .pattern(let pattern): "SubscribePattern[\(pattern.text)]"
        case .partitions(let all): "Assign[\(all.map(\.description).joined(separator: ", "))]"
        }
    }

    /// The topics that the options name; nil for a pattern.
    var topics: [String]? {
        switch subscription {
        case .topics(let names): names
        case .pattern: nil
        case .partitions(let all): Set(all.map(\.topic)).sorted()
        }
    }

    var pattern: TopicPattern? {
        get { if case .pattern(let pattern) = subscription { pattern } else { nil } }
        set { if let newValue { subscription = .pattern(newValue) } }
    }

    func includes(_ partition: NamedPartition) throws -> Bool {
        switch subscription {
        case .topics(let names): names.contains(partition.topic)
        case .pattern(let pattern): try pattern.matches(partition.topic)
        case .partitions(let all): all.contains(partition)
        }
    }

    private static func invalid(_ message: String) -> SparkError {
        SparkError(.illegalArgument, message)
    }

    private func readSubscription() throws(SparkError) -> Subscription {
        let given = [Options.topics, Options.topicPattern, Options.partitions].filter {
            self[$0] != nil
        }
        guard given.count == 1, let text = self[given[0]] else {
            throw Self.invalid(
                (given.isEmpty ? "One" : "Only one") + " of the following options "
                    + (given.isEmpty ? "must" : "can")
                    + " be specified for Kafka source: subscribe, subscribePattern, assign.")
        }
        switch given[0] {
        case Options.topics:
            let names = text.split(separator: ",").map { String($0).trimmed }.filter { !$0.isEmpty }
            guard !names.isEmpty else {
                throw Self.invalid(
                    "No topics to subscribe to as specified value for option 'subscribe' is "
                        + "'\(text)'")
            }
            for name in names { try checkTopicName(name) }
            return .topics(names)
        case Options.topicPattern: return .pattern(try TopicPattern(text))
        default: return .partitions(try Self.assignment(text))
        }
    }

    private static func assignment(_ text: String) throws(SparkError) -> [NamedPartition] {
        let error = invalid(#"Expected e.g. {"topicA":[0,1],"topicB":[0,1]}, got \#(text)"#)
        var partitions: [NamedPartition] = []
        for (topic, list) in JSONTree(Array(text.utf8)[...], depthMax: 3)?.members ?? [] {
            try checkTopicName(topic.value)
            guard let elements = list.elements else { throw error }
            for element in elements {
                guard let index = element.integer.flatMap({ Int32(exactly: $0) }), index >= 0 else {
                    throw error
                }
                partitions.append(NamedPartition(topic.value, index))
            }
        }
        guard !partitions.isEmpty else { throw error }
        return partitions
    }

    private static func numbersByPartition(_ text: String) throws(SparkError) -> Offsets {
        let error = invalid(
            #"Expected e.g. {"topicA":{"0":23,"1":-1},"topicB":{"0":-2}}, got \#(text)"#)
        guard let topics = JSONTree(Array(text.utf8)[...], depthMax: 3)?.members else {
            throw error
        }
        var numbers = Offsets()
        for (topic, partitions) in topics {
            guard let members = partitions.members else { throw error }
            for (name, value) in members {
                guard let index = Int32(name.value), index >= 0,
                    let number = value.integer ?? value.text.flatMap({ Int64($0) }), number >= -2
                else { throw error }
                numbers[NamedPartition(topic.value, index)] = number
            }
        }
        return numbers
    }

    private func bound(_ side: Options.Bound) throws(SparkError) -> Bound? {
        if let time = try number(side.time) { return .time(time) }
        if let text = self[side.times] { return .times(try Self.numbersByPartition(text)) }
        guard let text = self[side.offsets] else { return nil }
        switch text.lowercased() {
        case "earliest": return .earliest
        case "latest": return .latest
        default: return .offsets(try Self.numbersByPartition(text))
        }
    }

    private func checkBatchBounds() throws(SparkError) {
        func has(_ bound: Bound, _ named: Bound, _ code: Int64) -> Bool {
            if case .offsets(let all) = bound { all.values.contains(code) } else { bound == named }
        }
        if has(start, .latest, -1) {
            throw Self.invalid("starting offset can't be latest for batch queries on Kafka")
        }
        if has(end, .earliest, -2) {
            throw Self.invalid("ending offset can't be earliest for batch queries on Kafka")
        }
    }

    private subscript(option: ConnectorOption) -> String? {
        all[option.spark[0].lowercased()]?.trimmed ?? option.fallback
    }

    private func choice(_ option: ConnectorOption) throws(SparkError) -> String? {
        guard let text = self[option]?.lowercased() else { return nil }
        let values =
            if case .choice(let values) = option.kind { values } else { ["true", "false"] }
        guard values.contains(text) else {
            throw Self.invalid(
                "\(option.spark[0]) must be \(values.joined(separator: " or ")), not '\(text)'")
        }
        return text
    }

    /// As in Spark, there is no upper limit.
    private func number(_ option: ConnectorOption) throws(SparkError) -> Int64? {
        guard let text = self[option], case .number(let range) = option.kind else { return nil }
        guard let number = Int64(text), number >= range.lowerBound else {
            throw Self.invalid(
                "\(option.spark[0]) must be an integer of at least \(range.lowerBound), not "
                    + "'\(text)'")
        }
        return number
    }
}

func checkTopicName(_ name: String) throws(SparkError) {
    guard (1...249).contains(name.utf8.count), name.allSatisfy(\.fitsTopicName) else {
        throw SparkError(
            .illegalArgument,
            "'\(name.prefix(300))' is not a valid topic name; use up to 249 ASCII letters, digits, "
                + "'.', '_' and '-'")
    }
}

extension Character {
    var fitsTopicName: Bool { isASCII && (isLetter || isNumber || "._-".contains(self)) }
}

/// Parses a duration such as `10 seconds`, `interval 1 minute 30 seconds` or `15m`. A number
/// without a unit means milliseconds.
package func milliseconds(in text: String, for name: String) throws(SparkError) -> Int64 {
    let units: [String: Double] = [
        "": 1, "us": 0.001, "microsecond": 0.001, "ms": 1, "millisecond": 1, "s": 1000,
        "second": 1000, "m": 60_000, "min": 60_000, "minute": 60_000, "h": 3_600_000,
        "hour": 3_600_000, "d": 86_400_000, "day": 86_400_000, "week": 604_800_000,
    ]
    var rest = text.lowercased().filter { !$0.isWhitespace }[...].trimmingPrefix("interval")
    var total = 0.0
    repeat {
        let digits = rest.prefix { $0.isNumber || $0 == "." }
        let unit = String(rest.dropFirst(digits.count).prefix(while: \.isLetter))
        let singular = unit.count > 3 && unit.hasSuffix("s") ? String(unit.dropLast()) : unit
        guard let count = Double(digits), let size = units[singular], total + count * size < 1e15
        else {
            throw SparkError(
                .illegalArgument,
                "\(name) '\(text)' is not a valid duration; write for example '10 seconds'")
        }
        total += count * size
        rest = rest.dropFirst(digits.count + unit.count)
    } while !rest.isEmpty
    return Int64(total)
}
