// CREATE TABLE: a scan, then the computed columns, the watermark and the processing time.
extension Catalog {
    func declaredTable(
        _ syntax: CreateTableSyntax, declaration: String
    ) throws(ScriptError) -> Entry {
        let table = try definition(of: syntax)
        do {
            warnings += try environment.check(table).map {
                ScriptError($0, at: table.name.position)
            }
        } catch { throw error.located(at: table.name.position) }
        let stored = table.columns + table.metadata.map(\.field)
        let scanned =
            table.columns.indices.map { ScanColumn.path([$0]) }
            + table.metadata.indices.map(ScanColumn.metadata)
        let scan = Relation(.scan(table, scanned), fields: stored, at: table.name.position)
        let timed = syntax.columns.filter { !Self.isProcessingTime($0.definition) }
        let places = Dictionary(grouping: stored.indices) { stored[$0].name }
        let expressions = try timed.map { name, definition throws(ScriptError) in
            if case .computed(let expression) = definition {
                return try QueryBinder(catalog: self).bind(expression, over: stored)
            }
            guard let index = places[name.text]?.first else {
                throw .unknown("column", name.text, among: stored.map(\.name), at: name.position)
            }
            return BoundExpression.column(index, stored[index].type)
        }
        var relation = Relation(
            .project(expressions), inputs: [scan],
            fields: zip(timed, expressions).map { SQLField($0.name.text, $1.type) })
        if let (column, expression) = syntax.watermark {
            relation = try watermark(on: relation, column: column, expression)
        }
        if timed.count < syntax.columns.count { relation = addProcessingTime(relation, syntax) }
        let notes = syntax.columns.map { name, definition in
            var notes = syntax.primaryKey.contains { $0.text == name.text } ? ["primary key"] : []
            if case .metadata(_, let key, _) = definition { notes.append("metadata '\(key)'") }
            if case .computed = definition { notes.append("computed") }
            if syntax.watermark?.column.text == name.text { notes.append("watermark") }
            return notes.joined(separator: ", ")
        }
        return Entry(
            table: table, relation: relation, declaration: declaration, notes: notes, syntax: syntax
        )
    }

    static func index(of name: Identifier, in fields: [SQLField]) throws(ScriptError) -> Int {
        guard let index = fields.firstIndex(where: { $0.name == name.text }) else {
            throw .unknown("column", name.text, among: fields.map(\.name), at: name.position)
        }
        return index
    }

    static func checkDistinct(_ names: [Identifier]) throws(ScriptError) {
        var seen: Set<String> = []
        guard let twice = names.first(where: { !seen.insert($0.text).inserted }) else { return }
        throw ScriptError(
            "the column '\(twice.text)' occurs twice; rename or remove one", at: twice.position)
    }

    private func definition(of syntax: CreateTableSyntax) throws(ScriptError) -> TableDefinition {
        for names in [syntax.columns.map(\.name), syntax.primaryKey, syntax.partitionedBy] {
            try Self.checkDistinct(names)
        }
        var table = TableDefinition(name: syntax.name, columns: [])
        for (name, definition) in syntax.columns {
            switch definition {
            case .physical(let type, let isRequired):
                if isRequired { table.requiredColumns.insert(table.columns.count) }
                table.columns.append(SQLField(name.text, type))
            case .metadata(let type, let key, let isVirtual):
                table.metadata.append(
                    .init(SQLField(name.text, type), key: key, isVirtual: isVirtual))
            case .computed: break
            }
        }
        guard !syntax.columns.isEmpty else {
            throw ScriptError(
                "table '\(syntax.name.text)' has no columns; list them in parentheses",
                at: syntax.name.position)
        }
        let columns = table.columns
        table.primaryKey = try syntax.primaryKey.map { name throws(ScriptError) in
            try Self.index(of: name, in: columns)
        }
        table.partitionColumns = try syntax.partitionedBy.map { name throws(ScriptError) in
            try Self.index(of: name, in: columns)
        }
        table.options = syntax.options
        table.isInferred = syntax.isInferred
        table.declaredLengths = syntax.declaredLengths
        return table
    }

    private func watermark(
        on input: Relation, column name: Identifier, _ expression: ExpressionSyntax
    ) throws(ScriptError) -> Relation {
        let column = try Self.index(of: name, in: input.fields)
        guard input.types[column].isTimestamp else {
            throw ScriptError(
                "the watermark column '\(name.text)' is \(input.types[column]), not a timestamp; "
                    + "add a computed column such as TO_TIMESTAMP_LTZ(\(name.text), 3)",
                at: name.position)
        }
        var operand = expression
        var delay = Int64(0)
        if case .operation("-", let operands) = expression.kind,
            case .literal(.integer(let interval), .dayTimeInterval) = operands[1].kind
        {
            operand = operands[0]
            delay = interval
        }
        guard delay >= 0, case .name(let parts) = operand.kind, parts.map(\.text) == [name.text]
        else {
            throw ScriptError(
                "this watermark expression is not supported; write it like "
                    + "\(name.text.quotedName) - INTERVAL '5' SECOND", at: expression.position)
        }
        var fields = input.fields
        fields[column].clock = .event
        return Relation(
            .watermark(column: column, delay: delay), inputs: [input], fields: fields,
            at: name.position)
    }

    private static func isProcessingTime(_ column: CreateTableSyntax.Column) -> Bool {
        guard case .computed(let expression) = column, case .call(let call) = expression.kind else {
            return false
        }
        return call.name.text.uppercased() == "PROCTIME" && call.arguments.isEmpty
    }

    private func addProcessingTime(_ input: Relation, _ syntax: CreateTableSyntax) -> Relation {
        let time = SQLField("PROCTIME()", .timestampLTZ(precision: 3), clock: .processing)
        let timed = Relation(.processingTime, inputs: [input], fields: input.fields + [time])
        let indices = syntax.columns.map { name, _ in
            input.fields.firstIndex { $0.name == name.text } ?? input.fields.count
        }
        let columns = indices.map(timed.reference)
        let fields = timed.fields(of: columns, named: syntax.columns.map(\.name.text))
        return Relation(.project(columns), inputs: [timed], fields: fields)
    }
}
