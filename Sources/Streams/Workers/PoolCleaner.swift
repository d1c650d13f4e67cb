package import MillraceBase
internal import MillraceClient
internal import MillraceClientCore

/// Finds what nobody needs any more in the pool's topics. One worker does it for all.
///
/// Executables are written before the job that names them. So what no job names is removed only if
/// the look before found it as it is now: somebody may be about to name it.
package struct PoolCleaner: Sendable {
    /// Hashes that no job named, with the newest piece of each.
    private var unnamed: [String: Offset] = [:]

    package init() {}

    /// - Parameters:
    ///   - found: hashes of all executables, with the newest piece of each.
    ///   - named: those that a job names.
    /// - Returns: what is to be removed.
    package mutating func look(_ found: [String: Offset], named: Set<String>) -> Set<String> {
        let before = unnamed
        unnamed = found.filter { !named.contains($0.key) }
        return Set(unnamed.filter { before[$0.key] == $0.value }.keys)
    }

    /// - Parameter jobs: the records of all jobs, by name; nil: there is no topic of them.
    /// - Returns: the executables that they name; nil: that is not known, and may be any of them.
    package static func named(by jobs: [String: [UInt8]]?) -> Set<String>? {
        guard let jobs else { return nil }
        var named: Set<String> = []
        for (name, bytes) in jobs {
            guard let record = try? JobRecord(bytes, key: name) else { return nil }
            named.insert(record.executable)
            named.formUnion(record.earlier.map(\.executable))
        }
        return named
    }

    /// Reads the topics and removes what is to be removed.
    mutating func clean(
        _ client: ClientSettings, _ admin: Admin, with producer: Producer
    ) async throws(ClientError) {
        // Workers that died have not taken back what they told.
        let living = Set(try await Membership.members(admin))
        let told = try await TopicReading.newest(of: PoolTopics.status, client, admin) ?? [:]
        let gone = told.keys.filter { !living.contains(String($0.drop { $0 != "/" }.dropFirst())) }
        let cancelled = CancelledJob.all(in: told)
        let scripts = cancelled.values.map(\.record)
            .filter { $0.isBundle && $0.size <= JobSource.bundleBytesMax }
        var records = gone.filter { cancelled[$0] == nil }.sorted().map {
            ProducerRecord(topic: PoolTopics.status, partition: 0, key: Array($0.utf8), value: nil)
        }
        // Last, so that little time passes until they are removed: who submits one meanwhile has to
        // send it once more.
        let pieces = try await unneededPieces(client, admin, keeping: scripts.map(\.executable))
        records += pieces.map {
            ProducerRecord(topic: PoolTopics.executables, partition: 0, key: $0, value: nil)
        }
        try await producer.enqueue(records)
    }

    /// The keys of what is to be removed of executables.
    private mutating func unneededPieces(
        _ client: ClientSettings, _ admin: Admin, keeping scripts: [String]
    ) async throws(ClientError) -> [[UInt8]] {
        var newest: [String: Offset] = [:]
        var pieces: [String: [UInt8]] = [:]
        let reading = try await TopicReading(PoolTopics.executables, client)
        try await reading.closing { reading async throws(ClientError) in
            try await reading.readAll(patience: client.requestTimeout) { record in
                guard let bytes = record.key else { return }
                let key = String(decoding: bytes, as: UTF8.self)
                pieces[key] = record.value == nil ? nil : bytes
                guard record.value != nil else { return }
                newest[String(key.prefix { $0 != "/" })] = record.offset
            }
        }
        let present = Set(pieces.keys.map { String($0.prefix { $0 != "/" }) })
        newest = newest.filter { present.contains($0.key) }
        // What the worker itself has heard of jobs may be old, or nothing.
        let jobs = try await TopicReading.newest(of: PoolTopics.jobs, client, admin)
        guard let named = Self.named(by: jobs) else { return [] }
        let removed = look(newest, named: named.union(scripts))
        return pieces.filter { removed.contains(String($0.key.prefix { $0 != "/" })) }.map(\.value)
    }
}
