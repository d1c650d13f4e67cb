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

    /// Makes a topic hide open and aborted transactions from all consumers, unless an operator has
    /// decided otherwise. Brokers without the setting refuse it, which is not an error.
    /// - Parameter configs: The topic's settings; empty if they are unknown.
    /// - Returns: the new settings.
    package static func showOnlyCommitted(
        _ topic: String, admin: Admin, configs: [String: String]
    ) async throws(ClientError) -> [String: String] {
        let key = TopicLimits.committedOnlyKey
        guard configs[key] == nil else { return configs }

        do throws(ClientError) {
            try await admin.alterConfigs(of: .topic(topic), [(key, "true")])
            return configs.merging([key: "true"]) { $1 }
        } catch {
            if error.isRetriable { throw error }
            return configs
        }
    }

    /// The topic for a job's dashboards.
    package static func newDashboardTopic(_ name: String) -> NewTopic {
        TopicPolicy.dashboard(name).newTopic(partitions: 1)
    }

    /// Fetches the limits of the output topics and of the errors topic, and makes them show only
    /// committed records.
    ///
    /// A topic that cannot be described keeps its `known` limits. Without limits, a record that
    /// the broker refuses stops the lane.
    package static func limits(
        of plan: Plan, admin: Admin, known: [String: TopicLimits] = [:]
    ) async -> [String: TopicLimits] {
        var limits = known
        let errors = plan.hasErrorsTopic ? [JobTopics(plan.job).errors] : []
        for topic in plan.outputTopics + errors {
            var values: [String: String] = [:]
            // The broker's metadata may not have a topic that was just created.
            for _ in 0..<(known.isEmpty ? 20 : 1) {
                do throws(ClientError) {
                    values = try await settings(of: topic, admin: admin)
                    break
                } catch {
                    guard case .refused(.unknownTopicOrPartition, _) = error else { break }
                    try? await Task.sleep(for: .milliseconds(100))
                }
            }
            let isDescribed = !values.isEmpty
            if plan.connectors.sink(of: topic) == nil, topic != plan.dashboardTopic {
                // The job's upkeep tries again.
                let marked = try? await showOnlyCommitted(topic, admin: admin, configs: values)
                values = marked ?? values
            }
            if isDescribed { limits[topic] = TopicLimits(configs: values) }
        }
        return limits
    }

    /// The settings of a topic by name.
    package static func settings(
        of topic: String, admin: Admin
    ) async throws(ClientError) -> [String: String] {
        var values: [String: String] = [:]
        for config in try await admin.describeConfigs(of: .topic(topic)) {
            values[config.name] = config.value
        }
        return values
    }
}
