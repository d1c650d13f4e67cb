package import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreamCore
package import MillraceStreams

/// The settings of the topics that a job writes its results to.
package enum OutputTopics {
    /// An output topic for the job to create. It inherits the cluster's retention, unless it holds
    /// a table. Results carry their event time, so the retention counts from their write.
    package static func newTopic(
        _ name: String, isCompacted: Bool = false, holdsTable: Bool = false
    ) -> NewTopic {
        var topic = NewTopic(name)
        if isCompacted { topic.configs.append((name: "cleanup.policy", value: "compact")) }
        if isCompacted || holdsTable {
            topic.configs.append((name: "retention.ms", value: "-1"))
        } else {
            topic.configs.append((name: TopicLimits.retentionFromWriteKey, value: "true"))
        }
        return topic
    }

    /// Creates a topic. A broker that rejects Millrace's own settings gets it without them.
    package static func create(_ topic: NewTopic, with admin: Admin) async throws(ClientError) {
        var portable = topic
        portable.configs.removeAll { $0.name.hasPrefix("millrace.") }

        do throws(ClientError) {
            try await admin.createTopic(topic)
        } catch .refused(let code, _)
            where [.invalidConfig, .policyViolation].contains(code)
            && portable.configs.count < topic.configs.count
        {
            try await admin.createTopic(portable)
        }
    }

    /// The topic for a job's dashboards.
    package static func newDashboardTopic(_ name: String) -> NewTopic {
        TopicPolicy.dashboard(name).newTopic(partitions: 1)
    }

    /// Fetches the limits of the output topics and of the errors topic.
    ///
    /// A topic that cannot be described keeps its `known` limits. Without limits, a record that
    /// the broker refuses stops the lane.
    package static func limits(
        of plan: Plan, admin: Admin, known: [String: TopicLimits] = [:]
    ) async -> [String: TopicLimits] {
        var limits = known
        let errors = plan.badRecords == .deadLetter ? [JobTopics(plan.job).errors] : []
        for topic in plan.outputTopics + errors {
            // The broker's metadata may not have a topic that was just created.
            for _ in 0..<(known.isEmpty ? 20 : 1) {
                do throws(ClientError) {
                    var values: [String: String] = [:]
                    for config in try await admin.describeConfigs(of: .topic(topic)) {
                        values[config.name] = config.value
                    }
                    limits[topic] = TopicLimits(configs: values)
                    break
                } catch {
                    guard case .refused(.unknownTopicOrPartition, _) = error else { break }
                    try? await Task.sleep(for: .milliseconds(100))
                }
            }
        }
        return limits
    }
}
