/// The settings of an output topic that decide which records it accepts and keeps.
package struct TopicLimits: Hashable, Sendable {
    /// `max.message.bytes`: the size of the largest record batch.
    package var batchBytes = Int.max
    /// Whether `cleanup.policy` includes `compact`.
    package var requiresKey = false
    /// `message.timestamp.after.max.ms`
    package var aheadMs = Int64.max
    /// `message.timestamp.before.max.ms`
    package var behindMs = Int64.max
    /// `retention.ms`, or nil if record timestamps do not cause deletion.
    package var retentionMs: Int64?

    package static let retentionFromWriteKey = "millrace.retention.from.write"
    package static let committedOnlyKey = "millrace.committed.only"
    private static let defaultRetentionMs: Int64 = 604_800_000

    /// No limits.
    package init() {}

    /// Reads the limits from a topic's configuration. A missing setting is no limit.
    package init(configs: [String: String]) {
        func number(_ name: String) -> Int64? { configs[name].flatMap { Int64($0) } }
        let policies = (configs["cleanup.policy"] ?? "").split { $0 == "," || $0 == " " }
        batchBytes = Int(number("max.message.bytes") ?? .max)
        requiresKey = policies.contains("compact")
        // The broker replaces the timestamps of such a topic.
        guard configs["message.timestamp.type"] != "LogAppendTime" else { return }
        // Kafka before 3.6 has one setting for both directions.
        let difference = number("message.timestamp.difference.max.ms") ?? .max
        aheadMs = min(number("message.timestamp.after.max.ms") ?? .max, difference)
        behindMs = min(number("message.timestamp.before.max.ms") ?? .max, difference)
        guard configs[Self.retentionFromWriteKey] != "true" else { return }
        // A broker that knows this key counts the default retention from the write.
        if configs[Self.committedOnlyKey] != nil, number("retention.ms") == Self.defaultRetentionMs
        {
            return
        }
        if policies.contains("delete"), let retention = number("retention.ms"), retention >= 0 {
            retentionMs = retention
        }
    }

    /// The size of an uncompressed batch that holds one record with these lengths.
    package static func batchBytes(key: Int?, value: Int?, headers: [TopicHeader]) -> Int {
        func varint(_ number: Int) -> Int { (Int.bitWidth - number.leadingZeroBitCount) / 7 + 1 }
        func field(_ length: Int?) -> Int { varint(length ?? 0) + (length ?? 0) }
        // The attributes and the two deltas take one byte each.
        var record = 3 + field(key) + field(value) + varint(headers.count)
        for header in headers {
            record += field(header.name.utf8.count) + field(header.value?.count)
        }
        return 61 + field(record)
    }
}
