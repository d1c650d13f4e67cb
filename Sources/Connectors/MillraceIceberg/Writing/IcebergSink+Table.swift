internal import MillraceBase
package import MillraceConnectors
package import MillraceStreams

// Creating a table, and checking an existing one.
extension IcebergSink: CheckedConnector {
    package func check(_ context: ConnectorContext) throws {
        try check(context, stores: stores(context))
    }

    /// - Parameter stores: opens the files under an absolute path or a URL.
    package func check(
        _ context: ConnectorContext, stores: @escaping (String) throws -> any ManagedFileStore
    ) throws {
        let rows = try rows(in: context)
        let tables = try catalog.open(
            database: database, table: table, context: context, isReadOnly: true, stores: stores)
        if let current = try tables.load() { _ = try merge(rows, into: current, context) }
    }

    func rows(in context: ConnectorContext) throws -> RowSchema {
        guard let rows = context.schema else { throw refusal("an Iceberg sink requires rows") }
        if let problem = problem(with: rows) { throw refusal(problem) }
        return rows
    }

    func columnsProperty(_ context: ConnectorContext) -> String {
        "millrace.columns.\(queryID ?? "\(context.job).\(context.name)")"
    }

    private func merge(_ rows: RowSchema, into table: TableMetadata, _ context: ConnectorContext)
        throws -> SchemaMerge
    {
        let merge = try SchemaMerge(
            rows, into: table.schema, lastID: table.lastColumnID,
            known: ColumnIDs(table, property: columnsProperty(context)))
        try checkLayout(of: table, merge)
        return merge
    }

    /// Makes the table ready for the rows. It changes nothing if a copy cannot continue there.
    func prepare(
        in catalog: any TableCatalog, for rows: RowSchema, context: ConnectorContext,
        contents: inout TableContents, stores: @escaping TableFiles.Opener
    ) throws -> (TableMetadata, SchemaMerge) {
        let copy = context.runner.copy
        let columnsKey = columnsProperty(context)
        for _ in 0..<20 {
            guard let table = try catalog.load() else {
                if let resync = copy?.resync, resync.isComplete, resync.start > 0 {
                    throw SinkProgress.incomplete(context)
                }
                try catalog.create(newTable(for: rows))
                continue
            }
            let merge = try merge(rows, into: table, context)
            let progress = try copy.map {
                try SinkProgress(
                    table, $0.partition, contents: &contents,
                    files: TableFiles(at: table.location, open: stores), context: context)
            }
            if let name = merge.dropped.first {
                let cause = "the column '\(name)' was dropped from the Iceberg table"
                if let progress, !progress.startsResync, progress.history.state != nil {
                    throw refusal("\(cause); \(context.resyncAdvice)")
                }
                if copy == nil {
                    context.warn("\(cause); it is added again, with NULL in old rows")
                }
            }
            var wanted = properties
            if context.runner.isContinuous || copy != nil || queryID != nil
                || table[property: columnsKey] != nil
            {
                wanted[columnsKey] = merge.ids.tree.serialized
            }
            let changed = wanted.filter { table[property: $0.key] != $0.value }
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
            while field.transform != .plain(.identity), rows.index(of: name) != nil {
                name += "_\(field.transform.suffix)"
            }
            return object([
                "name": name, "transform": field.transform.description,
                "source-id": schema.id(of: field.column), "field-id": id,
            ])
        }
        return NewTable(
            schema: schema, partitionFields: fields,
            properties: NewTable.initialProperties.merging(properties) { $1 })
    }

    private func checkLayout(of table: TableMetadata, _ merge: SchemaMerge) throws {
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
