internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceStreams

/// Maintains the topic `JOB.dashboard`. The lanes write its panels.
extension JobSetup {
    /// Checks that the topic has one partition, because a panel's definition must precede its
    /// rows, and that compaction would not delete another application's records.
    func checkDashboardTopic() async throws(ClientError) {
        guard let topic = plan.dashboardTopic else { return }
        let partitions = try await awaitTopic(topic).partitions
        if try await isForeign(topic, partitions: partitions) {
            throw .settings(
                "topic \(topic) has records that are not dashboard records, and the compaction "
                    + "that the job's dashboards require could delete them; rename the job, or "
                    + "delete the topic if its records are not needed")
        }
        guard partitions > 1 else { return }
        throw .settings(
            "topic \(topic) has \(partitions) partitions, but a dashboard topic must have one; "
                + "delete the topic, and the job recreates it with its current panels")
    }

    /// Writes tombstones for the panels that this build does not have. A failure only leaves them
    /// visible, so it is logged.
    func removeObsoletePanels() async {
        let partition = NamedPartition(DashboardRecord.topic(ofJob: plan.job), 0)
        do throws(ClientError) {
            guard try await !admin.isMissing(partition.topic) else { return }
            let keys = try await obsoleteKeys(in: partition.topic)
            guard !keys.isEmpty, try await !isForeign(partition.topic) else { return }
            var settings = ProducerSettings()
            settings.createsTopics = false
            let producer = try await Producer.open(options.client, settings)
            do throws(ClientError) {
                try await producer.enqueue(
                    keys.map {
                        ProducerRecord(topic: partition.topic, partition: 0, key: $0, value: nil)
                    })
            } catch {
                await producer.close()
                throw error
            }
            if let error = await producer.close().firstError { throw error }
        } catch {
            log.warn(
                "cannot remove the panels of an earlier build from topic \(partition.topic); to "
                    + "remove them, delete the topic while the job is stopped",
                ["cause": "\(error)"])
        }
    }

    /// Whether the topic has another cleanup policy than `compact`, and a record that is not a
    /// dashboard record.
    private func isForeign(
        _ topic: String, partitions: Int32 = 1
    ) async throws(ClientError) -> Bool {
        do throws(ClientError) {
            let configs = try await admin.describeConfigs(of: .topic(topic))
            let policy = configs.first { $0.name == "cleanup.policy" }?.value
            guard let policy, policy != "compact" else { return false }
        } catch {
            switch error {
            // The topic was just created, or the job cannot read or change its policy.
            case .refused(.unknownTopicOrPartition, _), .refused(.topicAuthorizationFailed, _):
                return false
            default: throw error
            }
        }
        var isForeign = false
        try await read(topic, partitions: partitions) { key, value in
            isForeign = DashboardRecord(key: key, value: value) == nil
            return !isForeign
        }
        return isForeign
    }

    private func obsoleteKeys(in topic: String) async throws(ClientError) -> Set<[UInt8]> {
        var keys: Set<[UInt8]> = []
        try await read(topic, partitions: 1) { key, value in
            guard let key, let decoded = DashboardRecord(key: key, value: nil),
                !plan.hasPanel(of: decoded)
            else { return true }
            if value == nil { keys.remove(key) } else { keys.insert(key) }
            return true
        }
        return keys
    }

    /// Calls `body` with the key and value of each committed record, until it returns false.
    private func read(
        _ topic: String, partitions: Int32, _ body: ([UInt8]?, [UInt8]?) -> Bool
    ) async throws(ClientError) {
        var settings = ConsumerSettings()
        settings.isolation = .readCommitted
        settings.reset = .earliest
        settings.maxWaitMs = 10
        var starts: [NamedPartition: StartPosition] = [:]
        for index in 0..<partitions { starts[NamedPartition(topic, index)] = .earliest }
        let consumer = try await Consumer.open(options.client, settings)
        let limit = ContinuousClock.now + options.client.requestTimeout * 2
        try await consumer.use { consumer throws(ClientError) in
            try await consumer.assign(starts)
            reading: repeat {
                guard .now < limit else {
                    throw await consumer.timeout(waitingFor: "the records of topic \(topic)")
                }
                for record in try await consumer.poll(max: 2000, timeout: .milliseconds(100)) {
                    guard body(record.key, record.value) else { break reading }
                }
            } while !consumer.isAtEnd
        }
    }
}
