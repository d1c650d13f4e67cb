internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams

/// Rewrites small and heavily deleted data files, and merges delete files.
struct Compaction {
    /// This many files of similar size are merged, so that a row is rewritten only a few times.
    private static let fanIn = 8
    private static let sizeClasses = [128 << 10, 1 << 20, 8 << 20]
    /// About how much goes into one new file, and how much one commit rewrites.
    private static let bytesMax = (file: 64 << 20, commit: 256 << 20)

    let files: TableFiles
    let options: ParquetOptions
    let context: ConnectorContext
    /// As in `SinkState`. Merging those files would make their rows look current.
    let outdatedThrough: Int?

    /// Writes the new files. The edit is empty if nothing is due.
    func run(_ contents: inout TableContents) throws -> FileEdit {
        let live = contents.live.map(\.file)
        var edit = FileEdit(isRewrite: true)
        var budget = Self.bytesMax.commit
        // Equality deletes would not apply to a rewritten file.
        guard !live.contains(where: { $0.kind == .equalityDeletes }) else { return edit }
        let deleted = try contents.deletedRows(in: files)
        let outdated = Set(
            contents.live.filter { $0.sequence <= outdatedThrough ?? -1 }.map(\.file.path))
        for (_, all) in Dictionary(grouping: live, by: \.partition) where budget > 0 {
            let data = all.filter { $0.kind == .data }
            let deletes = all.filter { $0.kind != .data }
            var removed = data.filter { deleted[$0.path]?.count == $0.rows }
            let current = data.filter { !outdated.contains($0.path) }
            for group in Self.groups(of: current, deleted: deleted) where budget > 0 {
                edit.added += try merge(group, without: deleted)
                removed += group
                budget -= group.reduce(0) { $0 + $1.size }
            }
            edit.removed += removed
            guard
                deletes.count >= Self.fanIn
                    || removed.contains(where: { deleted[$0.path] != nil })
            else { continue }
            let gone = Set(removed.map(\.path))
            let rest = data.filter { !gone.contains($0.path) }.compactMap { file in
                deleted[file.path].map { (file, $0.rows) }
            }
            edit.added += try PositionDeletes.write(rest, to: files)
            edit.removed += deletes
        }
        return edit
    }

    /// The files of one partition that become one file each.
    private static func groups(of data: [ContentFile], deleted: [String: RowSet]) -> [[ContentFile]]
    {
        var groups: [[ContentFile]] = []
        func sizeClass(_ file: ContentFile) -> Int? { sizeClasses.firstIndex { file.size < $0 } }
        for (layout, similar) in Dictionary(grouping: data, by: \.layout) where layout != nil {
            let classes = Dictionary(grouping: similar, by: sizeClass)
            var size = bytesMax.file
            for file in similar {
                let gone = deleted[file.path]?.count ?? 0
                let isCrowded =
                    sizeClass(file) != nil && classes[sizeClass(file), default: []].count >= fanIn
                guard gone < file.rows, isCrowded || 2 * gone >= file.rows else { continue }
                if size >= bytesMax.file {
                    groups = groups + [[]]
                    size = 0
                }
                groups[groups.count - 1].append(file)
                size += file.size
            }
        }
        return groups
    }

    private func merge(_ group: [ContentFile], without deleted: [String: RowSet]) throws
        -> [ContentFile]
    {
        var writer: TableFileWriter?
        for file in group {
            try context.checkRunning()
            let gone = deleted[file.path] ?? RowSet()
            try files.withParquet(file) { parquet in
                writer =
                    try writer
                    ?? TableFileWriter(
                        parquet.fields.map { ($0.column, $0.column) }, options: options)
                try writer?.copy(parquet) { !gone.contains($0) }
            }
        }
        guard let writer, let layout = group[0].layout else { return [] }
        return [try files.writeData(writer.finish(), layout: layout, partition: group[0].partition)]
    }
}

extension TableFiles {
    /// - Parameter layout: is the same for files with the same columns. It has no hyphen.
    func writeData(_ file: TableFileWriter.File, layout: String, partition: Partition) throws
        -> ContentFile
    {
        let path = try write(
            "data/millrace-\(layout)-\(Uuid.random().standardText).parquet", file.bytes)
        return try ContentFile(file, kind: .data, path: path, partition: partition)
    }
}

extension ContentFile {
    /// As given to `writeData`; nil for a file of another engine.
    fileprivate var layout: String? {
        let words = path[(path.lastIndex(of: "/") ?? path.startIndex)...].split(
            separator: "-", maxSplits: 2)
        return words.count == 3 && words[0] == "/millrace" ? String(words[1]) : nil
    }
}
