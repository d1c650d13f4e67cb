internal import MillraceConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkRuntime
internal import SparkWire

/// The files of a static side. When the side is computed again, the rows of unchanged files come
/// from a cache.
final class StaticFiles: StaticFileSource, FilteringSource {
    private struct Key: Hashable {
        let url: String
        let entry: FileEntry
    }

    /// The rows of one file, in the pieces in which the lanes have read them.
    private final class CachedFile {
        /// Only the lane that reads the piece sets its rows.
        final class Piece { var rows: StoredRows? }

        private var pieces: [Piece] = []
        var hasAllPieces = false

        /// Nil if a scan has ended early.
        var rows: [StoredRows]? {
            let found = pieces.compactMap(\.rows)
            return hasAllPieces && found.count == pieces.count ? found : nil
        }

        func addPiece() -> Piece {
            let piece = Piece()
            pieces.append(piece)
            return piece
        }
    }

    /// Reads a file, or a piece of it, into the cache, and then from there.
    private final class CachingReader: RowReader {
        private var scan: (any RowReader)?
        private let target: CachedFile
        private let piece: CachedFile.Piece?
        private let memoryBytes: Int
        private let isCancelled: () -> Bool
        private var stored: StoredRowReader?

        init(
            _ scan: any RowReader, into target: CachedFile, piece: CachedFile.Piece? = nil,
            memoryBytes: Int, isCancelled: @escaping () -> Bool
        ) {
            self.scan = scan
            self.target = target
            self.piece = piece
            self.memoryBytes = memoryBytes
            self.isCancelled = isCancelled
        }

        func read(into output: BatchBuilder) throws -> Bool {
            if let scan = scan.take() {
                let types = output.columns.map(\.type)
                let (rows, _) = try RowCollector(types: types, memoryBytes: memoryBytes)
                    .read(scan, bytesMax: .max, isCancelled: isCancelled)
                (piece ?? target.addPiece()).rows = rows
                if piece == nil { target.hasAllPieces = true }
                stored = StoredRowReader(rows)
            }
            return stored?.read(into: output) ?? false
        }

        func split(bytes: Int) throws -> RowSplit {
            guard let scan else { return stored?.split(bytes: bytes) ?? .end }
            let next = try scan.split(bytes: bytes)
            if case .end = next { target.hasAllPieces = true }
            guard case .piece(let part) = next else { return next }
            return .piece(
                CachingReader(
                    part, into: target, piece: target.addPiece(), memoryBytes: memoryBytes,
                    isCancelled: isCancelled))
        }
    }

    /// Reads one reader after the other.
    private final class Chain: RowReader {
        /// The readers with their sizes. A finished one is released.
        private var rest: [(reader: any RowReader, bytes: Int)]
        /// The rows of the last `read` can point into its memory.
        private var finished: (any RowReader)?

        init(_ parts: [(reader: any RowReader, bytes: Int)]) { rest = parts.reversed() }

        func read(into output: BatchBuilder) throws -> Bool {
            guard let reader = rest.last?.reader else { return false }
            if try !reader.read(into: output) { finished = rest.removeLast().reader }
            return !rest.isEmpty
        }

        func split(bytes: Int) throws -> RowSplit {
            var parts = [(reader: any RowReader, bytes: Int)]()
            var left = bytes
            while let (reader, size) = rest.last, parts.isEmpty || size <= left {
                switch try reader.split(bytes: bytes) {
                case .piece(let piece):
                    parts.append((piece, size))
                    left -= size
                case .end: rest.removeLast()
                case .indivisible: return parts.isEmpty ? .indivisible : .piece(Chain(parts))
                }
            }
            return parts.isEmpty ? .end : .piece(Chain(parts))
        }
    }

    /// The size of the files that are cached for a side that only files can change.
    private static let rarelyReadBytesMax: Int64 = 256 << 20
    /// The rows of larger files, and of the files after the first `total` bytes, are cached in
    /// temporary files.
    private static let memoryBytes = (file: 1 << 20, total: 64 << 20)
    /// Fewer rows do not justify a temporary file.
    private static let memoryBytesMin = 64 << 10

    private let table: FileTable
    private let isCancelled: () -> Bool
    private var files: [ListedFile] = []
    private var cachedBytesMax: Int64 = 0
    /// The rows of each file, by the columns of their scan.
    private var cache: [Key: [[[Int]]: CachedFile]] = [:]
    /// The cached files that were read since the last listing; nil if there are none.
    private var used: Set<Key>?

    init(_ table: TableDefinition, _ context: ScanContext) throws(SparkError) {
        self.table = try FileTable(table, context)
        isCancelled = context.isCancelled
    }

    var isRemote: Bool { table.listings.contains { $0.address.bucket != nil } }

    func list() throws -> [FileEntry] {
        do { files = try table.files(isStream: false) } catch {
            // A file that is being rewritten can be missing for a moment.
            try wait(unless: isCancelled) { try await Task.sleep(for: .milliseconds(500)) }
            files = try table.files(isStream: false)
        }
        var keys = Set(files.map { Key(url: $0.url, entry: $0.entry) })
        // A filter on the current date moves on to other directories.
        if let used = used.take() { keys.formIntersection(used) }
        cache = cache.filter { keys.contains($0.key) }
        return files.map(\.entry)
    }

    func limitCache(isReadOften: Bool, isOnlyTable: Bool) {
        let isOnlyFile = isOnlyTable && files.count == 1
        cachedBytesMax = isReadOften ? .max : isOnlyFile ? 0 : Self.rarelyReadBytesMax
    }

    func push(_ request: StoreRequest, isRead: Bool) -> StoreResponse {
        table.push(request, isRead: isRead)
    }

    /// A second scan would not be this source's, so it would list the files itself.
    func statistics() throws -> TableStatistics? {
        var result = try table.statistics(of: files)
        result.isRepeatable = false
        return result
    }

    func byteCount() throws -> Int? {
        try table.skipping.selected(files, of: table)
            .reduce(0) { $0 + $1.estimatedBytes(as: table.options.format) }
    }

    /// A cached file has all its row groups, because the next trigger can have other filters.
    func reader(columns: [[Int]]) throws -> any RowReader {
        var rest = try table.skipping.selected(files, of: table)[...]
        var bytes: Int64 = 0
        var parts: [(reader: any RowReader, bytes: Int)] = []
        while let file = rest.first, bytes + file.entry.size <= cachedBytesMax {
            rest = rest.dropFirst()
            bytes = bytes + file.entry.size
            let key = Key(url: file.url, entry: file.entry)
            if used?.insert(key) == nil { used = [key] }
            if let pieces = cache[key]?[columns]?.rows {
                for rows in pieces { parts.append((StoredRowReader(rows), rows.byteCount)) }
                continue
            }
            let target = CachedFile()
            let size = file.estimatedBytes(as: table.options.format)
            cache[key, default: [:]][columns] = target
            let isSmall = size <= Self.memoryBytes.file && bytes <= Self.memoryBytes.total
            let reader = CachingReader(
                FileScan([file], of: table, columns: columns), into: target,
                memoryBytes: isSmall ? Self.memoryBytes.file : Self.memoryBytesMin,
                isCancelled: isCancelled)
            parts.append((reader, size + file.openingBytes))
        }
        let filters = table.skipping.rowGroupFilters
        parts.append((FileScan(Array(rest), of: table, columns: columns, filters: filters), .max))
        return Chain(parts)
    }
}
