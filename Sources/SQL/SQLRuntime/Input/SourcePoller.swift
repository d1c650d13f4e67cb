internal import Glibc
internal import Millrace
internal import MillraceBase
internal import MillraceClientCore
internal import MillraceRecords
internal import MillraceStreamCore
internal import MillraceStreams
internal import QueryHost
internal import SQLConnectors

/// Polls a source connector into an input queue, which takes the place of its journal topic.
struct SourcePoller: Sendable {
    /// Small enough to stay in the processor's cache.
    private static let batchBytes = 512 << 10
    /// What a row of a Parquet file is assumed to take.
    private static let parquetRowBytes = 32
    private static let rowsBeforeRejection = 1024

    let source: PlannedSource
    let context: ConnectorContext
    let isBounded: Bool
    /// Whether the records are `ParquetRange`s.
    let hasRanges: Bool
    let queues: InputQueues

    private var partition: NamedPartition { NamedPartition(source.topic, 0) }

    /// Blocks until the source ends or fails, or the queues are closed.
    func run() {
        do { try poll(try open(source.connector)) } catch {
            queues.fail(HostError(context.presented("cannot read table \(source.name): \(error)")))
        }
    }

    private func open(_ connector: any SourceConnector) throws -> any SourceReader {
        let connector: any SourceConnector =
            (connector as? any RetainingSource)?.temporary ?? connector
        return try connector.open(context, checkpoint: [:])
    }

    private func poll(_ reader: any SourceReader) throws {
        defer { reader.close() }
        var offset = Offset.zero
        var hasCaughtUp = false
        while !queues.isClosed {
            guard queues.hasRoom(for: partition) else {
                usleep(2000)
                continue
            }
            var batch = SourceBatch(bytesMax: min(Self.batchBytes, queues.pieceBytes))
            let status = try reader.poll(into: &batch, timeout: .milliseconds(50))
            if !batch.checkpoint.isEmpty { reader.didCommit(batch.checkpoint) }
            var items: [InputQueues.Item] = []
            if batch.count > 0 {
                let (fetched, extent) = journal(batch, from: offset)
                items.append(.records(fetched, extent))
                offset = fetched.next
            }
            if status != .more, !hasCaughtUp { items.append(.caughtUp) }
            hasCaughtUp = hasCaughtUp || status != .more
            let isEnd = status == .finished || status == .caughtUp && isBounded
            queues.add(
                items + (isEnd ? [.end] : []), to: partition,
                isBehind: status == .more && batch.count > 0)
            if isEnd { return }
            if batch.count == 0, status == .caughtUp { usleep(20_000) }
        }
    }

    /// The records of a batch, as a broker would return them from the journal.
    private func journal(
        _ batch: SourceBatch, from offset: Offset
    ) -> (FetchedRecords, InputQueues.Extent) {
        var builder = BatchBuilder(baseOffset: offset, capacity: batch.byteCount + 1024)
        let now = Timestamp(SystemClock.milliseconds())
        let rejections = batch.rejections
        let headerName = Array("source".utf8)
        let copies = rejections.isEmpty ? [] : batch.records
        let hasRuns = (source.connector as? FileSource)?.makesRuns == true
        var finished = [UInt8]()
        var base = offset
        var rows = 0
        var extent = InputQueues.Extent(bytes: 0)
        batch.withRecords { parts in
            for (index, (key, value, location, time)) in parts.enumerated() {
                rows += 1
                if !rejections.isEmpty, rejections[index] != nil {
                    // A lane reports the rejections in a batch before any other error in it.
                    if hasRuns, rows > Self.rowsBeforeRejection {
                        base = base + Int64(rows - 1)
                        rows = 1
                        var other = BatchBuilder(baseOffset: base)
                        swap(&other, &builder)
                        finished += other.finish()
                    }
                    let record = Journal.record(copies[index], topic: source.topic, partition: 0)
                    builder.append(
                        timestamp: now, key: record.key, value: record.value,
                        headers: record.headers)
                    continue
                }
                let bytes = value.assumingMemoryBound(to: UInt8.self)
                var run = hasRuns ? CSVRun.rows(in: bytes)?.count : nil
                if hasRanges {
                    let range = ParquetRange(bytes)
                    run = range.count
                    extent.continuesRowGroup = !range.endsGroup
                    extent.bytes += range.count * Self.parquetRowBytes
                }
                if let run {
                    // Each row keeps an offset of its own, for error messages and counts.
                    rows += run - 1
                    builder.append(
                        timestamp: now, key: nil, value: value,
                        headers: [RecordHeader(key: "source", value: location.map { Array($0) })],
                        offsetDelta: Int32(rows - 1))
                    continue
                }
                let record = BorrowedRecord(
                    key: key, value: value, header: location, timestamp: time)
                withUnsafePointer(to: record) {
                    _ = builder.append(
                        UnsafeBufferPointer(start: $0, count: 1), headerName: headerName,
                        timestamp: now, room: .max / 2)
                }
            }
        }
        let next = base + Int64(rows)
        let last = builder.finish()
        let bytes = finished.isEmpty ? last : finished + last
        extent.bytes += bytes.count
        let fetched = FetchedRecords(
            partition: partition, from: offset, next: next, bytes: bytes, highWatermark: next)
        return (fetched, extent)
    }
}
