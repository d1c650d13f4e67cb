internal import MillraceBase
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Decodes the records of one topic into batches, which span the Kafka batches of a fetch.
final class RecordScan {
    private let context: OperatorContext
    private let output: BatchBuilder
    private let (key, value): ((any RowDecoder)?, any RowDecoder)
    private let (keyColumns, valueColumns): ([Column], [Column])
    private let extras: RecordExtras?
    private let layout: RecordLayout
    private let topicHash: UInt32
    /// Whether a record without a value is a row.
    private let readsTombstones: Bool
    /// The latest record time of each partition, if an operator needs it.
    private let clock: UnsafeMutablePointer<Int64>?

    /// - Parameters:
    ///   - types: of `columns`.
    ///   - isJournal: whether the topic belongs to a source connector.
    init(
        _ context: OperatorContext, table: TableDefinition, layout: RecordLayout,
        columns: [ScanColumn], types: [SQLType], topic: String, isJournal: Bool
    ) {
        (self.context, self.layout, topicHash) = (context, layout, Origin.hash(ofTopic: topic))
        output = context.makeOutput(types)
        var (keys, values, others) = ([FieldTarget](), [FieldTarget](), [(ScanColumn, Column)]())
        for (scanned, column) in zip(columns, output.columns) {
            guard case .path(let path) = scanned else {
                others.append((scanned, column))
                continue
            }
            let inKey = layout.key?.columns.firstIndex(of: path[0])
            let inValue = layout.value.columns.firstIndex(of: path[0])
            if let inKey, layout.isUpsert || inValue == nil {
                keys.append(FieldTarget(path: [inKey] + path.dropFirst(), column: column))
            } else if let inValue {
                values.append(FieldTarget(path: [inValue] + path.dropFirst(), column: column))
            } else {
                others.append((scanned, column))
            }
        }
        key = keys.isEmpty ? nil : layout.key.map { $0.format.decoder($0.fields, into: keys) }
        value = layout.value.format.decoder(layout.value.fields, into: values)
        (keyColumns, valueColumns) = (keys.map(\.column), values.map(\.column))
        extras =
            others.isEmpty
            ? nil : RecordExtras(others, of: table, topic: topic, zone: context.query.zone)
        readsTombstones = layout.isUpsert || layout.value.format.kind == .raw && !isJournal
        clock = context.wiring.isTimed(context.node) ? context.wiring.clock(context.node) : nil
    }

    func install() {
        context.wiring.source(context.node) { self.read($0) }
        context.wiring.afterRead.append(output.flush)
    }

    private func read(_ records: borrowing Records) {
        let (output, value, key, extras) = (output, value, key, extras)
        for index in 0..<records.count {
            let (record, details) = (records.start[index], records.details?[index] ?? .none)
            guard record.value != nil || readsTombstones else { continue }
            let row = output.addRow(
                RowDetails(
                    weight: record.value == nil && layout.isUpsert ? -1 : 1,
                    origin: Origin(
                        topic: topicHash, partition: details.partition, offset: details.offset)))
            var isInKey = true
            do throws(DataError) {
                let keyResult = key == nil ? .row : try readKey(record.keyBytes, into: row)
                isInKey = false
                var result = DecodedRecord.row
                if let bytes = record.valueBytes {
                    result = try value.decode(bytes, into: row)
                } else {
                    for column in valueColumns { column.nulls[row] = true }
                }
                try extras?.read(record, details, into: row)
                if result == .repairedRow || keyResult == .repairedRow {
                    context.lane.skippedRecords += 1
                }
                if result == .nothing || keyResult == .nothing { output.removeLastRow() }
            } catch {
                output.removeLastRow()
                // The cursor is set only here: it would hide the origins of the rows of a batch.
                records.cursor.pointee = records.start + index
                reject(error, isInKey: isInKey)
                records.cursor.pointee = nil
            }
        }
        guard let mark = clock.map({ $0 + context.wiring.partition.pointee }) else { return }
        for index in 0..<records.count where Timestamp(records.start[index].time).isSupported {
            mark.pointee = max(mark.pointee, records.start[index].time)
        }
    }

    private func readKey(_ bytes: Bytes?, into row: Int) throws(DataError) -> DecodedRecord {
        if let bytes, let key { return try key.decode(bytes, into: row) }
        guard !layout.isUpsert else { throw DataError("'upsert-kafka' requires records with keys") }
        for column in keyColumns { column.nulls[row] = true }
        return .row
    }

    private func reject(_ error: DataError, isInKey: Bool) {
        let format = (isInKey ? layout.key : nil)?.format ?? layout.value.format
        // The option of the value's format also covers the key.
        guard !format.ignoresErrors, !layout.value.format.ignoresErrors else {
            return context.lane.skippedRecords += 1
        }
        let advice = format.ignoreOption.map { "; to ignore such errors, set '\($0)' = 'true'" }
        context.wiring.reject(
            context.node, DataError((isInKey ? "invalid key: " : "") + "\(error)\(advice ?? "")"))
    }
}
