internal import SQLLanguage
internal import SparkPlans
internal import SparkWire
internal import Synchronization

/// The SqlCommand of `spark.sql`. It analyzes a query, and runs any other statement at once.
struct SQLStatements {
    let session: Session

    /// - Returns: the encoded Relation that the client reads the result from.
    func execute(_ command: ProtoMessage<Proto.SqlCommand>) throws(SparkError) -> [UInt8] {
        let input = try command.child(.input, as: Proto.Relation.self)
        let parsed = Result { () throws(SparkError) in try session.planner.statement(of: input) }
        if let result = try session.tableResult(of: input, parsed: parsed) { return result }
        guard let statement = try parsed.get() else {
            throw .unsupported("this form of SqlCommand", instead: "use pyspark-client 4")
        }
        guard let table = try result(of: statement, in: input) else {
            _ = try session.frame(of: input)
            return Array(input.encoded)
        }
        let data = try Arrow.encode(table.schema, rows: table.rows, timeZone: "UTC")
        return MessageWriter<Proto.Relation> {
            $0.add(.localRelation, as: Proto.LocalRelation.self) { $0.add(.data, bytes: data) }
        }.bytes
    }

    /// - Returns: nil for a query.
    private func result(of statement: SparkStatement, in input: ProtoMessage<Proto.Relation>)
        throws(SparkError) -> LocalTable?
    {
        switch statement {
        case .query: return nil
        case .createView(let view, let replaces):
            let name = view.name.text.lowercased().trimmingPrefix("global_temp.")
            let isGlobal = name.count < view.name.text.count
            try session.replacingView(String(name), isGlobal: isGlobal) { () throws(SparkError) in
                try session.planner.createView(view, from: input, replaces: replaces)
            }
        case .dropView(let name, let ifExists):
            let global = name.text.lowercased().trimmingPrefix("global_temp.")
            let isGlobal = global.count < name.text.count
            guard session.dropView(String(global), isGlobal: isGlobal) || ifExists else {
                throw SparkError(
                    .analysis,
                    "[TABLE_OR_VIEW_NOT_FOUND] the view `\(name.text)` does not exist; check the "
                        + "name or add IF EXISTS")
            }
        case .set(let key, let value): return try set(key, to: value)
        case .reset(let key): try session.data.configure { $0.reset(key) }
        case .showTables(let pattern): return tables(matching: pattern, title: "tableName")
        case .showViews(let pattern): return tables(matching: pattern, title: "viewName")
        case .describe(let query):
            return LocalTable(
                ["col_name": .string, "data_type": .string, "comment": .string],
                try session.planner.frame(of: query).schema.map {
                    [.string($0.name), .string($0.type.sparkName), .null]
                })
        case .explain(let query):
            let frame = try session.planner.frame(of: query)
            return LocalTable(
                "plan", text: try PlanAnalysis(session: session).explanation(of: frame))
        }
        return LocalTable()
    }

    private func set(_ key: String?, to value: String?) throws(SparkError) -> LocalTable {
        if let key, let value {
            try session.data.configure { config throws(SparkError) in
                try config.set(key, to: value)
            }
        }
        let pairs = key.map { [$0: session.setting($0) ?? "<undefined>"] } ?? session.configuration
        let rows = pairs.sorted { $0.key < $1.key }.map { key, text -> [SQLValue] in
            let words = ["secret", "password", "token", "access.key", "jaas"]
            let isSecret = value == nil && words.contains { key.lowercased().contains($0) }
            return [.string(key), .string(isSecret ? "*********(redacted)" : text)]
        }
        return LocalTable(["key": .string, "value": .string], rows)
    }

    private func tables(matching pattern: String?, title: String) -> LocalTable {
        LocalTable(
            ["namespace": .string, title: .string, "isTemporary": .boolean],
            session.tableNames.filter { $0.matches(pattern) }.map {
                [.string(""), .string($0), .boolean(true)]
            })
    }
}
