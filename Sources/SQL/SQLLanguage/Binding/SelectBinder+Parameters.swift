/// The `FROM` clause of a subquery, if it reads columns of the enclosing query. Its relation is
/// added when their values are known.
enum CorrelatedSource {
    case query(SelectBinder)
    /// The argument is an expression of the parameters.
    case unnest(BoundExpression, withOrdinality: Bool)
    /// A set operation, and the values of the enclosing query that its operands read.
    case set(
        [SelectBinder], QuerySyntax.SetOperator, keepsDuplicates: Bool,
        parameters: IndexedSet<BoundExpression>, SourcePosition)
}

extension QueryBinder {
    /// Binds the `FROM` clause of a subquery. One derived table or one `UNNEST` may be correlated.
    func subquerySource(
        _ table: TableSyntax
    ) throws(ScriptError) -> (Source, CorrelatedSource?, parameters: IndexedSet<BoundExpression>) {
        let correlated: CorrelatedSource
        let fields: [SQLField]
        let parameters: IndexedSet<BoundExpression>
        switch table.kind {
        case .query(let query):
            let select = try self.select(query, isSubquery: true)
            guard !select.parameters.elements.isEmpty else {
                return (try aliased(Source(select.finish()), as: table), nil, IndexedSet())
            }
            correlated = .query(select)
            parameters = select.parameters
            fields = zip(select.names, select.outputs).map { SQLField($0, $1.type) }
        case .function(let name, let syntax, let numbers) where name.text.uppercased() == "UNNEST":
            let select = SelectBinder(
                self, Source(Self.singleRow), at: table.position, isSubquery: true)
            // This clause stops at a subquery, so that no subquery is bound twice.
            let bound = Result { () throws(ScriptError) in
                try select.bind(syntax, in: .outerUnnest)
            }
            if select.parameters.elements.isEmpty { return (try source(table), nil, IndexedSet()) }
            let arguments = try bound.get()
            fields =
                try Self.unnested(arguments, name: table.alias?.text, at: name.position)
                + (numbers ? [SQLField("ORDINALITY", .int)] : [])
            correlated = .unnest(arguments[0], withOrdinality: numbers)
            parameters = select.parameters
        default: return (try source(table), nil, IndexedSet())
        }
        let placeholder = Relation(.values([]), fields: fields)
        return (try aliased(Source(placeholder), as: table), correlated, parameters)
    }

    /// Binds a set operation in a subquery. Each operand may be correlated.
    func subquerySet(
        _ operands: [QuerySyntax], by kind: QuerySyntax.SetOperator, keepsDuplicates: Bool,
        at position: SourcePosition
    ) throws(ScriptError) -> (Source, CorrelatedSource?, parameters: IndexedSet<BoundExpression>) {
        var selects = [SelectBinder]()
        var parameters = IndexedSet<BoundExpression>()
        var types: [SQLType]?
        for operand in operands {
            let select = try self.select(operand, keepsOrder: true, isSubquery: true)
            for value in select.parameters.elements { parameters.index(adding: value) }
            types = try unify(
                types, select.outputs.map(\.type), in: kind.rawValue, at: operand.position)
            selects.append(select)
        }
        if parameters.elements.isEmpty {
            let inputs = try selects.map { select throws(ScriptError) in
                (relation: try select.finish(), position: select.position)
            }
            let rows = try combine(inputs, by: kind, keepsDuplicates: keepsDuplicates, at: position)
            return (Source(rows), nil, parameters)
        }
        let fields = zip(selects[0].names, types ?? []).map { SQLField($0, $1) }
        return (
            Source(Relation(.values([]), fields: fields)),
            .set(selects, kind, keepsDuplicates: keepsDuplicates, parameters: parameters, position),
            parameters
        )
    }
}

// Columns of the enclosing query outside a subquery's WHERE clause.
extension SelectBinder {
    /// Replaces the placeholder of a correlated `FROM` clause, and adds the conditions that select
    /// the rows for one row of the enclosing query.
    func attachSource(domain: () throws(ScriptError) -> Relation) throws(ScriptError) {
        guard let source = correlatedSource else { return }
        let fields = rows.fields
        var inner: Subquery.Rows
        switch source {
        case .set(let selects, let kind, let keepsDuplicates, let used, let place):
            let values = try domain()
            let inputs = try selects.map { select throws(ScriptError) in
                (
                    relation: try keyedRows(of: select, for: used, in: values),
                    position: select.position
                )
            }
            let rows = try binder.combine(
                inputs, by: kind, keepsDuplicates: keepsDuplicates, at: place)
            inner = try linked(rows, width: fields.count)
        case .query(let select) where dialect.hasExtendedCorrelation && select.isGlobalAggregate:
            let rows = try keyedRows(of: select, for: select.parameters, in: try domain())
            inner = try linked(rows, width: fields.count)
        case .query(let select):
            guard !select.isGlobalAggregate else {
                throw ScriptError(
                    "a correlated subquery in FROM that aggregates all rows is not supported; add "
                        + "GROUP BY, or use it as a scalar subquery", at: select.position)
            }
            inner = try select.finish(as: .derived) { () throws(ScriptError) in
                var values = RelationBuilder(try domain(), at: position)
                try values.project(Array(values.columns[..<select.parameters.elements.count]))
                try values.removeDuplicates()
                return values.relation
            }
        case .unnest(let argument, let withOrdinality):
            var values = RelationBuilder(try domain(), at: position)
            let keys = values.columns
            try values.append(
                .tableFunction(
                    .unnest(withOrdinality: withOrdinality),
                    arguments: [argument.replacingColumns { index, _ in keys[-1 - index] }],
                    isOuter: false), fields)
            inner = Subquery.Rows(
                relation: values.relation, values: Array(values.columns[keys.count...]))
            inner.conditions = try keys.enumerated().map { index, key throws(ScriptError) in
                try Functions.resolve("IS NOT DISTINCT FROM", [.column(-1 - index, key.type), key])
            }
        }
        rows = RelationBuilder(inner.relation, at: position)
        try rows.project(inner.values + rows.columns, names: fields.map(\.name))
        conditions += inner.conditions.map {
            $0.replacingColumns { .column($0 < 0 ? $0 : fields.count + $0, $1) }
        }
    }

