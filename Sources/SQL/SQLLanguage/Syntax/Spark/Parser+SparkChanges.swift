// The statements that change the rows or the files of a table.
extension Parser {
    /// Parses one of these statements if it comes next.
    func changeStatement() throws(ScriptError) -> TableStatement? {
        if sees("INSERT") || sees("MERGE") { return try insertOrMerge(with: "") }
        if accept("TRUNCATE", "TABLE") {
            return .truncate(name: try nameParts(), partition: try partitionSpec())
        }
        if accept("DELETE", "FROM") {
            return .delete(
                name: try nameParts(), alias: try targetAlias(before: "WHERE"),
                condition: try whereText())
        }
        guard accept("UPDATE") else { return try maintenanceStatement() }

        let name = try nameParts()
        let alias = try targetAlias(before: "SET")
        try expect("SET")
        return .update(
            name: name, alias: alias, assignments: try list(assignment), condition: try whereText())
    }

    /// - Parameter with: The `WITH` clause before the statement, or an empty text.
    func insertOrMerge(with: String) throws(ScriptError) -> TableStatement {
        if take().keyword == "INSERT" { return try insertion(with: with) }
        return try merge(with: with)
    }

    private func targetAlias(before keyword: String) throws(ScriptError) -> String? {
        accept("AS") || seesAnyName() && !sees(keyword) ? try anyName("an alias").text : nil
    }

    private func assignment() throws(ScriptError) -> TableStatement.Assignment {
        let column = try nameParts()
        try expect("=")
        return TableStatement.Assignment(column: column, value: try expressionText())
    }

    // MARK: INSERT

    private func insertion(with: String) throws(ScriptError) -> TableStatement {
        let overwrites = accept("OVERWRITE")
        if !overwrites { try expect("INTO") }
        if sees("LOCAL", "DIRECTORY") || sees("DIRECTORY", "USING")
            || sees("DIRECTORY") && peek(1).kind == .string
        {
            throw unsupported("INSERT OVERWRITE DIRECTORY", "use DataFrame.write")
        }

        accept("TABLE")
        let name = try nameParts()
        let condition = accept("REPLACE", "WHERE") ? try expressionText() : nil
        let partition = try partitionSpec()
        if sees("IF", "NOT", "EXISTS") {
            throw unsupported("IF NOT EXISTS in INSERT", "check the partition with SHOW PARTITIONS")
        }

        let byName = accept("BY", "NAME")
        let hasColumns = sees("(") && [",", ")"].contains(peek(2).keyword)
        let columns = hasColumns ? try enclosedList(namePart) : []

        let start = index
        _ = try query()
        var rows = try template(since: start, replacing: defaultKeywords(since: start))
        if !with.isEmpty {
            rows.texts[0] = "\(with) (\(rows.texts[0])"
            rows.texts[rows.texts.count - 1] += ")"
        }
        return .insert(
            name: name, overwrites: overwrites || condition != nil, condition: condition,
            partition: partition, byName: byName, columns: columns, query: rows)
    }

    /// Each `DEFAULT` in the rows of a parsed `VALUES`, with its index in the row.
    private func defaultKeywords(since start: Int) -> [(tokens: Range<Int>, value: Int)] {
        guard tokens[start].keyword == "VALUES" else { return [] }
        var found: [(tokens: Range<Int>, value: Int)] = []
        var level = 0
        var column = 0

        for number in start + 1..<index {
            switch tokens[number].keyword {
            case "(": level += 1
            case ")": level -= 1
            case "," where level <= 1: column = level == 0 ? 0 : column + 1
            case "DEFAULT" where level == 1:
                let startsItem = ["(", ","].contains(tokens[number - 1].keyword)
                guard startsItem, endsItem(tokens[number + 1]) else { continue }
                found.append((number..<number + 1, column))
            default: if level == 0 { return found }
            }
        }
        return found
    }

    // MARK: MERGE

