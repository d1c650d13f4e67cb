internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost

/// Collects the records of one sink connector and writes them in batches. It takes the place of
/// the sink's outbox topic.
final class LocalOutbox {
    private let name: String
    private let options: SinkOptions
    private let context: ConnectorContext
    private let writer: any SinkWriter
    private let skipsBadRecords: Bool
    /// Each run has a new id, so that a sink does not mistake its batches for repeated ones.
    private let partition = OutboxPartition(
        topicID: String((0..<32).map { _ in "0123456789abcdef".randomElement() ?? "0" }), index: 0)
    private var position: Int64 = 0
    private var records: PendingRecords
    private var deadline: ContinuousClock.Instant?
    private(set) var rejected = 0

    init(_ sink: PlannedSink, context: ConnectorContext, skipsBadRecords: Bool) throws(HostError) {
        name = sink.name
        options = sink.connector.options
        self.context = context
        self.skipsBadRecords = skipsBadRecords
        records = PendingRecords(for: sink.connector)
        do { writer = try Self.open(sink.connector, context, partition) } catch {
            throw HostError(context.presented("cannot open table \(sink.name): \(error)"))
        }
    }

    deinit { writer.close() }

    private static func open(
        _ connector: any SinkConnector, _ context: ConnectorContext, _ partition: OutboxPartition
    ) throws -> any SinkWriter {
        let writer: any SinkWriter = try connector.open(context)
        if connector.guarantee == .transactional { _ = try writer.position(of: partition) }
        return writer
    }

    var isDue: Bool { deadline.map { $0 <= .now } ?? false }

    private var batchBytes: Int { min(max(options.batchBytes, 1), 128 << 20) }

    /// - Returns: the number of rows in the records.
    func add(_ added: WrittenRecords) -> Int {
        if records.isEmpty, added.count > 0 { deadline = .now + options.batchDelay }
        let before = records.rowCount
        records.append(added)
        return records.rowCount - before
    }

    func writeFullBatches() throws(HostError) {
        while records.size >= batchBytes { try writeBatch() }
    }

    func write() throws(HostError) {
        while !records.isEmpty { try writeBatch() }
    }

    private func writeBatch() throws(HostError) {
        let offsets = position..<position + Int64(records.count(toReach: batchBytes))
        var skipped: Set<Int64> = []
        do {
            try writer.write(
                records.batch(
                    offsets, of: partition, defaultTime: Timestamp(SystemClock.milliseconds())),
                skipping: &skipped, onRejection: skip)
        } catch {
            throw error as? HostError
                ?? HostError(context.presented("cannot write to table \(name): \(error)"))
        }
        records.removeFirst(offsets.count)
        position = offsets.upperBound
        deadline = records.isEmpty ? nil : .now + options.batchDelay
    }

    private func skip(_ rejections: [(offset: Int64, cause: String)]) throws(HostError) {
        let cause = context.presented(rejections.first?.cause ?? "no cause")
        guard skipsBadRecords, !rejections.isEmpty else {
            throw HostError("table \(name) rejected a row: \(cause)")
        }
        if rejected == 0 { Console.warn("skipped a row of table \(name): \(cause)") }
        rejected += rejections.count
    }
}
