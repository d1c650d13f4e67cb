internal import MillracePostgres
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Joins by processing time with a table in PostgreSQL or in files.
enum LookupJoin {
    /// Files are read into the job's state first. PostgreSQL is queried for each batch.
    static func add(
        _ relation: Relation, _ join: JoinSpec, to builder: QueryBuilder,
        secrets: @escaping @Sendable (Secret) throws -> String?
    ) throws(ScriptError) -> RowStream {
        let right = relation.inputs[1]
        guard case .scan(let table, let scanned) = right.kind, table[option: "connector"] == "jdbc"
        else { return try builder.addTemporalJoin(relation, join, times: nil) }
        guard !join.keys.isEmpty, !join.keys.contains(where: \.matchesNull) else {
            throw ScriptError(
                "a lookup join needs an equality with a column of '\(table.name.text)'")
        }
        let columns = try scanned.map { column throws(ScriptError) in
            guard case .path(let path) = column, path.count == 1,
                let type = postgresType(table.columns[path[0]].type)
            else {
                throw ScriptError(
                    "a lookup join cannot read BYTES, ROW, ARRAY or MAP columns; declare them as "
                        + "STRING"
                )
            }
            return (name: table.columns[path[0]].name, type: type)
        }
        let (jdbc, job, zone) = (
            try JDBCTable(table), builder.job.name, builder.query.settings.timeZone
        )
        return try builder.addLookup(relation, join) {
            PostgresLookup(
                jdbc.url, table: jdbc.tableName, password: jdbc.password, timeZone: zone,
                keys: join.keys.map { columns[$0.right] }, columns: columns,
                context: ConnectorContext(job: job, name: table.name.text, secrets: secrets))
        }
    }

    private static func postgresType(_ type: SQLType) -> String? {
        switch type {
        case .boolean: "boolean"
        case .tinyint, .smallint, .int, .bigint: "bigint"
        case .float: "real"
        case .double: "float8"
        case .decimal: "numeric"
        case .string: "text"
        case .date: "date"
        case .timestamp, .timestampLTZ: "timestamp"
        default: nil
        }
    }
}

extension PostgresLookup: LookupTable {}