    private func merge(with: String) throws(ScriptError) -> TableStatement {
        let evolvesSchema = accept("WITH", "SCHEMA", "EVOLUTION")
        try expect("INTO")
        let name = try nameParts()
        let alias = try targetAlias(before: "USING")

        try expect("USING")
        let start = index
        let rows = try table()
        let text = try boundText(in: start..<index)
        var sourceAlias = rows.alias?.text
        if sourceAlias == nil, case .named(let written, _) = rows.kind {
            sourceAlias = written.text.split(separator: ".").last.map(String.init)
        }

        try expect("ON")
        let condition = try expressionText()
        var clauses: [TableStatement.MergeClause] = []
        repeat { clauses.append(try mergeClause()) } while !seesStatementEnd

        return .merge(
            name: name, alias: alias, source: "\(with) SELECT * FROM \(text)",
            sourceAlias: sourceAlias, condition: condition, clauses: clauses,
            evolvesSchema: evolvesSchema)
    }

    private func mergeClause() throws(ScriptError) -> TableStatement.MergeClause {
        try expect("WHEN")
        var clause = TableStatement.MergeClause(kind: .matched)
        if accept("NOT", "MATCHED", "BY", "SOURCE") {
            clause.kind = .notMatchedBySource
        } else if accept("NOT", "MATCHED") {
            clause.kind = .notMatched
            accept("BY", "TARGET")
        } else {
            try expect("MATCHED")
        }
        if accept("AND") { clause.condition = try expressionText() }

        try expect("THEN")
        if clause.kind == .notMatched {
            try expect("INSERT")
            clause.action = .insert
            if !accept("*") { clause.assignments = try insertedValues() }
        } else if accept("UPDATE", "SET") {
            clause.action = .update
            if clause.kind != .matched || !accept("*") { clause.assignments = try list(assignment) }
        } else if !accept("DELETE") {
            throw expected("DELETE or UPDATE SET")
        }
        return clause
    }

    private func insertedValues() throws(ScriptError) -> [TableStatement.Assignment] {
        let columns = try enclosedList(nameParts)
        try expect("VALUES")
        let values = try enclosedList(expressionText)
        guard columns.count == values.count else {
            throw ScriptError(
                "the clause INSERT has \(columns.count) columns, but \(values.count) values",
                at: current.position)
        }
        return zip(columns, values).map { TableStatement.Assignment(column: $0, value: $1) }
    }

    // MARK: Maintenance

    private func maintenanceStatement() throws(ScriptError) -> TableStatement? {
        if accept("VACUUM") { return try vacuum() }
        if accept("RESTORE") { return try restoration() }
        if accept("OPTIMIZE") {
            let name = try deltaTableName()
            let condition = try whereText()
            let order = accept("ZORDER", "BY") ? try openList(nameParts) : []
            return .optimize(name: name, condition: condition, order: order)
        }

        let repairs = accept("MSCK", "REPAIR", "TABLE") || accept("REPAIR", "TABLE")
        guard repairs || accept("ANALYZE", "TABLE") else { return nil }
        let name = try nameParts()
        // The statement has no effect, so its other clauses do not matter.
        while !seesStatementEnd { take() }
        return .checkTable(
            name: name, operation: repairs ? "REPAIR TABLE" : "ANALYZE TABLE",
            needsPartitions: repairs)
    }

    /// The statements of Delta Lake also take a path as a string.
    func deltaTableName() throws(ScriptError) -> TableStatement.Name {
        guard current.kind == .string else { return try nameParts() }
        let path = adjacentStrings()
        return ["delta", path.contains("/") ? path : "./\(path)"]
    }

    private func vacuum() throws(ScriptError) -> TableStatement {
        let name = try deltaTableName()
        var hours: Double?
        var isDryRun = false

        while !seesStatementEnd {
            if accept("RETAIN") {
                hours = Double(try scalarText(for: "RETAIN"))
                guard hours?.isFinite == true else { throw expected("a number before HOURS") }
                try expect("HOURS")
            } else if accept("DRY", "RUN") {
                isDryRun = true
            } else if !accept("FULL"), !accept("LITE") {
                throw expected("RETAIN or DRY RUN")
            }
        }
        return .vacuum(name: name, hours: hours, isDryRun: isDryRun)
    }

    private func restoration() throws(ScriptError) -> TableStatement {
        accept("TABLE")
        let name = try deltaTableName()
        accept("TO")

        let point = try tableVersion()
        if let point, point.key == "timestampAsOf" {
            return .restore(name: name, version: nil, timestamp: point.value)
        }
        guard let point, let version = Int(point.value), version >= 0 else {
            throw expected("VERSION AS OF a number, or TIMESTAMP AS OF a time")
        }
        return .restore(name: name, version: version, timestamp: nil)
    }
}
