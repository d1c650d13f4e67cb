package import MillraceClient
package import MillraceClientCore
internal import MillraceProtocol
package import MillraceStreamCore

/// The configuration of one of a job's internal topics.
package struct TopicPolicy: Sendable {
    let topic: String
    /// With any other value the broker could delete records that the job needs.
    private let required: [(key: String, value: String)]
    /// Set at creation; an operator may change them.
    private let initial: [(key: String, value: String)]
    /// Whether its records' timestamps are event times, which the broker must keep.
    private var keepsTimestamps = false

    /// Any record that a job can read must fit, even from a host whose clock is ahead.
    private var common: [(key: String, value: String)] {
        let size = ("max.message.bytes", "\(64 << 20)")
        return keepsTimestamps ? [size] : [size, ("message.timestamp.type", "LogAppendTime")]
    }
    /// The `ConfigSource` of a value that is set on the topic itself.
    private static let topicSource: Int8 = 1

    /// A new owner of a lane reads the active segment in full, because it is never compacted.
    /// Tombstones must outlast that restore.
    package static func state(_ topics: JobTopics) -> TopicPolicy {
        TopicPolicy(
            topic: topics.state, required: [("cleanup.policy", "compact")],
            initial: [("segment.bytes", "\(64 << 20)"), ("delete.retention.ms", "86400000")])
    }

    /// `job describe` reads the active segment in full.
    package static func status(_ topics: JobTopics) -> TopicPolicy {
        TopicPolicy(
            topic: topics.status, required: [("cleanup.policy", "compact")],
            initial: [("segment.bytes", "\(1 << 20)")])
    }

    /// The output of a job's processes, which the workers write.
    package static func log(_ topics: JobTopics) -> TopicPolicy {
        TopicPolicy(
            topic: topics.log, required: [("cleanup.policy", "delete")],
            initial: [
                ("retention.ms", "\(7 * 86_400_000)"), ("retention.bytes", "\(64 << 20)"),
                ("segment.ms", "86400000"), ("segment.bytes", "\(8 << 20)"),
            ])
    }

    /// Only the job deletes shuffle records, after it has processed them.
    static func shuffle(_ topics: JobTopics) -> TopicPolicy {
        TopicPolicy(
            topic: topics.shuffle,
            required: [
                ("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1"),
            ], initial: [])
    }

    /// The heartbeats of a PySpark job's processes.
    package static func exchange(_ topic: String) -> TopicPolicy {
        TopicPolicy(
            topic: topic, required: [("cleanup.policy", "delete")],
            initial: [
                ("segment.bytes", "\(64 << 20)"), ("segment.ms", "600000"),
                ("retention.ms", "600000"), ("retention.bytes", "-1"),
                ("millrace.transient", "true"),
            ])
    }

    /// Compaction would reject bad records without a key, and drop those that share a key.
    static func errors(_ topics: JobTopics) -> TopicPolicy {
        TopicPolicy(topic: topics.errors, required: [("cleanup.policy", "delete")], initial: [])
    }

    /// The checkpoints of connectors. Each of them reads the active segment in full when it starts.
    package static func checkpoints(_ topic: String) -> TopicPolicy {
        TopicPolicy(
            topic: topic, required: [("cleanup.policy", "compact")],
            initial: [("segment.bytes", "\(8 << 20)"), ("delete.retention.ms", "86400000")])
    }

    /// Every viewer reads the active segment and the tombstones in full.
    package static func dashboard(_ topic: String) -> TopicPolicy {
        TopicPolicy(
            topic: topic, required: [("cleanup.policy", "compact")],
            initial: [("segment.bytes", "\(4 << 20)"), ("delete.retention.ms", "600000")])
    }

    /// A journal or an outbox. Only the job deletes its records, after it has processed them.
    static func queue(_ topic: String) -> TopicPolicy {
        TopicPolicy(
            topic: topic,
            required: [
                ("cleanup.policy", "delete"), ("retention.ms", "-1"), ("retention.bytes", "-1"),
                ("message.timestamp.type", "CreateTime"),
            ],
            initial: [
                ("segment.bytes", "\(128 << 20)"),
                ("message.timestamp.after.max.ms", "\(Int64.max)"),
                ("message.timestamp.before.max.ms", "\(Int64.max)"),
            ], keepsTimestamps: true)
    }

    package func newTopic(partitions: Int32) -> NewTopic {
        var new = NewTopic(topic, partitions: partitions)
        for (key, value) in required + initial + common {
            new.configs.append((name: key, value: value))
        }
        return new
    }

    /// Sets the required values on the topic where they are wrong or only inherited.
    /// - Returns: the wrong values that were replaced, as `key=value`.
    /// - Throws: `.settings` if a wrong value cannot be replaced. Any other error means that the
    ///   check did not complete.
    package func enforce(with admin: Admin) async throws(ClientError) -> [String] {
        let configs = try await admin.describeConfigs(of: .topic(topic))
        var wrong: [String] = []
        var changes: [(key: String, value: String?)] = []
        for (key, value) in required {
            guard let found = configs.first(where: { $0.name == key }) else { continue }
            if found.value != value { wrong.append("\(key)=\(found.value ?? "")") }
            if found.value != value || found.configSource != Self.topicSource {
                changes.append((key: key, value: value))
            }
        }
        guard !changes.isEmpty else { return [] }
        do throws(ClientError) { try await admin.alterConfigs(of: .topic(topic), changes) } catch {
            guard !wrong.isEmpty else { return [] }
            guard !error.isRetriable else { throw error }
            throw .settings(
                "topic \(topic) has \(wrong.joined(separator: ", ")), which can delete records "
                    + "that the job needs, and the job cannot change it (\(error)); set "
                    + "\(requirement) on the topic")
        }
        return wrong
    }

    /// The required values, for messages.
    var requirement: String { required.map { "\($0.key)=\($0.value)" }.joined(separator: ", ") }
}