    /// The rows of a subquery for each distinct value of the parameters, followed by that value.
    /// - Parameter domain: starts with one column for each of `parameters`.
    private func keyedRows(
        of select: SelectBinder, for parameters: IndexedSet<BoundExpression>, in domain: Relation
    ) throws(ScriptError) -> Relation {
        let enclosing = SelectBinder(binder, domain, at: position)
        let keys = Array(enclosing.rows.columns[..<parameters.elements.count])
        try enclosing.rows.project(keys)
        try enclosing.rows.removeDuplicates()
        let operands = select.parameters.elements.compactMap(parameters.index(of:)).map { keys[$0] }
        let values = try enclosing.join(lateral: select, operands)
        try enclosing.rows.project(values + keys)
        return enclosing.rows.relation
    }

    /// Rows whose columns after the first `width` must equal the parameters.
    private func linked(_ relation: Relation, width: Int) throws(ScriptError) -> Subquery.Rows {
        let columns = RelationBuilder(relation, at: position).columns
        let conditions = try columns[width...].enumerated().map { index, key throws(ScriptError) in
            try Functions.resolve("IS NOT DISTINCT FROM", [.column(-1 - index, key.type), key])
        }
        return Subquery.Rows(
            relation: relation, conditions: conditions, values: Array(columns[..<width]))
    }

    /// Whether the clauses after `WHERE` need the parameters as columns. An aggregate of all rows
    /// needs them only in its calls, because the enclosing query computes the rest.
    var laterClausesUseParameters: Bool {
        let keys = (groups?.keys.elements ?? []) + (groups?.window.map { [$0.time] } ?? [])
        let all = outputs + having + qualify + ordering.values + keys
        return (isGlobalAggregate ? groupCalls : all).contains(where: \.usesParameters)
    }

    /// Makes the clauses after `WHERE` read the parameters from the columns that start at `first`.
    func replaceParameters(from first: Int) {
        let isGlobal = isGlobalAggregate
        func replace(_ value: BoundExpression) -> BoundExpression {
            guard value.usesParameters else { return value }
            guard isGlobal, value.deferredIndex == nil else {
                return value.replacingColumns { .column($0 < 0 ? first - 1 - $0 : $0, $1) }
            }
            return BoundExpression(value.kind, value.operands.map(replace), type: value.type)
        }
        outputs = outputs.map(replace)
        having = having.map(replace)
        qualify = qualify.map(replace)
        ordering.values = ordering.values.map(replace)
        guard var groups else { return }
        var keys = IndexedSet<BoundExpression>()
        for key in groups.keys.elements { keys.index(adding: replace(key)) }
        groups.keys = keys
        if let time = groups.window?.time { groups.window?.time = replace(time) }
        self.groups = groups
    }

    /// An aggregate of only the enclosing query's columns belongs to that query, as the standard
    /// requires. It then becomes one parameter.
    /// - Parameter earlier: the parameters before the call was bound.
    func liftingOuterAggregate(
        _ call: BoundExpression, earlier: IndexedSet<BoundExpression>
    ) throws(ScriptError) -> BoundExpression {
        guard isSubquery, !parameters.elements.isEmpty, let outer = binder.outer else {
            return call
        }
        let found = deferredNodes(in: [call]) { if case .aggregate = $0 { true } else { false } }
        guard found.contains(where: \.usesParameters), call.usedColumns.allSatisfy({ $0 < 0 }),
            found.allSatisfy({ $0.usesParameters })
        else { return call }
        func lift(_ value: BoundExpression) throws(ScriptError) -> BoundExpression {
            if let index = value.columnIndex { return parameters.elements[-1 - index] }
            let operands = try value.operands.map(lift)
            guard let item = deferredItem(value) else {
                return BoundExpression(value.kind, operands, type: value.type)
            }
            guard case .aggregate = item, outer.clause.allowsAggregates,
                !operands.contains(where: { $0.usesParameters || $0.hasDeferred })
            else {
                throw ScriptError(
                    "an aggregate of only the enclosing query's columns belongs to that query, "
                        + "which cannot compute it here; compute it in a view")
            }
            return outer.deferring(item, operands, type: value.type, at: positions[value])
        }
        let lifted = try lift(call)
        parameters = earlier
        return .column(-1 - parameters.index(adding: lifted), call.type)
    }
}

extension BoundExpression {
    /// Whether an expression of a subquery reads a value of the enclosing query.
    var usesParameters: Bool { usedColumns.contains { $0 < 0 } }
}
