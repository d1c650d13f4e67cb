internal import MillraceBase

/// How a commit changes the files of a table.
struct FileEdit {
    var added: [ContentFile] = []
    var removed: [ContentFile] = []
    /// Whether the table's rows stay the same.
    var isRewrite = false
    /// The rows that the added delete files newly delete, and the index without them.
    var deletedRows: [FileRows] = []
    var index: KeyIndex?

    var operation: String {
        if isRewrite { return "replace" }
        if removed.isEmpty, deletedRows.isEmpty { return "append" }
        return added.contains { $0.kind == .data } ? "overwrite" : "delete"
    }
}

/// Writes the manifests and the manifest list of a snapshot.
struct NewSnapshot {
    /// Manifests with fewer entries are merged when there are this many of them.
    private static let small = (entries: 200, count: 8)

    let id = Int.random(in: 1 ... .max)
    private(set) var manifests: [Manifest] = []
    private(set) var json = JSONTree.null

    /// - Parameter notes: further members of the summary.
    init(
        _ edit: FileEdit, after previous: [Manifest], of table: TableMetadata, in files: TableFiles,
        notes: [String: String]
    ) throws {
        let removed = Set(edit.removed.map(\.path))
        let sequence = table.lastSequence + 1
        var pending: [Manifest.Group: [Manifest.Entry]] = [:]
        for file in edit.added {
            pending[.init(specID: file.partition.specID, isData: file.kind == .data), default: []]
                .append(
                    .init(
                        status: .added, snapshotID: id, sequence: sequence, fileSequence: sequence,
                        file: file))
        }
        let small = Dictionary(
            grouping: previous.filter { $0.entries.count < Self.small.entries }, by: \.group)
        for manifest in previous {
            let live = manifest.live
            let group = manifest.group
            let merges =
                group.specID == table.specID && manifest.entries.count < Self.small.entries
                && small[group, default: []].count >= Self.small.count
            guard merges || live.isEmpty || live.contains(where: { removed.contains($0.file.path) })
            else {
                manifests.append(manifest)
                continue
            }
            for var entry in live {
                entry.status = .existing
                if removed.contains(entry.file.path) {
                    entry.status = .deleted
                    entry.snapshotID = id
                }
                pending[group, default: []].append(entry)
            }
        }
        for (group, entries) in pending {
            for start in stride(from: 0, to: entries.count, by: 2 * Self.small.entries) {
                let part = Array(entries[start...].prefix(2 * Self.small.entries))
                manifests.append(try Manifest(part, group, snapshotID: id, of: table, in: files))
            }
        }
        let list = try AvroContainer.encode(
            manifests.map(\.listed), schema: ManifestSchemas.list,
            metadata: [
                "snapshot-id": "\(id)", "sequence-number": "\(sequence)", "format-version": "2",
            ])
        let path = try files.write("metadata/snap-\(id)-1-\(Uuid.random().standardText).avro", list)
        json = object([
            "snapshot-id": id, "parent-snapshot-id": table.snapshotID, "sequence-number": sequence,
            "timestamp-ms": table.nextTime, "manifest-list": path,
            "schema-id": table.schema["schema-id"],
            "summary": summary(edit).merging(notes) { $1 },
        ])
    }

    private func summary(_ edit: FileEdit) -> [String: String] {
        var counts = [
            "total-data-files": 0, "total-records": 0, "total-delete-files": 0,
            "total-position-deletes": 0, "total-equality-deletes": 0, "total-files-size": 0,
        ]
        let all = manifests.flatMap(\.live).map(\.file)
        for (prefix, files) in [("added", edit.added), ("removed", edit.removed), ("total", all)] {
            for file in files {
                let word = prefix == "removed" && file.kind == .data ? "deleted" : prefix
                let rows = ["records", "position-deletes", "equality-deletes"][file.kind.rawValue]
                counts["\(word)-\(file.kind == .data ? "data" : "delete")-files", default: 0] += 1
                counts["\(word)-\(rows)", default: 0] += file.rows
                counts["\(prefix)-files-size", default: 0] += file.size
            }
        }
        return counts.mapValues { "\($0)" }.merging(["operation": edit.operation]) { $1 }
    }
}
