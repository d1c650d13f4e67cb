internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams

/// Positions in a data file, in ascending order.
typealias FileRows = (file: ContentFile, rows: [Int])

/// A set of positions, with one bit for each.
struct RowSet {
    private var words: [UInt64] = []
    private(set) var count = 0

    func contains(_ row: Int) -> Bool {
        row >> 6 < words.count && words[row >> 6] >> (row & 63) & 1 == 1
    }

    mutating func insert(_ row: Int) {
        guard !contains(row) else { return }
        if row >> 6 >= words.count { words += repeatElement(0, count: row >> 6 + 1 - words.count) }
        words[row >> 6] |= 1 << (row & 63)
        count += 1
    }

    var rows: [Int] { (0..<64 * words.count).filter(contains) }
}

/// Reads and writes the files that list deleted rows.
enum PositionDeletes {
    private static let columns = [
        column("file_path", .string, 2_147_483_546), column("pos", .int64, 2_147_483_545),
    ]

    private static func column(_ name: String, _ type: RowSchema.ColumnType, _ id: Int32)
        -> TableColumn
    {
        var column = RowSchema.Column(name, type)
        column.fieldID = id
        return (column, column)
    }

    /// Writes one file for each partition, sorted by path and position.
    static func write(_ deleted: [FileRows], to files: TableFiles) throws -> [ContentFile] {
        let row = TableRow(columns)
        let writer = try TableFileWriter(columns, options: ParquetOptions(compression: .zstd))
        return try Dictionary(grouping: deleted, by: \.file.partition).map { partition, parts in
            for (file, rows) in parts.sorted(by: {
                $0.file.path.utf8.lexicographicallyPrecedes($1.file.path.utf8)
            }) {
                try Array(file.path.utf8).withUnsafeBufferPointer { path in
                    for position in rows {
                        row.values[0] = .string(path)
                        row.values[1] = .int(Int64(position))
                        try writer.add(row, size: 8)
                    }
                }
            }
            let file = try writer.finish()
            let path = try files.write(
                "data/\(Uuid.random().standardText)-deletes.parquet", file.bytes)
            return try ContentFile(file, kind: .positionDeletes, path: path, partition: partition)
        }
    }

    /// The deleted rows of the live data files, by path.
    static func read(_ live: [Manifest.Entry], in files: TableFiles) throws -> [String: RowSet] {
        let data = live.filter { $0.file.kind == .data }
        let numbers = Dictionary(data.indices.map { (Array(data[$0].file.path.utf8), $0) }) { $1 }
        var sets = [RowSet](repeating: RowSet(), count: data.count)
        for entry in live where entry.file.kind == .positionDeletes {
            try files.withParquet(entry.file) { parquet in
                let fields = columns.compactMap { wanted in
                    parquet.fields.first { $0.column.name == wanted.stored.name }
                }
                guard fields.count == 2 else { throw damage("\(entry.file.path) has no positions") }
                for group in parquet.rowGroups.indices where parquet.rowGroups[group].rows > 0 {
                    var targets = [Int?]()
                    var path = [UInt8]()
                    var target = Int?.none
                    try parquet.forEachEntry(of: fields[0], inGroup: group) { _, value, _, _ in
                        if let bytes = value.bytes, !bytes.elementsEqual(path) {
                            path = Array(bytes)
                            target = numbers[path].flatMap {
                                data[$0].sequence <= entry.sequence ? $0 : nil
                            }
                        }
                        targets.append(target)
                    }
                    try parquet.forEachEntry(of: fields[1], inGroup: group) { row, value, _, _ in
                        guard let target = targets[row], case .int(let position) = value,
                            (0..<data[target].file.rows).contains(Int(position))
                        else { return }
                        sets[target].insert(Int(position))
                    }
                }
            }
        }
        return Dictionary(zip(data.map(\.file.path), sets).filter { $0.1.count > 0 }) { $1 }
    }
}
