internal import MillraceConnectors
internal import SQLEngine
internal import SQLRuntime
internal import SQLValues
internal import SparkWire

/// The files of a static side. When the side is computed again, the rows of unchanged files come
/// from a cache.
final class StaticFiles: BatchSource {
    private struct Key: Hashable {
        let url: String
        let entry: FileEntry
    }

    /// Reads one file after the other.
    private final class Reader: RowReader {
        private let open: ([SQLType]) throws -> (any RowReader)?
        private var current: (any RowReader)?
        private var hasRows = false

        /// - Parameter open: Returns the reader of the next file.
        init(open: @escaping ([SQLType]) throws -> (any RowReader)?) { self.open = open }

        func read(into output: BatchBuilder) throws -> Bool {
            if !hasRows { current = try open(output.columns.map(\.type)) }
            guard let current else { return false }
            hasRows = try current.read(into: output)
            return true
        }
    }

    /// The size of the files that are cached for a side that only files can change.
    private static let rarelyReadBytesMax: Int64 = 256 << 20
    /// The rest of a file's rows go to a temporary file.
    private static let memoryBytesPerFile = 1 << 20

    private let table: FileTable
    private let isCancelled: () -> Bool
    private var files: [ListedFile] = []
    private var cachedBytesMax: Int64 = 0
    /// The rows of each file, by the columns of their scan.
    private var cache: [Key: [[[Int]]: StoredRows]] = [:]

    init(_ table: TableDefinition, _ context: ScanContext) throws(SparkError) {
        (self.table, isCancelled) = (try FileTable(table, context), context.isCancelled)
    }

    var isRemote: Bool { table.listings.contains { $0.address.bucket != nil } }

    /// Looks up the versions that the next scans read.
    func list() throws -> [FileEntry] {
        do { files = try table.files(isStream: false) } catch {
            // A file that is being rewritten can be missing for a moment.
            try wait(unless: isCancelled) { try await Task.sleep(for: .milliseconds(500)) }
            files = try table.files(isStream: false)
        }
        let keys = Set(files.map { Key(url: $0.url, entry: $0.entry) })
        cache = cache.filter { keys.contains($0.key) }
        return files.map(\.entry)
    }

    /// - Parameter all: The side's file tables.
    func limitCache(isReadOften: Bool, among all: [StaticFiles]) {
        let isOnlyFile = all.count == 1 && files.count == 1
        cachedBytesMax = isReadOften ? .max : isOnlyFile ? 0 : Self.rarelyReadBytesMax
    }

    func byteCount() -> Int? { files.reduce(0) { $0 + Int($1.entry.size) } }

    func reader(columns: [[Int]]) throws -> any RowReader {
        var (rest, bytes) = (files[...], Int64(0))
        return Reader { [self] types in
            guard let file = rest.popFirst() else { return nil }
            bytes += file.entry.size
            guard bytes <= cachedBytesMax else {
                return FileScan([file], of: table, columns: columns)
            }
            let cursor = StoredRows.Cursor(try rows(of: file, columns: columns, types: types))
            return StoredRowReader(cursor, paths: types.indices.map { [$0] })
        }
    }

    private func rows(of file: ListedFile, columns: [[Int]], types: [SQLType]) throws -> StoredRows
    {
        let key = Key(url: file.url, entry: file.entry)
        if let rows = cache[key]?[columns] { return rows }
        let builder = StoredRows.Builder(types: types, memoryBytes: Self.memoryBytesPerFile)
        let output = BatchBuilder(types) { builder.append($0) }
        let scan = FileScan([file], of: table, columns: columns)
        var hasRows = true
        while hasRows {
            guard !isCancelled() else { throw ShellError.interrupted }
            hasRows = try scan.read(into: output)
            withExtendedLifetime(scan, output.flush)
        }
        let rows = try builder.finish()
        cache[key, default: [:]][columns] = rows
        return rows
    }
}
