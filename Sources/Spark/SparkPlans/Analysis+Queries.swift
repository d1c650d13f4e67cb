internal import SQLLanguage
internal import SparkWire

// SQL, views and subqueries.
extension Analysis: SparkCatalog, SparkEvaluator {
    /// The rows of a table, and the parts of its complete name that precede its own.
    typealias NamedTable = (rows: DataFrame, namespace: [String])

    func table(named name: String, version: SQLOption?) throws(ScriptError) -> (
        relation: Relation, namespace: [String]
    )? {
        do throws(SparkError) {
            let table = try reportingErrors { try findTable(named: name, version: version) }
            return table.map { ($0.rows.relation, $0.namespace) }
        } catch { throw ScriptError(error.message) }
    }

    func evaluate(_ expression: ExpressionSyntax) throws(ScriptError) -> SparkConstant {
        do throws(SparkError) {
            return try reportingErrors { () throws -> SparkConstant in
                let row = try select([expression.named("value")], over: .singleRow)
                let type = row.relation.fields[0].type
                if case .project(let values) = row.relation.kind,
                    let value = Functions.constant(values[0], in: settings)
                {
                    return SparkConstant(value, type)
                }
                // It has a subquery, or reads the clock.
                return SparkConstant(
                    try collect(row, for: "A constant").first?.first ?? .null, type)
            }
        } catch { throw ScriptError(error.message) }
    }

    var currentNamespace: [String] {
        readsSession = true
        return environment.currentNamespace
    }

    func range(start: Int64, end: Int64, step: Int64) throws(ScriptError) -> Relation {
        guard step != 0 else { throw ScriptError("the step of range must not be 0") }
        let options = [("start", start), ("end", end), ("step", step)].map {
            SQLOption($0, "\($1)")
        }
        return Relation(
            scanning: SparkConnector.range.table([SparkField("id", .bigint)], options: options))
    }

    func requiredTable(named name: String) throws -> DataFrame {
        guard let table = try findTable(named: name) else { throw missingTable(named: name) }
        return table.rows
    }

    func missingTable(named name: String) -> SparkError {
        let near = ScriptError.nearest(to: name, among: context.views.keys.sorted())
        return SparkError(
            .analysis,
            "[TABLE_OR_VIEW_NOT_FOUND] The table or view \(name.quotedName) cannot be found. "
                + (near.map { "Did you mean \($0.quotedName)?" }
                    ?? "Create it with createOrReplaceTempView or saveAsTable.")
        )
    }

    private func findTable(named name: String, version: SQLOption? = nil) throws -> NamedTable? {
        if let view = try temporaryTable(named: name) {
            guard version == nil else { throw ScriptError.timeTravel(on: name) }
            return (view, name.split(separator: ".").dropLast().map(String.init))
        }

        // The name can have a path, whose letter case matters.
        let key = "\0table \(name)" + (version.map { "\0\($0.key) \($0.value)" } ?? "")
        if let known = tables[key] { return (known, namespaces[key] ?? []) }

        var named = MessageWriter<Proto.Read.NamedTable>()
        named.add(.unparsedIdentifier, string: name)
        if let version {
            named.add(.options, key: version.key, value: version.value.utf8)
        }
        let read = MessageWriter<Proto.Read> { $0.add(.namedTable, bytes: named.bytes) }
        guard let table = try permanentTable(try ProtoMessage(read.bytes[...])) else { return nil }

        define(key, as: table.rows)
        namespaces[key] = table.namespace
        return table
    }

    /// A view or a memory table.
    func temporaryTable(named name: String) throws -> DataFrame? {
        let key = name.lowercased()
        if let known = tables[key] { return known }
        readsSession = true
        usedViews[key] = context.views[key]
        let table =
            try context.views[key].map { try resolve($0, named: key) }
            ?? environment.memoryTable(named: key)
        if let table { define(key, as: table) }
        return table
    }

    /// A table or a view of a catalog.
    func permanentTable(_ read: ProtoMessage<Proto.Read>) throws -> NamedTable? {
        guard let bytes = try environment.permanentTable(read) else { return nil }
        let relation = try ProtoMessage<Proto.Relation>(bytes[...])
        let entry = try relation.child(.subqueryAlias, as: Proto.SubqueryAlias.self)
        let rows = try opening(entry: entry) { try frame(try entry.child(.input)).dataFrame }
        return (rows, entry.strings(.qualifier))
    }

    /// Resolves a table or a view. The catalog sends its complete name as a qualified alias.
    func opening<Rows>(entry: ProtoMessage<Proto.SubqueryAlias>, _ resolve: () throws -> Rows)
        throws -> Rows
    {
        let parts = entry.strings(.qualifier) + [entry.string(.alias) ?? ""]
        return try opening(view: parts.joined(separator: "."), resolve)
    }

    private func define(_ key: String, as table: DataFrame) {
        tables[key] = table
        nullability.assume(table.schema.map(\.nullability), for: table.relation)
    }

    private func opening<Rows>(view key: String, _ resolve: () throws -> Rows) throws -> Rows {
        guard openViews.count < SQLLimits.nesting, openViews.insert(key).inserted else {
            throw SparkError(
                .analysis,
                "[RECURSIVE_VIEW] The view \(key.quotedName) reads itself, or views nest more than "
                    + "\(SQLLimits.nesting) levels. Give the new view another name.")
        }
        defer { openViews.remove(key) }
        return try resolve()
    }

    private func resolve(_ view: FramePlanner.View, named key: String) throws -> DataFrame {
        try opening(view: key) {
            switch view {
            case .frame(let bound):
                let step = try current(bound)
                let rows = step.dataFrame
                viewFrames[rows.relation] = step
                return rows
            case .query(let syntax, _):
                let rows = try frame(of: syntax.query)
                guard !syntax.columns.isEmpty else { return rows.dataFrame }
                return try renameAll(rows, to: syntax.columns.map(\.text)).dataFrame
            }
        }
    }

