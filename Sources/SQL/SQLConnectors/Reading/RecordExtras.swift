internal import MillraceBase
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Fills the columns that are not in a record's key or value: METADATA columns, and the partition
/// columns of files.
final class RecordExtras {
    private enum Source {
        case milliseconds, instant, wallTime
        case other(RecordMetadata)
        /// A directory `name=value` in the file's path.
        case directory(name: String, FieldText)
    }

    /// The journal header with a record's `PATH:LINE`.
    private static let locationHeader = "source"

    private let targets: [(source: Source, column: Column)]
    private let topic: [UInt8]
    private let zone: ZoneRules
    private let writer = ValueWriter()

    init(
        _ columns: [(ScanColumn, Column)], of table: TableDefinition, topic: String, zone: ZoneRules
    ) {
        (self.topic, self.zone) = (Array(topic.utf8), zone)
        targets = columns.map { scanned, column in
            switch (scanned, column.type) {
            case (.path(let path), let type):
                return (.directory(name: table.columns[path[0]].name, FieldText(type)), column)
            case (_, .timestampLTZ): return (.instant, column)
            case (_, .timestamp): return (.wallTime, column)
            case (.metadata(let index), _):
                let key = RecordMetadata(rawValue: table.metadata[index].key) ?? .timestamp
                return (key == .timestamp ? .milliseconds : .other(key), column)
            }
        }
    }

    func read(_ record: RawRecord, _ details: RecordDetails, into row: Int) throws(DataError) {
        // Kafka stores -1 for a record without a timestamp.
        let hasTime = record.time != -1 && Timestamp(record.time).isSupported
        for (source, column) in targets {
            column.nulls[row] = true
            switch source {
            case .milliseconds: if hasTime { column.set(row, integer: record.time) }
            case .instant: if hasTime { column.set(row, integer: record.time * 1000) }
            case .wallTime:
                if hasTime {
                    column.set(row, integer: zone.wallMicros(ofInstant: record.time * 1000))
                }
            case .other(.partition): column.set(row, integer: Int64(details.partition))
            case .other(.offset): column.set(row, integer: details.offset)
            case .other(.topic): topic.withUnsafeBufferPointer { column.set(row, copying: $0) }
            case .other(.headers): readHeaders(details, into: column, at: row)
            case .other(let key):
                let path = Self.path(in: details)
                let name = path.split(separator: "/").last ?? ""
                column[row] = .string(String(key == .fileName ? name : path))
            case .directory(let name, let text):
                guard let value = Self.value(of: name, in: Self.path(in: details)) else { continue }
                guard !value.withUnsafeBufferPointer({ text.parse($0, into: column, at: row) })
                else { continue }
                throw DataError("the directory for '\(name)' does not name a valid \(column.type)")
            }
        }
    }

    /// If a header name repeats, its last value is used.
    private func readHeaders(_ details: RecordDetails, into column: Column, at row: Int) {
        let isText = column.type == .map(key: .string, value: .string)
        var seen: Set<String> = []
        writer.reset()
        for header in details.headers.reversed().filter({ seen.insert($0.name).inserted })
            .reversed()
        {
            writer.append(.string(header.name))
            writer.append(
                (isText ? header.text.map(SQLValue.string) : header.value.map { .bytes($0) })
                    ?? .null)
        }
        column.set(row, copying: writer.bytes)
    }

    private static func path(in details: RecordDetails) -> Substring {
        let location = details.headers.first { $0.name == locationHeader }?.text ?? ""
        return location[..<(location.lastIndex(of: ":") ?? location.endIndex)]
    }

    /// The decoded value of a Hive-style directory; nil if it is absent or stands for NULL.
    private static func value(of name: String, in path: Substring) -> [UInt8]? {
        for directory in path.utf8.split(separator: UInt8(ascii: "/")).dropLast() {
            let parts = directory.split(separator: UInt8(ascii: "="), maxSplits: 1).map(unescaped)
            guard parts.count == 2, parts[0].elementsEqual(name.utf8) else { continue }
            return parts[1].elementsEqual("__HIVE_DEFAULT_PARTITION__".utf8) ? nil : parts[1]
        }
        return nil
    }

    private static func unescaped(_ text: Substring.UTF8View) -> [UInt8] {
        var (bytes, rest) = ([UInt8](), text)
        while let byte = rest.popFirst() {
            let escaped =
                byte == UInt8(ascii: "%") && rest.count >= 2
                ? UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16) : nil
            bytes.append(escaped ?? byte)
            if escaped != nil { rest = rest.dropFirst(2) }
        }
        return bytes
    }
}
