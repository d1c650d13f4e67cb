internal import MillraceBase
package import MillraceStreams

/// Writes batches with PutRecords.
///
/// PutRecords keeps no order and can fail for some of its records. A record is therefore sent only
/// after the previous one with its partition key was stored.
package final class KinesisWriter: SinkWriter {
    private struct Entry {
        var offset: Int64
        var key: String
        var data: [UInt8]
        /// The index of the next entry with the same key.
        var next: Int?

        var byteCount: Int { key.utf8.count + data.count }
    }

    private static let recordsPerRequestMax = 500
    /// A larger record is sent alone. This is below the limit of Kinesis, which is 10 MiB, because
    /// compatible servers allow 5 MiB.
    private static let requestBytesMax = 3 << 20
    private static let defaultRecordBytesMax = 1 << 20
    /// After this many consecutive requests that store nothing, the job reopens the sink.
    /// Throttled requests do not count, because a repeated batch would add to the load.
    private static let failuresMax = 6

    private let api: KinesisAPI
    private let context: ConnectorContext
    private let hasEnvelope: Bool
    private var hasCheckedStrategy = false

    package init(
        stream: String, aws: AWSSettings, hasEnvelope: Bool, transport: any AWSTransport,
        clock: any KinesisClock, context: ConnectorContext
    ) {
        api = KinesisAPI(
            stream: KinesisStreamName(stream), settings: aws, transport: transport, clock: clock)
        self.context = context
        self.hasEnvelope = hasEnvelope
    }

    package func write(_ batch: SinkBatch) throws {
        var entries = try validEntries(of: batch)
        try checkStrategy(for: batch)
        var firstOfKey: [String: Int] = [:]
        for index in entries.indices.reversed() {
            entries[index].next = firstOfKey.updateValue(index, forKey: entries[index].key)
        }
        var ready = Heap<Int>()
        for index in firstOfKey.values { ready.insert(index) }
        var stalls = 0
        var failures = 0
        while !ready.isEmpty {
            if context.isCancelled { throw ConnectorError("the sink was stopped during a write") }
            let request = takeRequest(from: &ready, of: entries)
            let (stored, failure) = send(request.map { entries[$0] })
            for (index, isStored) in zip(request, stored) {
                if let next = isStored ? entries[index].next : index { ready.insert(next) }
            }
            if stored.contains(true) {
                stalls = 0
                failures = 0
            }
            guard let failure else { continue }
            let isThrottled = failure.kind == .throttled
            context.count(isThrottled ? "throttled" : "retries", by: stored.count { !$0 })
            stalls = stalls + 1
            failures = failures + (isThrottled ? 0 : 1)
            guard isThrottled || failure.kind == .transient, failures < Self.failuresMax else {
                throw failure.error
            }
            if stalls % 200 == 40 { context.warn("\(failure.error); add shards to the stream") }
            try api.clock.sleep(for: .milliseconds(50 << min(stalls - 1, 5)))
        }
    }

    /// Warns if the stream ignores the partition keys that the records have.
    private func checkStrategy(for batch: SinkBatch) throws {
        guard !hasCheckedStrategy else { return }
        var hasKeys = false
        try batch.forEach { if $0.key != nil { hasKeys = true } }
        hasCheckedStrategy = hasKeys
        // Writing does not require the permission to describe the stream.
        guard hasKeys, (try? api.describe())?.usesHashKeys == false else { return }
        context.report(
            "stream \(api.stream) has the RecordDistributionStrategy AUTO, which ignores partition "
                + "keys, so the records of a key are not in order; change it to USER_PARTITION_KEY",
            about: "strategy")
    }

    private func takeRequest(from ready: inout Heap<Int>, of entries: [Entry]) -> [Int] {
        var request = [Int]()
        var bytes = 0
        while request.count < Self.recordsPerRequestMax, let index = ready.first {
            bytes += entries[index].byteCount
            guard request.isEmpty || bytes <= Self.requestBytesMax else { break }
            request.append(index)
            _ = ready.popFirst()
        }
        return request
    }

    /// Returns whether each entry was stored, and the most serious failure.
    private func send(_ entries: [Entry]) -> (stored: [Bool], failure: KinesisFailure?) {
        do {
            let results = try api.put(entries.map { ($0.key, $0.data) })
            let stored = results.map { $0.failure == nil }
            let failed = results.compactMap(\.failure)
            let serious = failed.first { !KinesisFailure.isThrottling($0.code) }
            guard let (code, message) = serious ?? failed.first else { return (stored, nil) }
            let cause = "\(code): \(message)".prefix(300).map { $0.isNewline ? " " : $0 }
            let error = ConnectorError(
                "kinesis:PutRecords on stream \(api.stream) failed for \(failed.count) of "
                    + "\(entries.count) records: \(String(cause))")
            return (
                stored, KinesisFailure(kind: serious == nil ? .throttled : .transient, error: error)
            )
        } catch { return (entries.map { _ in false }, error) }
    }

    /// Throws `RejectedRecords` with all records that Kinesis would refuse.
    private func validEntries(of batch: SinkBatch) throws -> [Entry] {
        var entries = [Entry]()
        var causes = [Int64: String]()
        let partition = batch.partition
        let keyPrefix = "\(partition.index)-"
        let envelope =
            #"{"outbox":"\#(partition.topicID)","partition":\#(partition.index),"offset":"#
        try batch.forEach { record in
            let key = record.key.map { String(validating: $0, as: UTF8.self) }
            guard let key = key ?? (keyPrefix + String(record.offset)) else {
                causes[record.offset] = "the Kinesis partition key is not valid UTF-8"
                return
            }
            guard (1...256).contains(key.utf16.count) else {
                causes[record.offset] =
                    "the Kinesis partition key has \(key.utf16.count) characters; it must have "
                    + "1 to 256"
                return
            }
            var data = record.value.map { Array($0) }
            if hasEnvelope {
                let value = data.map { "\"" + Base64.encode($0) + "\"" } ?? "null"
                data = Array((envelope + String(record.offset) + #","data":"# + value + "}").utf8)
            }
            entries.append(Entry(offset: record.offset, key: key, data: data ?? []))
        }
        if entries.contains(where: { $0.byteCount > Self.defaultRecordBytesMax }) {
            let limit: Int
            do { limit = try api.describe().recordBytesMax } catch { throw error.error }
            for entry in entries where entry.byteCount > limit {
                causes[entry.offset] =
                    "the record and its partition key have \(entry.byteCount) bytes; the maximum "
                    + "record size of Kinesis stream \(api.stream) is \(limit)"
            }
        }
        guard causes.isEmpty else { throw RejectedRecords(causes) }
        return entries
    }
}
