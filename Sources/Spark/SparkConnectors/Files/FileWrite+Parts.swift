internal import LaneHost
internal import MillraceConnectors
internal import QueryHost
internal import SQLEngine
internal import SQLValues
internal import SparkRuntime
internal import Synchronization

// Assigns rows to files, and writes those on several threads.
extension FileWrite {
    /// An object is uploaded from memory, in one request.
    private static let objectBytesMax = 256 << 20
    /// Each thread holds an encoded piece in memory.
    private static let threadsMax = 8

    /// Without rows or `partitionBy`, there is one empty file.
    func parts(of rows: StoredRows, isCancelled: () -> Bool) throws -> [FilePart] {
        let limits = FileGroup.Limits(
            shares: division.hasKey ? 1 : division.count,
            rows: options.limit("maxrecordsperfile") ?? .max,
            bytes: address.bucket == nil ? .max : Self.objectBytesMax,
            // A piece of a Parquet file is a row group.
            pieceBytes: options.format == .parquet ? 8 << 20 : 1 << 20)
        var reader = SpanReader(columnCount: dataColumns.count)
        var groups = try groups(of: rows, isCancelled)
        var parts = [FilePart]()
        groups.reverse()
        while let group = groups.popLast() { parts += group.parts(limits, reader: &reader) }
        return parts
    }

    private func groups(of rows: StoredRows, _ isCancelled: () -> Bool) throws -> [FileGroup] {
        if partitions.isEmpty, !division.hasKey || rows.count == 0 {
            let spans = rows.blocks.map {
                RowSpan(block: $0, range: $0.bytes.indices, rowCount: $0.rowCount)
            }
            return [FileGroup(directory: "", partition: 0, spans: spans, rowCount: rows.count)]
        }

        let text = SparkText(timeZone: options["timezone"] ?? options.timeZone)
        let isKey = rows.types.indices.map { $0 >= fields.count || partitions.contains($0) }
        let grouper = FileGrouper(isKey: isKey) { key in
            var reader = ValueReader(key)
            let directory = directory(reading: &reader, text)
            let number = division.hasKey ? reader.integer() ?? 0 : 0
            return (directory, Int(number) % division.count)
        }

        for block in rows.blocks {
            if isCancelled() { throw HostError.interrupted }
            try grouper.add(block)
        }
        return try grouper.finish()
    }

    /// - Parameter key: Has the partition columns in the order of a row.
    private func directory(reading key: inout ValueReader, _ text: SparkText) -> String {
        var values: [Int: SQLValue] = [:]
        for index in partitions.sorted() { values[index] = key.value(fields[index].type) }

        return partitions.map { index in
            let field = fields[index]
            let value = values[index] ?? .null
            return HiveDirectory.sparkName(
                column: field.name, value: value == .null ? nil : text.show(value, field.type))
                + "/"
        }.joined()
    }

    /// Writes large files one at a time with all threads, and the others with one thread each.
    /// - Parameters:
    ///   - location: The address of `store`.
    ///   - isCancelled: Is called from several threads, and so is `didWrite`.
    func write(
        _ files: [(path: String, part: FilePart)], to store: any ManagedFileStore,
        at location: FileAddress, isCancelled: () -> Bool, didWrite: (String) -> Void = { _ in }
    ) throws {
        let threads = min(threads, Self.threadsMax, files.reduce(0) { $0 + $1.part.pieces.count })
        let encoders = try (0..<threads).map { _ in try contents() }
        // Only one large object at a time fits in memory.
        let share =
            address.bucket == nil ? files.reduce(0) { $0 + $1.part.byteCount } / max(threads, 1) : 0
        func isLarge(_ part: FilePart) -> Bool { part.pieces.count > 1 && part.byteCount > share }
        func write(_ index: Int, to store: any ManagedFileStore, with own: [FileContents]) throws {
            let (path, part) = files[index]
            try store.write(path, expectedBytes: { part.byteCount }) { output in
                try FileContents.write(part.pieces, with: own, to: output, isCancelled: isCancelled)
            }
            didWrite(path)
        }
        for index in files.indices where isLarge(files[index].part) {
            try write(index, to: store, with: encoders)
        }
        let small = files.indices.filter { !isLarge(files[$0].part) }
        let count = min(threads, small.count)
        let next = Atomic(0)
        try LaneThreads.runEach(of: count) { thread in
            do {
                // A store belongs to one thread.
                let own = count == 1 ? store : try self.store(at: location)
                while case let index = next.add(1, ordering: .relaxed).oldValue, index < small.count
                {
                    try write(small[index], to: own, with: [encoders[thread]])
                }
            } catch {
                next.store(small.count, ordering: .relaxed)
                throw error
            }
        }
    }
}

extension LaneThreads {
    /// Makes the calls in parallel, and throws the error of the first one that fails.
    static func runEach(of count: Int, _ body: (Int) throws -> Void) throws {
        let failures = Mutex([(any Error)?](repeating: nil, count: count))
        LaneThreads(threads: count).run(count, isLarge: true) { index in
            do { try body(index) } catch { failures.withLock { $0[index] = error } }
        }
        for case let failure? in failures.withLock({ $0 }) { throw failure }
    }
}
