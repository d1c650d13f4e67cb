// INSERT and CREATE TABLE … AS.
extension ScriptSession {
    func output(_ insert: InsertSyntax) throws(ScriptError) -> QueryPlan.Output {
        let relation = try QueryBinder(catalog: catalog).bind(insert.query)
        try Catalog.checkDistinct(insert.columns)
        guard let entry = catalog.entries[insert.table.text], !entry.isInferred else {
            return try topicOutput(insert, relation)
        }
        let hinted = try catalog.applying(insert.options, to: entry, named: insert.table)
        guard let table = hinted.table else {
            throw ScriptError(
                "'\(insert.table.text)' is a view; insert into a table", at: insert.table.position)
        }
        return .init(try assign(relation, to: table, insert), into: table)
    }

    /// Writes the query's columns to the topic of that name: as JSON, unless it has a schema.
    private func topicOutput(
        _ insert: InsertSyntax, _ relation: Relation
    ) throws(ScriptError) -> QueryPlan.Output {
        let name = insert.table
        let declared = catalog.entries.filter { !$0.value.isInferred }.keys.sorted()
        if let near = ScriptError.nearest(to: name.text, among: declared) {
            let message =
                "'\(name.text)' is not declared, so it is a topic; did you mean '\(near)'?"
            catalog.warnings.append(ScriptError(message, at: name.position))
        }
        let names =
            insert.columns.isEmpty
            ? relation.fields.map { Identifier($0.name, at: insert.query.position) }
            : insert.columns
        try Catalog.checkDistinct(names)
        var table = TableDefinition(
            name: name, columns: zip(names, relation.types).map { SQLField($0.text, $1) })
        let isHinted = insert.options.contains {
            ["format", "value.format", "topic"].contains($0.key)
        }
        let format = isHinted ? nil : try catalog.environment.registeredFormat(of: name.text)
        table.options = [
            ("connector", "kafka"), ("topic", name.text), ("format", format ?? "json"),
        ].map {
            SQLOption($0, $1, at: name.position)
        }
        table.options += insert.options
        do { _ = try catalog.environment.check(table) } catch {
            throw error.located(at: name.position)
        }
        return .init(try assign(relation, to: table, insert), into: table)
    }

    func create(
        _ syntax: CreateTableSyntax, as query: QuerySyntax, _ declaration: String
    ) throws(ScriptError) -> QueryPlan {
        guard syntax.columns.isEmpty else {
            throw ScriptError(
                "CREATE TABLE … AS takes its columns from the query; remove the column list",
                at: syntax.columns[0].name.position)
        }
        var syntax = syntax
        var entry = Catalog.Entry?.none
        let plan = try catalog.planWithCompactedTopics { () throws(ScriptError) in
            let relation = try QueryBinder(catalog: catalog).bind(query)
            syntax.columns = relation.fields.map {
                (Identifier($0.name, at: query.position), .physical($0.type, isRequired: false))
            }
            entry = try catalog.declaredTable(syntax, declaration: declaration)
            return try Planner.plan([.init(relation, into: entry?.table)], settings: settings)
        }
        catalog.entries[syntax.name.text] = entry
        return plan
    }

    /// Converts the query's columns to those of the table. Columns that are not named are NULL.
    private func assign(
        _ relation: Relation, to table: TableDefinition, _ insert: InsertSyntax
    ) throws(ScriptError) -> Relation {
        let fields = table.writtenColumns
        let named = try insert.columns.map { name throws(ScriptError) in
            try Catalog.index(of: name, in: fields)
        }
        let targets = named.isEmpty ? Array(fields.indices) : named
        guard targets.count == relation.fields.count else {
            throw ScriptError(
                "the query has \(relation.fields.count) columns, but '\(table.name.text)' takes "
                    + "\(targets.count): "
                    + targets.map { fields[$0].name }.joined(separator: ", "),
                at: insert.query.position)
        }
        var expressions = fields.map { BoundExpression.literal(.null, $0.type) }
        for (source, target) in targets.enumerated() {
            let from = relation.fields[source]
            let to = fields[target]
            guard Functions.isAssignable(from.type, to: to.type) else {
                throw ScriptError(
                    "column \(source + 1) of the query ('\(from.name)') is \(from.type), but "
                        + "'\(to.name)' of '\(table.name.text)' is \(to.type)"
                        + Functions.missingCastAdvice(from.type, to: to.type),
                    at: insert.query.position)
            }
            expressions[target] = try Functions.cast(.column(source, from.type), to: to.type)
        }
        // Sinks use the event time for their records' timestamps.
        let timed = relation.fields(of: expressions, named: fields.map(\.name))
        return Relation(
            .project(expressions), inputs: [relation], fields: timed, at: insert.table.position)
    }
}
