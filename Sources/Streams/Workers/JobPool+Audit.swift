internal import MillraceAuth
package import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import MillraceRecords

/// The brokers write each record of the jobs topic to the audit trail, with its sender.
extension JobPool {
    /// Returns a pool whose changes have this name in the audit trail.
    package func recording(_ action: String) -> JobPool {
        var pool = self
        pool.action = action
        return pool
    }

    /// Records a change of a job's state, which leaves its definition as it is.
    package func recordChange(of job: String) async throws(ClientError) {
        guard try await admin.describeTopics([PoolTopics.jobs]).first?.partitions.isEmpty == false
        else { return }

        // No job has this key, so workers ignore its tombstone.
        try await write(definition(nil, key: "\(job)+state"))
    }

    /// Writes one record to an existing topic, and gives up after five seconds.
    func write(_ record: ProducerRecord) async throws(ClientError) {
        var settings = ProducerSettings()
        settings.linger = .zero
        settings.deliveryTimeout = .seconds(5)
        settings.createsTopics = false
        let producer = try await Producer.open(client, settings)
        _ = try? await producer.send(record)
        if let error = await producer.close().firstError { throw error }
    }

    /// A record of the jobs topic.
    func definition(_ value: [UInt8]?, key: String) -> ProducerRecord {
        ProducerRecord(
            topic: PoolTopics.jobs, partition: 0, key: Array(key.utf8), value: value,
            headers: [RecordHeader(key: JobOwnership.actionHeader, value: Array(action.utf8))])
    }
}