    /// A `FROM` item that reads a frame.
    func table(for frame: Frame) -> TableSyntax {
        let name = "\0frame \(tables.count)"
        define(name, as: frame.dataFrame)
        var table = TableSyntax(.named(Identifier(name), asOf: nil), at: ExpressionSyntax.nowhere)
        table.alias = frame.columns.first?.name.qualifier.map { Identifier($0) }
        return table
    }

    /// A query that gives the rows of a frame.
    func query(for frame: Frame) -> QuerySyntax {
        var select = SelectSyntax([ExpressionSyntax(.star([], except: []))])
        select.from = table(for: frame)
        return QuerySyntax(.select(select), at: ExpressionSyntax.nowhere)
    }

    /// A query in which a name stands for a frame.
    func frame(of query: QuerySyntax, reading input: Frame, as name: String) throws -> Frame {
        let key = name.lowercased()
        let previous = tables[key]
        defer { tables[key] = previous }
        define(key, as: input.dataFrame)
        return try frame(of: query)
    }

    func frame(of query: QuerySyntax) throws -> Frame {
        let bound = try Catalog(spark: self, settings: settings).relation(of: query)
        let relation = try nullability.derivingAvroSchemas(in: bound, warn: environment.warn)
        let schema = zip(relation.fields, nullability.columns(of: relation)).map {
            SparkField($0.name, $0.type, $1)
        }
        return Frame(relation, schema: schema)
    }

    /// The statement of a `SQL` relation; nil for other relations.
    func statement(of relation: ProtoMessage<Proto.Relation>) throws -> SparkStatement? {
        let wrapper = try relation.message(.withRelations, as: Proto.WithRelations.self)
        let root = try wrapper?.child(.root) ?? relation
        return try root.message(.sql, as: Proto.SQL.self).map(statement)
    }

    func statement(_ sql: ProtoMessage<Proto.SQL>) throws -> SparkStatement {
        let translator = translator(.singleRow)
        var parameters = SparkParameters()
        parameters.positional =
            try sql.messages(.posArgs).map { try Literal($0).syntax }
            + sql.messages(.posArguments).map(translator.expression)
        for entry in try sql.messages(.args, as: ProtoMapEntry.self) {
            parameters.named[entry.string(.key) ?? ""] = try Literal(try entry.child(.value)).syntax
        }
        for entry in try sql.messages(.namedArguments, as: ProtoMapEntry.self) {
            parameters.named[entry.string(.key) ?? ""] = try translator.operand(entry, .value)
        }
        let text = try context.variables.substitute(in: sql.string(.query) ?? "")
        return try Parser.sparkStatement(text, parameters: parameters, evaluator: self)
    }

    func sql(_ body: ProtoMessage<Proto.SQL>) throws -> Frame {
        guard case .query(let query) = try statement(body) else {
            throw SparkError(.analysis, "the statement is not a query; run it with spark.sql")
        }
        return try frame(of: query)
    }

    /// A relation with the DataFrames of its subqueries, or with those that its SQL text names.
    func withRelations(_ body: ProtoMessage<Proto.WithRelations>) throws -> Frame {
        let root = try body.child(.root, as: Proto.Relation.self)
        for reference in try body.messages(.references, as: Proto.Relation.self) {
            if root.has(.sql),
                let alias = try reference.message(.subqueryAlias, as: Proto.SubqueryAlias.self),
                let name = alias.string(.alias)
            {
                define(name.lowercased(), as: try frame(reference).dataFrame)
            } else if let planID = try reference.planID {
                references[planID] = reference
            }
        }
        return try frame(root)
    }

    func subquery(planID: Int64) throws -> QuerySyntax {
        // Without its entry, a subquery cannot refer to itself.
        guard let plan = references.removeValue(forKey: planID) else {
            throw SparkError.malformed("a subquery without its DataFrame")
        }
        defer { references[planID] = plan }
        do { return query(for: try frame(plan)) } catch {
            guard let correlated = try? correlatedQuery(plan) else { throw error }
            return correlated
        }
    }

    /// One `SELECT` for the last filters of a plan and a projection or an aggregation after them.
    /// The binder resolves their names, so they can read the columns of the enclosing query.
    private func correlatedQuery(_ plan: ProtoMessage<Proto.Relation>) throws -> QuerySyntax {
        let project = try plan.message(.project, as: Proto.Project.self)
        let aggregate = try plan.message(.aggregate, as: Proto.Aggregate.self)
        var base: ProtoMessage<Proto.Relation> =
            try project?.child(.input) ?? aggregate?.child(.input) ?? plan
        var filters: [ProtoMessage<Proto.Filter>] = []
        while let filter = try base.message(.filter, as: Proto.Filter.self) {
            filters.insert(filter, at: 0)
            base = try filter.child(.input)
        }
        let rows = try frame(base)
        let input = try copy(rows.visible, of: rows)
        let translator = translator(input)
        var select = SelectSyntax(
            try project.map { try translator.list(try $0.messages(.expressions)) }
                ?? [ExpressionSyntax(.star([], except: []))])
        if let aggregate { select = try aggregation(aggregate, input) }
        select.from = table(for: input)
        select.condition = .all(try filters.map { try translator.operand($0, .condition) })
        return QuerySyntax(.select(select), at: ExpressionSyntax.nowhere)
    }
}

extension ExpressionSyntax {
    /// The conjunction of conditions; nil if there are none.
    static func all(_ conditions: [ExpressionSyntax]) -> Self? {
        conditions.count > 1 ? Self(.operation("AND", conditions)) : conditions.first
    }
}
