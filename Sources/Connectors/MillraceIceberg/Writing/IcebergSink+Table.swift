internal import MillraceBase
internal import MillraceStreams

// Creating a table, and checking an existing one.
extension IcebergSink {
    private static let initialProperties = [
        "write.metadata.delete-after-commit.enabled": "true",
        "write.metadata.previous-versions-max": "20",
        SnapshotExpiry.countProperty: "1000",
    ]

    /// Makes the table ready for the rows.
    func prepare(in catalog: any TableCatalog, for rows: RowSchema) throws -> (
        TableMetadata, SchemaMerge
    ) {
        for _ in 0..<20 {
            guard let table = try catalog.load() else {
                try catalog.create(newTable(for: rows))
                continue
            }
            let merge = try SchemaMerge(rows, into: table.schema, lastID: table.lastColumnID)
            try check(table, merge)
            let changed = properties.filter { table[property: $0.key] != $0.value }
            guard merge.isChanged || !changed.isEmpty else { return (table, merge) }
            _ = try catalog.commit(
                TableChange(schema: merge.isChanged ? merge : nil, properties: changed), on: table)
        }
        throw ConnectorError(
            "the catalog does not keep the columns and properties of \(database).\(table); stop "
                + "other writers that change them"
        )
    }

    private func newTable(for rows: RowSchema) throws -> NewTable {
        let schema = try SchemaMerge(new: rows, key: mode.key)
        let fields = zip(1000..., partitionBy).map { (id: Int, field) in
            var name = field.column
            while field.transform != .identity, rows.index(of: name) != nil {
                name += "_\(field.transform)"
            }
            return object([
                "name": name, "transform": field.transform.rawValue,
                "source-id": schema.id(of: field.column), "field-id": id,
            ])
        }
        return NewTable(
            schema: schema, partitionFields: fields,
            properties: Self.initialProperties.merging(properties) { $1 })
    }

    private func check(_ table: TableMetadata, _ merge: SchemaMerge) throws {
        func name(_ id: Int?) -> String {
            merge.schema[list: "fields"].first { $0[int: "id"] == id }?["name"]?.text
                ?? "a nested field"
        }
        let key = table.schema[list: "identifier-field-ids"].compactMap(\.integer).map { Int($0) }
        guard key.isEmpty || Set(key) == Set(mode.key.compactMap(merge.id)) else {
            throw refusal(
                "the Iceberg table has the key (\(key.map(name).joined(separator: ", "))); "
                    + "declare the same key, or write to another table"
            )
        }
        if let added = mode.key.first(where: { merge.id(of: $0) ?? 0 > table.lastColumnID }) {
            throw refusal(
                "the Iceberg table lacks the key column '\(added)'; correct the key, or write to "
                    + "another table"
            )
        }
        let actual = try PartitionSpec(table.specID, of: table).fields.map {
            "\($0.transform)(\(name($0.sourceID)))"
        }
        let wanted = partitionBy.map { "\($0.transform)(\(name(merge.id(of: $0.column))))" }
        guard wanted.isEmpty || wanted == actual else {
            let found =
                actual.isEmpty
                ? "not partitioned" : "partitioned by " + actual.joined(separator: ", ")
            throw refusal(
                "the Iceberg table is \(found); remove the sink's partitioning, or write to "
                    + "another table"
            )
        }
    }
}
