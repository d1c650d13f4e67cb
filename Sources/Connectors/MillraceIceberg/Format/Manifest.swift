package import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams

/// A data file or a delete file.
package struct ContentFile {
    enum Kind: Int { case data, positionDeletes, equalityDeletes }

    let kind: Kind
    package let path: String
    package let partition: Partition
    package let rows: Int
    package let size: Int
    /// Its manifest record without the partition, as JSON text, which is smaller than a tree.
    private let record: [UInt8]

    init(_ json: JSONTree, partition: Partition) throws {
        guard let kind = Kind(rawValue: json[int: "content"] ?? 0) else {
            throw damage("a file has an unknown content type")
        }
        self.kind = kind
        self.partition = partition
        path = try json.requiredText("file_path")
        rows = try json.count("record_count", limit: Int(UInt32.max))
        size = try json.count("file_size_in_bytes", limit: 1 << 42)
        record =
            ManifestSchemas.restrict(json, to: ManifestSchemas.fileFields).setting([
                "content": kind.rawValue
            ]).bytes
    }

    init(_ file: TableFileWriter.File, kind: Kind, path: String, partition: Partition) throws {
        let columns = file.statistics.prefix(100)
        let bounds = columns.map { ColumnBounds.range($0, truncates: kind == .data) }
        func byID(_ value: (Int) -> (any DocumentValue)?) -> [JSONTree] {
            columns.indices.compactMap { index in
                value(index).map {
                    object(["key": Int(columns[index].column.fieldID ?? 0), "value": $0])
                }
            }
        }
        let json = object([
            "content": kind.rawValue, "file_path": path, "file_format": "PARQUET",
            "record_count": file.rows, "file_size_in_bytes": file.bytes.count,
            "value_counts": byID { _ in file.rows },
            "null_value_counts": byID { columns[$0].nulls },
            "lower_bounds": byID { bounds[$0].map { Base64.encode($0.lower) } },
            "upper_bounds": byID { bounds[$0].map { Base64.encode($0.upper) } },
        ])
        try self.init(json, partition: partition)
    }

    /// Its record with the partition, for another process.
    func portable() throws -> JSONTree {
        try JSONTree(document: record, path)
            .setting(["spec": partition.specID, "values": partition.values.map(\.tree)])
    }

    func json(_ spec: PartitionSpec) throws -> JSONTree {
        guard spec.fields.count == partition.values.count else {
            throw damage("\(path) has an invalid partition")
        }
        let values = zip(spec.fields, partition.values).reduce(object([:])) {
            $0.setting([$1.0.name: $1.0.tree(of: $1.1)])
        }
        return try JSONTree(document: record, path).setting(["partition": values])
    }
}

/// A list of files with one partition spec: either data files or delete files.
package struct Manifest {
    package enum Status: Int, CaseIterable { case existing, added, deleted }

    package struct Entry {
        package var status: Status
        package var snapshotID: Int
        package let sequence: Int
        let fileSequence: Int
        package let file: ContentFile
    }

    /// Manifests of one group can be merged.
    struct Group: Hashable {
        let specID: Int
        let isData: Bool
    }

    package let path: String
    let group: Group
    package let entries: [Entry]
    /// Its record in a manifest list.
    let listed: JSONTree

    package var live: [Entry] { entries.filter { $0.status != .deleted } }

    package static func list(of snapshot: JSONTree?, in files: TableFiles) throws -> [JSONTree] {
        guard let snapshot else { return [] }
        let path = try snapshot.requiredText("manifest-list")
        let records = try AvroContainer.decode(files.read(path), name: path)
        // A file that is cut off after its header is valid Avro.
        guard !records.isEmpty || snapshot["summary"]?["total-data-files"]?.text ?? "0" == "0"
        else {
            throw damage("\(path) is truncated")
        }
        return records
    }

    /// Reads a manifest. One from format version 1 has no sequence numbers.
    package init(_ listed: JSONTree, in files: TableFiles) throws {
        let specID = try listed.count("partition_spec_id")
        let sequence = listed[int: "sequence_number"] ?? 0
        path = try listed.requiredText("manifest_path")
        group = Group(specID: specID, isData: listed[int: "content"] ?? 0 == 0)
        let bytes = try files.read(path)
        guard bytes.count >= listed[int: "manifest_length"] ?? 0 else {
            throw damage("\(path) is truncated")
        }
        entries = try AvroContainer.decode(bytes, name: path).map { [path] entry in
            guard let status = entry[int: "status"].flatMap(Status.init),
                let file = entry["data_file"],
                let values = file["partition"]?.members?.map({ PartitionValue($0.value) }),
                let snapshotID = entry[int: "snapshot_id"] ?? listed[int: "added_snapshot_id"]
            else { throw damage("\(path) is not a manifest") }
            return Entry(
                status: status, snapshotID: snapshotID,
                sequence: entry[int: "sequence_number"] ?? sequence,
                fileSequence: entry[int: "file_sequence_number"] ?? sequence,
                file: try ContentFile(file, partition: Partition(specID: specID, values: values)))
        }
        let known = ManifestSchemas.restrict(listed, to: ManifestSchemas.list[list: "fields"])
        self.listed = Self.complete(known, entries, group, sequence: sequence)
    }

    /// Writes a manifest for the table's next snapshot.
    init(
        _ entries: [Entry], _ group: Group, snapshotID: Int, of table: TableMetadata,
        in files: TableFiles
    ) throws {
        let spec = try PartitionSpec(group.specID, of: table)
        let records = try entries.map {
            object([
                "status": $0.status.rawValue, "snapshot_id": $0.snapshotID,
                "sequence_number": $0.sequence,
                "file_sequence_number": $0.fileSequence, "data_file": try $0.file.json(spec),
            ])
        }
        let bytes = try AvroContainer.encode(
            records, schema: ManifestSchemas.entry(spec),
            metadata: [
                "schema": table.schema.serialized,
                "schema-id": "\(table.schema[int: "schema-id"] ?? 0)",
                "partition-spec": spec.json.serialized, "partition-spec-id": "\(spec.id)",
                "format-version": "2", "content": group.isData ? "data" : "deletes",
            ])
        self.entries = entries
        self.group = group
        path = try files.write("metadata/\(Uuid.random().standardText)-m0.avro", bytes)
        let ranges = spec.fields.enumerated().map { index, field in
            field.summary(of: entries.map { $0.file.partition.values[index] })
        }
        let known = object([
            "manifest_path": path, "manifest_length": bytes.count, "partition_spec_id": spec.id,
            "added_snapshot_id": snapshotID, "partitions": ranges,
        ])
        listed = Self.complete(known, entries, group, sequence: table.lastSequence + 1)
    }

    private static func complete(
        _ listed: JSONTree, _ entries: [Entry], _ group: Group, sequence: Int
    ) -> JSONTree {
        let oldest = entries.filter { $0.status != .deleted }.map(\.sequence).min() ?? sequence
        let start = listed.setting([
            "content": group.isData ? 0 : 1, "sequence_number": sequence,
            "min_sequence_number": oldest,
        ])
        return Status.allCases.reduce(start) { listed, status in
            let rows = entries.filter { $0.status == status }.map(\.file.rows)
            return listed.setting([
                "\(status)_files_count": rows.count,
                "\(status)_rows_count": rows.reduce(0, +) as Int,
            ])
        }
    }
}
