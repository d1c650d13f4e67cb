// SHOW and DESCRIBE.
extension Parser {
    /// Parses what follows `SHOW`.
    func showStatement() throws(ScriptError) -> SparkStatement {
        guard accept("COLUMNS") else { return .table(try catalogListing()) }
        guard let name = try showScope() else { throw expected("IN or FROM") }
        guard let database = try showScope() else { return .showColumns(name) }
        return .showColumns(database + name.suffix(1))
    }

    private func catalogListing() throws(ScriptError) -> TableStatement {
        let word = take().keyword
        switch word {
        case "CATALOGS": return .showCatalogs(pattern: try showPattern())
        case "CURRENT" where acceptDatabaseWord(): return .showCurrentDatabase
        case "DATABASES", "SCHEMAS", "NAMESPACES":
            return .showDatabases(parent: try showScope(), pattern: try showPattern())
        case "TABLES", "VIEWS":
            return .showTables(
                database: try showScope(), pattern: try showPattern(), onlyViews: word == "VIEWS")
        case "PARTITIONS":
            return .showPartitions(name: try nameParts(), partition: try partitionSpec())
        case "TBLPROPERTIES":
            let name = try nameParts()
            return .showProperties(name: name, keys: sees("(") ? try enclosedList(propertyKey) : [])
        case "CREATE" where accept("TABLE"): return .showCreateTable(name: try nameParts())
        default: throw unsupported("SHOW \(word)", "use SHOW TABLES, SHOW VIEWS or DESCRIBE")
        }
    }

    private func showScope() throws(ScriptError) -> TableStatement.Name? {
        accept("IN") || accept("FROM") ? try nameParts() : nil
    }

    private func showPattern() throws(ScriptError) -> String? {
        accept("LIKE") || current.kind == .string ? try sparkString("a pattern") : nil
    }

    /// Whether the next word is a keyword. Otherwise it names a table such as `history`.
    private var seesDescriptionKeyword: Bool {
        peek(1).kind != .end && ![".", ";"].contains(peek(1).keyword)
    }

    /// Parses what follows `DESCRIBE`.
    func describeStatement() throws(ScriptError) -> SparkStatement {
        if seesDescriptionKeyword {
            if let statement = try specialDescription() { return .table(statement) }
            if !accept("QUERY") { accept("TABLE") }
        }
        if seesDescriptionKeyword, seesSparkQuery { return .describe(try query()) }

        let isExtended = seesDescriptionKeyword && (accept("EXTENDED") || accept("FORMATTED"))
        let name = try nameParts()
        if sees("PARTITION", "(") || sees("AS", "JSON") {
            let clause = sees("AS") ? "AS JSON" : "PARTITION"
            throw unsupported("DESCRIBE with \(clause)", "remove the clause")
        }
        let column = seesStatementEnd ? nil : try nameParts().last
        return .table(.describeTable(name: name, isExtended: isExtended, column: column))
    }

    /// - Returns: nil if the statement describes columns.
    private func specialDescription() throws(ScriptError) -> TableStatement? {
        if sees("FUNCTION") {
            throw unsupported("DESCRIBE FUNCTION", "see the manual for the list of functions")
        }
        if acceptDatabaseWord() {
            let isExtended = seesDescriptionKeyword && accept("EXTENDED")
            return .describeDatabase(name: try nameParts(), isExtended: isExtended)
        }

        guard sees("HISTORY") || sees("DETAIL") else { return nil }
        let isDetail = take().keyword == "DETAIL"
        let name = try deltaTableName()
        let limit = accept("LIMIT") ? Int(try count("the limit")) : nil
        return isDetail ? .describeDetail(name: name) : .describeHistory(name: name, limit: limit)
    }
}
