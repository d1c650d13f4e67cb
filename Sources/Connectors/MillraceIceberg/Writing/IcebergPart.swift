internal import MillraceBase
internal import MillraceConnectors
package import MillraceStreams

/// What another process needs to write data files for a batch without a key. Their names are new,
/// and no reader finds them before `IcebergWriter.commit`.
package struct IcebergPart: Codable {
    /// The table's metadata, as JSON.
    let metadata: String
    /// The property with the sink's column ids.
    let columnsProperty: String

    /// - Returns: the files, as JSON.
    package func write(_ batch: SinkBatch, as rows: RowSchema, stores: @escaping TableFiles.Opener)
        throws -> [UInt8]
    {
        let table = try TableMetadata(JSONTree(document: Array(metadata.utf8), "the metadata"))
        let merge = try SchemaMerge(
            rows, into: table.schema, lastID: table.lastColumnID,
            known: ColumnIDs(table, property: columnsProperty))
        let encoder = try BatchEncoder(
            merge.columns, key: [], spec: PartitionSpec(table.specID, of: table),
            options: table.parquetOptions)
        try encoder.addRows(of: batch)

        let files = try TableFiles(at: table.location, open: stores)
        try files.usePaths(of: table)
        defer { files.discard() }
        let written = try encoder.finish().map { partition, file in
            try files.writeData(file, layout: encoder.layout, partition: partition).portable()
        }
        files.uncommitted = []
        return written.tree.bytes
    }

    /// Reads a result of `write`.
    static func files(in result: [UInt8]) throws -> [ContentFile] {
        try (JSONTree(document: result, "a worker's files").elements ?? []).map { file in
            let partition = Partition(
                specID: try file.count("spec"),
                values: file[list: "values"].map(PartitionValue.init))
            return try ContentFile(file, partition: partition)
        }
    }
}

extension TableMetadata {
    var parquetOptions: ParquetOptions {
        let codec = self[property: "write.parquet.compression-codec"]?.lowercased()
        return ParquetOptions(
            compression: codec == "zstd" ? .zstd : codec == "uncompressed" ? .uncompressed : .snappy
        )
    }
}
