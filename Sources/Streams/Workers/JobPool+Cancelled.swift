internal import Glibc
internal import MillraceClient
package import MillraceClientCore

/// What remains of a cancelled job: a record of `__millrace_status`, which earlier versions skip.
struct CancelledJob: Codable {
    /// No worker has this name.
    static let keySuffix = "/+cancelled"
    private static let retentionMs: Int64 = 7 * 86_400_000

    var record: JobRecord
    var reports: [JobReport]
    /// Milliseconds since 1970.
    var time: Int64

    /// The entries of the status topic that have not expired, by key.
    static func all(in status: [String: [UInt8]]) -> [String: CancelledJob] {
        let oldest = Int64(Glibc.time(nil)) * 1000 - retentionMs
        return status.filter { $0.key.hasSuffix(keySuffix) }
            .compactMapValues { try? PoolJSON.read($0) as CancelledJob }
            .filter { $0.value.time > oldest && $0.key == $0.value.record.name + keySuffix }
    }
}

extension JobPool {
    /// Keeps a job's definition and its last output for `cancelledJobs`.
    package func noteCancelled(_ job: Job, at time: Int64) async throws(ClientError) {
        guard var record = try? job.record.get() else { return }
        record.processes = 0
        record.certificate = nil
        record.signature = nil
        record.earlier = []
        // The entry must fit into one record.
        var reports = Array(job.reports.filter { !$0.lines.isEmpty }.prefix(8))
        for index in reports.indices {
            reports[index].state.running = 0
            reports[index].state.wanted = 0
        }
        let entry = CancelledJob(record: record, reports: reports, time: time)
        try await writeCancelled(job.name, try? PoolJSON.bytes(entry))
    }

    package func forgetCancelled(_ name: String) async throws(ClientError) {
        guard try await cancelledJobs().contains(where: { $0.name == name }) else { return }
        try await writeCancelled(name, nil)
    }

    /// The jobs that were cancelled in the last 7 days. One may have been submitted again.
    package func cancelledJobs() async throws(ClientError) -> [Job] {
        let status = try await TopicReading.newest(of: PoolTopics.status, client, admin) ?? [:]
        return CancelledJob.all(in: status).values.map {
            Job(
                name: $0.record.name, record: .success($0.record), reports: $0.reports,
                cancelledAt: $0.time)
        }
    }

    private func writeCancelled(_ name: String, _ value: [UInt8]?) async throws(ClientError) {
        let key = Array((name + CancelledJob.keySuffix).utf8)
        try await write(
            ProducerRecord(topic: PoolTopics.status, partition: 0, key: key, value: value))
    }
}
