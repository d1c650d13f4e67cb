internal import Glibc
internal import MillraceBase
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Generates the rows of a `datagen` table. Its checkpoint is their number, so a sequence continues
/// after a failure without a gap or a repetition.
struct DatagenSource: SourceConnector {
    fileprivate static let checkpointKey = "rows"

    let table: DatagenTable
    let zone: ZoneRules
    /// Whether the planner has checked that the query ends.
    let isBounded: Bool

    var summary: String { "datagen" }

    func open(_ context: ConnectorContext, checkpoint: [String: [UInt8]]) throws -> DatagenReader {
        guard table.rowCount != nil || isBounded || context.runner.isContinuous else {
            throw ConnectorError(
                "the datagen table is endless, so --until-end would never finish; set "
                    + "'number-of-rows', or remove --until-end", needsAction: true)
        }
        let stored = checkpoint[Self.checkpointKey].map { String(decoding: $0, as: UTF8.self) }
        guard let row = Int64(stored ?? "0"), row >= 0 else {
            throw ConnectorError(
                "the checkpoint of the datagen table is not a row count; rename the table",
                needsAction: true)
        }
        return DatagenReader(table, zone: zone, from: row, follows: context.runner.isContinuous)
    }
}

/// Paces and encodes the generated rows.
final class DatagenReader: SourceReader {
    private let table: DatagenTable
    private let zone: ZoneRules
    private let follows: Bool
    private let encoder: JournalRowEncoder
    private let scratch: BatchBuilder
    private var source: ValueGenerator.Source
    /// How many rows may be generated now. After a pause it is at most one second's worth.
    private var allowance = 1.0
    private var lastPoll = ContinuousClock.now

    fileprivate init(_ table: DatagenTable, zone: ZoneRules, from row: Int64, follows: Bool) {
        self.table = table
        self.zone = zone
        self.follows = follows
        encoder = JournalRowEncoder(table.fields)
        scratch = BatchBuilder(table.fields.map(\.type)) { _ in }
        source = ValueGenerator.Source(row: row)
    }

    func poll(into batch: inout SourceBatch, timeout: Duration) -> SourceStatus {
        let rate = Double(table.rowsPerSecond)
        let end = table.rowCount ?? .max
        if allowance < 1, source.row < end {
            let wait = min(max((1 - allowance) / rate, 0.005), timeout / .seconds(1), 0.5)
            usleep(UInt32(max(wait, 0) * 1e6))
        }
        let start = ContinuousClock.now
        allowance = min(allowance + (start - lastPoll) / .seconds(1) * rate, rate + 1)
        lastPoll = start
        source.now = SystemClock.milliseconds()
        source.zoneOffset = zone.offset(at: source.now)
        let first = source.row
        while allowance >= 1, source.row < end, !batch.isFull {
            scratch.removeAll()
            for (column, generator) in zip(scratch.columns, table.generators) {
                column[0] = generator.next(&source)
            }
            batch.append(copying: encoder.record(scratch.columns, at: 0))
            allowance = allowance - 1
            source.row = source.row + 1
            if source.row % 256 == 0, .now - start > timeout { break }
        }
        if source.row > first {
            batch.setCheckpoint(DatagenSource.checkpointKey, to: Array(String(source.row).utf8))
        }
        if source.row >= end { return .finished }
        return follows && allowance < 1 ? .caughtUp : .more
    }
}
