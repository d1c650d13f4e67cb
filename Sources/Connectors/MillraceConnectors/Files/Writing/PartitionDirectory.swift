internal import MillraceBase
internal import MillraceStreams

/// Builds a row's Hive-style directory, such as `country=US/city=New%20York/`.
struct PartitionDirectory: ~Copyable {
    /// A partition value that no directory name can represent.
    struct InvalidValue: Error, CustomStringConvertible {
        let description: String
    }

    /// The limit of a file name on Linux.
    private static let nameBytesMax = 255
    /// Leaves room for a prefix and the file name in an S3 key of 1,024 bytes.
    private static let pathBytesMax = 700

    /// The result of `build`, with a slash at its end.
    private(set) var path = ByteWriter()
    private var timestamp = ByteWriter()
    private let reader: RowReader
    private let fields: [(column: Int, prefix: [UInt8], isTimestamp: Bool)]

    /// - Parameter columns: indices in the reader's schema.
    init(_ reader: RowReader, columns: [Int]) {
        self.reader = reader
        fields = columns.map { index in
            let column = reader.schema.columns[index]
            var prefix = ByteWriter()
            Array(column.name.utf8).withUnsafeBytes { Self.escape($0, to: &prefix) }
            prefix.writeASCII("=")
            return (index, prefix.array(), column.type == .timestamp)
        }
    }

    /// Sets `path` for the row that the reader has just read.
    mutating func build() throws(InvalidValue) {
        path.reset()
        for (column, prefix, isTimestamp) in fields {
            let start = path.count
            path.writeBytes(prefix)
            switch reader[column] {
            case .null: path.writeBytes(HiveDirectory.nullValue)
            case .string(let text) where text.isEmpty: path.writeBytes(HiveDirectory.nullValue)
            case .string(let text):
                let null = HiveDirectory.nullValue
                guard text.count != null.count || !text.elementsEqual(null) else {
                    throw invalid(column, "is __HIVE_DEFAULT_PARTITION__, which means null")
                }
                Self.escape(UnsafeRawBufferPointer(text), to: &path)
            case .int(let time) where isTimestamp:
                timestamp.reset()
                timestamp.writeTimestamp(milliseconds: time)
                Self.escape(timestamp, to: &path)
            default:
                if let json = reader.json(at: column) {
                    Self.escape(UnsafeRawBufferPointer(json), to: &path)
                }
            }
            guard path.count - start <= Self.nameBytesMax, path.count < Self.pathBytesMax else {
                throw invalid(
                    column,
                    "is too long: after percent-encoding, a directory name can have "
                        + "\(Self.nameBytesMax) bytes, and all levels \(Self.pathBytesMax)")
            }
            path.writeASCII("/")
        }
    }

    private func invalid(_ column: Int, _ cause: String) -> InvalidValue {
        InvalidValue(
            description:
                "the value of the partition column '\(reader.schema.columns[column].name)' "
                + "\(cause); change the value before the sink, or partition by another column")
    }

    private static func escape(_ text: borrowing ByteWriter, to out: inout ByteWriter) {
        text.withBytes { escape($0, to: &out) }
    }

    /// Stops once the name is too long.
    private static func escape(_ text: UnsafeRawBufferPointer, to out: inout ByteWriter) {
        let name = text.assumingMemoryBound(to: UInt8.self).part(
            0, min(text.count, nameBytesMax + 1))
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 3 * name.count) {
            let count = PercentEncoding.portable.encode(name, to: $0)
            out.writeBytes(UnsafeRawBufferPointer(start: $0.baseAddress, count: count))
        }
    }
}
