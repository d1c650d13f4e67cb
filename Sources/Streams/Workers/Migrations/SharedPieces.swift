internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore

/// Before 0.6.0, the key of an executable's piece did not name a job, so only workers and
/// administrators can read it.
enum SharedPieces {
    /// Gives each job its own copy of such pieces, which its submitter can read.
    static func copyForOwners(
        _ client: ClientSettings, _ admin: Admin, with producer: Producer
    ) async throws(ClientError) {
        let stored = try await TopicReading.newest(of: PoolTopics.jobs, client, admin) ?? [:]
        var jobs: [String: Set<String>] = [:]
        for (key, bytes) in stored {
            guard let record = try? JobRecord(bytes, key: key) else { continue }
            for version in [record] + record.earlier {
                jobs[version.executable, default: []].insert(record.name)
            }
        }
        guard !jobs.isEmpty else { return }

        var present: Set<PieceKey> = []
        try await read(client) { key, value in
            if value == nil { present.remove(key) } else { present.insert(key) }
        }
        func missingCopies(of key: PieceKey) -> [PieceKey] {
            guard key.job == nil, present.contains(key) else { return [] }
            return jobs[key.hash, default: []].map { PieceKey(key.hash, key.position, job: $0) }
                .filter { !present.contains($0) }
        }
        guard present.contains(where: { !missingCopies(of: $0).isEmpty }) else { return }

        try await read(client) { key, value throws(ClientError) in
            for copy in missingCopies(of: key) where value != nil {
                _ = try await producer.send(
                    ProducerRecord(
                        topic: PoolTopics.executables, partition: 0, key: copy.bytes, value: value))
            }
        }
    }

    private static func read(
        _ client: ClientSettings, _ body: (PieceKey, [UInt8]?) async throws(ClientError) -> Void
    ) async throws(ClientError) {
        let reading = try await TopicReading(PoolTopics.executables, client)
        defer { Task { await reading.close() } }
        while true {
            let records = try await reading.nextUntilEnd(timeout: client.requestTimeout)
            if records.isEmpty { return }
            for record in records {
                if let key = PieceKey(record.key) { try await body(key, record.value) }
            }
        }
    }
}
