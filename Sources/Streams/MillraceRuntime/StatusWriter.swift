internal import Glibc
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceStreamCore

/// Writes what lanes do to the job's status topic, from where tools read it.
package struct StatusWriter {
    private let producer: Producer
    private let topic: String
    /// Host and process id.
    private let process: String
    private var filter = StatusFilter()

    init(_ job: String, _ client: ClientSettings) async throws(ClientError) {
        topic = JobTopics(job).status
        var settings = ProducerSettings()
        // Nobody waits for it, and the next one replaces it.
        (settings.acks, settings.isIdempotent) = (1, false)
        settings.codec = .gzip
        settings.deliveryTimeout = .seconds(10)
        settings.createsTopics = false
        producer = try await Producer.open(client, settings)
        process = Self.name(ofProcess: getpid())
    }

    /// What lanes call a process of this host.
    package static func name(ofProcess id: Int32) -> String { "\(hostName()):\(id)" }

    mutating func write(_ status: LaneStatus) async {
        var status = status
        status.process = process
        // A job runs on whether or not somebody watches.
        guard let (key, value) = try? filter.record(for: status) else { return }
        try? await producer.enqueue([
            ProducerRecord(topic: topic, key: Array(key.utf8), value: value)
        ])
    }

    func write(_ sample: LaneSample) async {
        try? await producer.enqueue([
            ProducerRecord(topic: topic, key: sample.key, value: sample.json)
        ])
    }

    /// Tells of a lane that cannot do so itself.
    mutating func write(_ lane: LaneStatus, stoppedBy why: String) async {
        var status = lane
        status.at = SystemClock.timestamp()
        status.stoppedBy = why
        if status.health != lane.health { status.healthSince = status.at }
        await write(status)
    }

    /// Writes the next reports in full, because other processes may have run the lanes meanwhile.
    mutating func reset() { filter = StatusFilter() }

    func close() async { _ = await producer.close() }
}
