// The FROM clause: tables, joins and table functions.
extension QueryBinder {
    func source(_ table: TableSyntax) throws(ScriptError) -> Source {
        if let own = try dialect.source(table, in: self) {
            return try aliased(withCharLengths(own), as: table)
        }
        let result: Source
        switch table.kind {
        case .named(_, asOf: let time?):
            throw ScriptError(
                "FOR SYSTEM_TIME AS OF is supported only on the right side of an inner or left "
                    + "join", at: time.position)
        case .named(let name, nil): result = try source(named: name, options: table.options)
        case .query(let query): result = Source(try relation(of: query))
        case .match(let syntax): result = try match(syntax, at: table.position)
        case .window(let window): result = try windowTable(window)
        case .call(let name, let arguments): result = try tableCall(name, arguments)
        case .function(let name, let arguments, let withOrdinality):
            return try apply(
                (name, arguments, withOrdinality), as: table, to: Source(Self.singleRow),
                isOuter: false)
        case .join(let kind, let left, let right, let condition):
            result = try join(kind, try source(left), right, condition, at: table.position)
        }
        return try aliased(result, as: table)
    }

    func aliased(_ source: Source, as table: TableSyntax) throws(ScriptError) -> Source {
        try budget.spend(source.columns.count, at: table.position)
        return Source(source.relation, columns: try Self.renamed(source.columns, as: table))
    }

    private func source(named name: Identifier, options: [SQLOption]) throws(ScriptError) -> Source
    {
        if let relation = commonTables[name.text] {
            guard options.isEmpty else { throw Catalog.hintOnView(name) }
            return Source(relation, table: name.text)
        }
        var entry: Catalog.Entry
        do { entry = try catalog.entry(named: name) } catch {
            guard let near = ScriptError.nearest(to: name.text, among: commonTables.keys.sorted())
            else { throw error }
            throw .unknown("table", name.text, among: [near], at: name.position)
        }
        entry = try catalog.applying(options, to: entry, named: name)
        var source = Source(entry.relation, table: name.text)
        for index in source.columns.indices where entry.table != nil {
            source.columns[index].isHidden = Catalog.isHidden(source.columns[index].name)
        }
        return source
    }

    /// Applies `AS table (column, …)`.
    static func renamed(
        _ columns: [Scope.Column], as table: TableSyntax
    ) throws(ScriptError) -> [Scope.Column] {
        guard let alias = table.alias else { return columns }
        var columns = columns.filter { !$0.isMerged }
        for index in columns.indices {
            columns[index].table = alias.text
            columns[index].namespace = []
        }
        guard !table.columnAliases.isEmpty else { return columns }
        let visible = columns.indices.filter { !columns[$0].isHidden }
        try Scope.check(table.columnAliases, of: alias, count: visible.count)
        for (index, name) in zip(visible, table.columnAliases) { columns[index].name = name.text }
        return columns
    }

    // MARK: Joins

    private func join(
        _ kind: JoinSpec.Kind, _ left: Source, _ table: TableSyntax,
        _ condition: TableSyntax.JoinCondition, at position: SourcePosition
    ) throws(ScriptError) -> Source {
        var left = left
        var table = table
        var timing = JoinSpec.Timing.unlimited
        if isSpark, let applied = try applyGenerator(table, to: left, isOuter: kind == .left) {
            return try filterLateral(applied, kind, condition, at: position)
        }
        if table.isLateral {
            if case .query(let query) = table.kind {
                return try lateralJoin(kind, left, table, query, condition)
            }
            if let view = try lateralView(table, of: left, isOuter: kind == .left) { return view }
        }
        if !isSpark, case .function(let name, let arguments, let withOrdinality) = table.kind {
            let applied = try apply(
                (name, arguments, withOrdinality), as: table, to: left, isOuter: kind == .left)
            return try filterLateral(applied, kind, condition, at: position)
        }
        if case .named(let name, asOf: let time?) = table.kind, kind == .inner || kind == .left {
            let binder = SelectBinder(self, left, at: position)
            timing = .temporal(left: try binder.timeColumn(time), right: nil)
            left.relation = binder.rows.relation
            table.kind = .named(name, asOf: nil)
        }
        var right = try source(table)
        let width = left.relation.fields.count
        for index in right.columns.indices {
            right.columns[index].value = right.columns[index].value.replacingColumns {
                .column($0 + width, $1)
            }
        }
        try checkTableNames(left.columns, right.columns, at: table)
        let binder = SelectBinder(
            self, Source(left.relation, columns: left.columns + right.columns), at: position)
        var columns = binder.scope.columns
        var conditions = [BoundExpression]()
        switch condition {
        case .none: break
        case .on(let syntax):
            conditions = try binder.condition(syntax, in: kind == .inner ? .on : .outerOn).conjuncts
        case .using(let names): (columns, conditions) = try merge(names, left, right, kind)
        case .natural:
            let names = [left, right].map {
                $0.columns.filter { !$0.isHidden && !$0.isMerged }.map(\.name)
            }
            var others = Set(names[1].map(dialect.folded))
            let shared = names[0].filter { others.remove(dialect.folded($0)) != nil }.map {
                Identifier($0, at: position)
            }
            (columns, conditions) = try merge(shared, left, right, kind)
        }
        // In Spark, the columns of USING also come first in a semi-join.
        if !kind.hasRightColumns {
            columns = isSpark ? columns.dropLast(right.columns.count) : left.columns
        }
        try binder.join(kind, right.relation, where: conditions, timing: timing)
        return Source(binder.rows.relation, columns: columns)
    }

