internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore

/// Claims a job for a plan, in its status topic.
struct ClaimedJob {
    let job: String
    let client: ClientSettings
    private var topic: String { JobTopics(job).status }

    init(_ job: String, _ client: ClientSettings) { (self.job, self.client) = (job, client) }

    /// - Throws: `.settings` if the job is not this build's.
    func claim(_ own: JobClaim) async throws(ClientError) {
        let limit = ContinuousClock.now + client.requestTimeout
        var isWritten = false
        while .now < limit {
            switch own.verdict(on: job, holding: try await first()) {
            case .goOn: return
            case .refuse(let why): throw .settings(why)
            case .claim:
                // Another build may do so at the same moment: what can be read then decides.
                if !isWritten { try await write(own) }
                isWritten = true
            }
        }
        throw .timedOut("the job's plan record in \(topic)")
    }

    private func write(_ own: JobClaim) async throws(ClientError) {
        let value: [UInt8]
        do { value = try own.json } catch { throw .malformed("plan record: \(error)") }
        var settings = ProducerSettings()
        settings.createsTopics = false
        let producer = try await Producer.open(client, settings)
        let key = JobClaim.keyPrefix + String(UInt64.random(in: .min ... .max), radix: 16)
        let record = ProducerRecord(
            topic: topic, partition: 0, key: Array(key.utf8), value: value)
        do throws(ClientError) { _ = try await producer.send(record) } catch {
            await producer.close()
            throw error
        }
        await producer.close()
    }

    /// The claim that holds, if there is one.
    private func first() async throws(ClientError) -> JobClaim? {
        var settings = ConsumerSettings()
        // The end is known once a fetch there came back with nothing.
        (settings.reset, settings.maxWaitMs) = (.earliest, 10)
        let consumer = try await Consumer.open(client, settings)
        do throws(ClientError) {
            let found = try await first(consumer)
            await consumer.close()
            return found
        } catch {
            await consumer.close()
            throw error
        }
    }

    private func first(_ consumer: Consumer) async throws(ClientError) -> JobClaim? {
        try await consumer.assign([NamedPartition(topic, 0): .earliest])
        let limit = ContinuousClock.now + client.requestTimeout
        while .now < limit {
            let records = try await consumer.poll(timeout: .milliseconds(200))
            for record in records {
                guard let key = record.key, key.starts(with: JobClaim.keyPrefix.utf8) else {
                    continue
                }
                do { return try JobClaim.read(record.value ?? []) } catch {
                    throw .malformed("cannot read the plan record in \(topic): \(error)")
                }
            }
            if records.isEmpty, consumer.isAtEnd { return nil }
        }
        throw consumer.trouble?.error ?? .timedOut("the job's plan record in \(topic)")
    }
}
