internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// The rows of a planned trigger as entries of a `SourceJournal`. This is a stored format.
///
/// The entries `0`, `1` and so on are the parts of one sequence of values in `ValueWriter`'s
/// encoding: the number of columns, the name and the type of each, and then the rows.
enum JournaledRows {
    /// Well below a topic's default limit for a record.
    private static let partBytes = 256 << 10

    static func encode(_ rows: StoredRows, fields: [SQLField]) -> [String: [UInt8]] {
        let header = ValueWriter()
        header.append(integer: Int64(fields.count))
        for field in fields {
            header.append(.string(field.name))
            header.append(.string(field.type.sparkName))
        }
        var parts: [String: [UInt8]] = [:]
        withExtendedLifetime((header, rows)) {
            for bytes in [header.bytes] + rows.blocks.map(\.bytes) {
                for start in stride(from: 0, to: bytes.count, by: partBytes) {
                    parts["\(parts.count)"] = Array(
                        Bytes(rebasing: bytes[start...].prefix(partBytes)))
                }
            }
        }
        return parts
    }

    /// Matches the columns by name. One that the stored rows lack is NULL.
    static func decode(
        _ parts: [String: [UInt8]], count: Int, as fields: [SQLField], of source: String
    ) throws -> StoredRows {
        let damaged = SparkError(
            .runtime,
            "the checkpoint lacks rows of the unfinished batch of \(source); to start over, use a "
                + "new checkpointLocation")
        var bytes: [UInt8] = []
        for index in 0..<parts.count {
            guard let part = parts["\(index)"] else { throw damaged }
            bytes += part
        }
        return try bytes.withUnsafeBufferPointer { bytes in
            var reader = ValueReader(bytes)
            guard !reader.isAtEnd, let width = reader.integer(), (1...10_000).contains(width) else {
                throw damaged
            }
            func text() -> String { String(decoding: reader.bytes() ?? .empty, as: UTF8.self) }
            let stored = (0..<width).map { _ in (name: text(), type: text()) }
            let places = try fields.map { try place(of: $0, among: stored, source) }
            let builder = StoredRows.Builder(types: fields.map(\.type), memoryBytes: .max)
            var cells = stored.map { _ in Bytes.empty }
            for _ in 0..<count {
                guard !reader.isAtEnd else { throw damaged }
                for index in cells.indices { cells[index] = reader.skip() }
                builder.appendRow { writer in
                    for place in places {
                        if let place {
                            writer.append(raw: cells[place])
                        } else {
                            writer.appendNull()
                        }
                    }
                }
            }
            guard reader.isAtEnd else { throw damaged }
            return try builder.finish()
        }
    }

    private static func place(
        of field: SQLField, among stored: [(name: String, type: String)], _ source: String
    ) throws -> Int? {
        let index =
            stored.firstIndex { $0.name == field.name }
            ?? stored.firstIndex { $0.name.lowercased() == field.name.lowercased() }
        guard let index, stored[index].type != field.type.sparkName else { return index }
        throw SparkError(
            .runtime,
            "the column \(field.name) of \(source) is \(field.type.sparkName), but "
                + "\(stored[index].type) in the checkpoint's unfinished batch; run the query once "
                + "with a schema() that has the earlier type or lacks the column")
    }
}