    func checkTableNames(
        _ left: [Scope.Column], _ right: [Scope.Column], at table: TableSyntax
    ) throws(ScriptError) {
        let shared = Set(left.compactMap(\.table)).intersection(right.compactMap(\.table))
        guard !dialect.allowsRepeatedTableNames, let name = shared.min() else { return }
        throw ScriptError(
            "the table name '\(name)' occurs twice in FROM; give one of them another alias",
            at: table.alias?.position ?? table.position)
    }

    /// The columns and the conditions of a join with `USING`.
    private func merge(
        _ names: [Identifier], _ left: Source, _ right: Source, _ kind: JoinSpec.Kind
    ) throws(ScriptError) -> ([Scope.Column], [BoundExpression]) {
        try Catalog.checkDistinct(names)
        let scopes = [left, right].map { Scope($0.columns, dialect: dialect) }
        var merged = [Scope.Column]()
        var conditions = [BoundExpression]()
        var paired: [BoundExpression] = []
        for name in names {
            do throws(ScriptError) {
                let sides = try scopes.map { scope throws(ScriptError) in
                    try dialect.joinColumn(named: name, in: scope)
                }
                let pair = sides.map(\.value)
                let kept = sides[kind == .right ? 1 : 0]
                paired += pair
                let keys = try CharPadding(settings: catalog.settings)
                    .padded(pair, lengths: sides.map(\.charLength))
                conditions.append(try Functions.resolve("=", keys, in: catalog.settings))
                let value =
                    kind == .full
                    ? try Functions.resolve("COALESCE", pair, in: catalog.settings) : kept.value
                let length = kind == .full ? nil : kept.charLength
                merged.append(Scope.Column(name: kept.name, value: value, charLength: length))
            } catch { throw error.located(at: name.position) }
        }
        var others = left.columns + right.columns
        let used = Set(names.map { dialect.folded($0.text) })
        for index in others.indices where used.contains(dialect.folded(others[index].name)) {
            if !isSpark || paired.contains(others[index].value) { others[index].isMerged = true }
        }
        return (merged + others, conditions)
    }

    // MARK: Table functions

    private func filterLateral(
        _ source: Source, _ kind: JoinSpec.Kind, _ condition: TableSyntax.JoinCondition,
        at position: SourcePosition
    ) throws(ScriptError) -> Source {
        let binder = SelectBinder(self, source, at: position)
        switch (kind, condition) {
        case (.inner, .none): break
        case (.inner, .on(let syntax)):
            try binder.filter(try binder.condition(syntax, in: .on).conjuncts)
        case (.left, .on(let syntax)):
            guard try binder.condition(syntax, in: .outerOn).conjuncts.isEmpty else { fallthrough }
        default:
            throw ScriptError(
                "this join with a table function is not supported; use a comma, CROSS JOIN, "
                    + "JOIN … ON or LEFT JOIN … ON TRUE", at: position)
        }
        return Source(binder.rows.relation, columns: source.columns)
    }

    private func apply(
        _ call: (name: Identifier, arguments: [ExpressionSyntax], withOrdinality: Bool),
        as table: TableSyntax, to input: Source, isOuter: Bool
    ) throws(ScriptError) -> Source {
        let binder = SelectBinder(self, input, at: call.name.position)
        if AnalyticsFunction(call.name) != nil, catalog.function(named: call.name.text) == nil {
            throw unknownTableFunction(call.name)
        }
        var arguments = try binder.bind(call.arguments, in: .tableFunction)
        let function: TableFunction
        let fields: [SQLField]
        if call.name.text.uppercased() == "UNNEST" {
            function = .unnest(withOrdinality: call.withOrdinality)
            fields =
                try Self.unnested(arguments, name: table.alias?.text, at: call.name.position)
                + (call.withOrdinality ? [SQLField("ORDINALITY", .int)] : [])
        } else {
            guard let python = catalog.function(named: call.name.text) else {
                throw unknownTableFunction(call.name)
            }
            guard python.kind == .table, !call.withOrdinality else {
                throw ScriptError(
                    python.kind == .table
                        ? "WITH ORDINALITY is supported only for UNNEST"
                        : "'\(python.name)' is not a table function; call it in SELECT, or "
                            + "annotate its result as Iterator[…]", at: call.name.position)
            }
            arguments = try binder.convert(arguments, call.arguments, for: python, call.name)
            function = .python(python.taking(arguments.map(\.type)))
            fields = python.results
        }
        arguments = try binder.compute(arguments)
        let columns = try Self.renamed(
            Source.columns(fields, from: binder.rows.width, table: nil), as: table)
        try checkTableNames(input.columns, columns, at: table)
        try binder.rows.append(
            .tableFunction(function, arguments: arguments, isOuter: isOuter),
            zip(columns, fields).map { SQLField($0.name, $1.type) })
        return Source(binder.rows.relation, columns: input.columns + columns)
    }

    static func unnested(
        _ arguments: [BoundExpression], name: String?, at position: SourcePosition?
    ) throws(ScriptError) -> [SQLField] {
        switch arguments.count == 1 ? arguments[0].type : .null {
        case .array(.row(let fields)): return fields
        case .array(let element): return [SQLField(name ?? "EXPR$0", element)]
        case .map(let key, let value): return [SQLField("KEY", key), SQLField("VALUE", value)]
        default:
            let types = arguments.map { "\($0.type)" }.joined(separator: ", ")
            throw ScriptError("UNNEST takes one ARRAY or MAP, not (\(types))", at: position)
        }
    }
}
