// The entry points of the Spark dialect, and its statements.
extension Parser {
    /// Parses one statement, which may end with semicolons.
    package static func sparkStatement(
        _ text: String, parameters: SparkParameters = SparkParameters(),
        evaluator: (any SparkEvaluator)? = nil
    ) throws(ScriptError) -> SparkStatement {
        if let statement = sparkSetting(text) { return statement }
        return try parsingSpark(text) { parser throws(ScriptError) in
            parser.evaluator = evaluator
            try parser.bindTokens(parameters)
            let statement = try parser.sparkStatement()
            while parser.accept(";") {}
            return statement
        }
    }

    /// Parses an item of a select list. The result can be `.star` or `.alias`.
    package static func sparkExpression(
        _ text: String, evaluator: (any SparkEvaluator)? = nil
    ) throws(ScriptError) -> ExpressionSyntax {
        try parsingSpark(text) { parser throws(ScriptError) in
            parser.evaluator = evaluator
            try parser.bindTokens(SparkParameters())
            return try parser.sparkItem()
        }
    }

    /// Splits a column or table name at the dots that are not in backticks.
    package static func sparkName(_ text: String) throws(ScriptError) -> [Identifier] {
        let invalid = ScriptError(
            "[INVALID_ATTRIBUTE_NAME_SYNTAX] Syntax error in the attribute name: \(text). Put "
                + "each part that has a dot in backticks, and double the backticks inside it.")
        var parts = [Identifier]()
        var rest = text.unicodeScalars[...]
        repeat {
            var part = ""
            if rest.first == "`" {
                repeat {
                    let content = rest.dropFirst().prefix { $0 != "`" }
                    rest = rest[content.endIndex...]
                    guard rest.popFirst() != nil else { throw invalid }
                    part += String(content) + (rest.first == "`" ? "`" : "")
                } while rest.first == "`"
            } else {
                let content = rest.prefix { $0 != "." && $0 != "`" }
                guard !content.isEmpty || text.isEmpty else { throw invalid }
                part = String(content)
                rest = rest[content.endIndex...]
            }
            guard rest.first ?? "." == ".", parts.count < SQLLimits.nesting else { throw invalid }
            parts.append(Identifier(part))
        } while rest.popFirst() != nil
        return parts
    }

    /// Parses a whole text. Errors without a condition of their own become syntax errors.
    static func parsingSpark<Result>(
        _ text: String, _ parse: (Parser) throws(ScriptError) -> Result
    ) throws(ScriptError) -> Result {
        do throws(ScriptError) {
            let parser = try Parser(text, in: .spark)
            let result = try parse(parser)
            guard parser.current.kind == .end else { throw parser.expected("the end of the input") }
            return result
        } catch {
            guard !error.message.hasPrefix("[") else { throw error }
            throw ScriptError("[PARSE_SYNTAX_ERROR] \(error.message)", at: error.position)
        }
    }

    /// `SET key = value`. The value is any text, so the lexer must not see it.
    private static func sparkSetting(_ text: String) -> SparkStatement? {
        func trimmed(_ part: Substring) -> String {
            var part = part.drop(while: \.isWhitespace)
            while let last = part.last, last.isWhitespace || last == ";" { part.removeLast() }
            let isQuoted = part.count > 1 && part.first == "`" && part.last == "`"
            return String(isQuoted ? part.dropFirst().dropLast() : part)
        }
        let statement = text.drop(while: \.isWhitespace)
        let word = statement.prefix { !$0.isWhitespace && $0 != ";" }
        guard ["SET", "RESET"].contains(word.uppercased()) else { return nil }
        let parts = statement[word.endIndex...]
            .split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false).map(trimmed)
        guard !parts[0].contains(where: \.isWhitespace), !parts[0].isEmpty || parts.count == 1
        else { return nil }
        let key = ["", "-v"].contains(parts[0]) ? nil : parts[0]
        guard word.count == 3 else { return parts.count == 1 ? .reset(key: key) : nil }
        return .set(key: key, value: parts.dropFirst().first)
    }

    private func sparkStatement() throws(ScriptError) -> SparkStatement {
        if sees("WITH"), !sees("WITH", "RECURSIVE") { return try statementWithCommonTables() }
        if seesSparkQuery { return .query(try query()) }
        if let statement = try definitionStatement() { return .table(statement) }
        if let statement = try changeStatement() { return .table(statement) }
        if let statement = try cacheStatement() { return statement }
        if accept("CREATE") { return try sparkView() }
        if accept("SET", "TIME", "ZONE") {
            let key = "spark.sql.session.timeZone"
            if sees("INTERVAL") {
                throw unsupported("SET TIME ZONE INTERVAL", "write an offset such as '+10:00'")
            }
            return accept("LOCAL") ? .reset(key: key) : .set(key: key, value: try string("a zone"))
        }
        if accept("SHOW") { return try showStatement() }
        if accept("DESCRIBE") || accept("DESC") { return try describeStatement() }
        if accept("EXPLAIN") {
            _ = accept("EXTENDED") || accept("FORMATTED") || accept("COST") || accept("CODEGEN")
            return .explain(try query())
        }
        guard let advice = Self.sparkStatementAdvice[current.keyword] else {
            throw expected("a statement")
        }
        let namesObject = ["ALTER", "ANALYZE", "DROP", "SET"].contains(current.keyword)
        throw unsupported(current.keyword + (namesObject ? " \(peek(1).keyword)" : ""), advice)
    }

    private func statementWithCommonTables() throws(ScriptError) -> SparkStatement {
        let start = index
        try expect("WITH")
        let with = try list(commonTable)
        if sees("INSERT") || sees("MERGE") {
            return .table(try insertOrMerge(with: try boundText(in: start..<index)))
        }

        guard !sees("WITH") else { throw expected("SELECT") }
        var result = try query()
        result.with = with
        return .query(result)
    }

    /// Parses a statement on cached rows if one comes next.
    private func cacheStatement() throws(ScriptError) -> SparkStatement? {
        if accept("CLEAR", "CACHE") { return .clearCache }
        if accept("UNCACHE", "TABLE") {
            let ifExists = accept("IF", "EXISTS")
            return .uncache(try nameParts(), ifExists: ifExists)
        }
        if accept("REFRESH") {
            if current.kind == .string { return .refreshPath(adjacentStrings()) }
            accept("TABLE")
            return .refreshTable(try nameParts())
        }
        guard accept("CACHE") else { return nil }

        let isLazy = accept("LAZY")
        try expect("TABLE")
        let position = current.position
        let name = try nameParts()
        let options = accept("OPTIONS") ? try propertyList() : []
        let level = options.last { $0.key.lowercased() == "storagelevel" }?.value

        var view: ViewSyntax?
        if accept("AS") || seesSparkQuery {
            guard name.count == 1 else {
                throw ScriptError(
                    "CACHE TABLE … AS creates a temporary view; remove the database from its name",
                    at: position)
            }
            view = ViewSyntax(name: Identifier(name[0]), columns: [], query: try query())
        }
        return .cache(name, view: view, isLazy: isLazy, storageLevel: level)
    }

    private func sparkView() throws(ScriptError) -> SparkStatement {
        let replaces = accept("OR", "REPLACE")
        let isGlobal = accept("GLOBAL")
        guard accept("TEMP", "VIEW") || accept("TEMPORARY", "VIEW") else {
            let isTemporary = accept("TEMP") || accept("TEMPORARY")
            guard current.kind == .word else { throw expected("TEMPORARY VIEW") }
            let feature = "CREATE \(isTemporary ? "TEMPORARY " : "")\(current.keyword)"
            let advice =
                sees("FUNCTION") ? "spark.udf.register" : "CREATE TABLE or CREATE TEMP VIEW"
            throw unsupported(feature, "use \(advice)")
        }
        var name = try name("a view name")
        if let source = try viewSource() {
            return .table(
                .readIntoView(
                    name: name.text, isGlobal: isGlobal, replaces: replaces, clauses: source))
        }

        if isGlobal { name.text = "global_temp.\(name.text)" }
        let columns = sees("(") ? try names() : []
        if accept("COMMENT") { _ = try string("the comment") }
        try expect("AS")
        let view = ViewSyntax(name: name, columns: columns, query: try query())
        return .createView(view, replaces: replaces)
    }

    /// By the first word of a statement.
    private static let sparkStatementAdvice: [String: String] = [
        "FROM": "start with SELECT", "SET": "use SET key=value",
        "DECLARE": "pass values with spark.sql(text, args=…)",
        "BEGIN": "call spark.sql() for each statement",
        "EXECUTE": "call spark.sql() with the statement",
        "ALTER": "use ALTER TABLE, ALTER VIEW or ALTER DATABASE",
        "DROP": "use DROP TABLE, DROP VIEW or DROP DATABASE",
        "ANALYZE": "remove it, because no plan uses statistics",
        "LOAD": "use spark.read and DataFrame.write.insertInto()",
    ]

    /// The error at the current token: a feature of Spark that is missing, or a syntax error.
    func sparkError(expecting what: String) -> ScriptError {
        if sees("PIVOT") { return unsupported("PIVOT", "use DataFrame.groupBy().pivot()") }
        if sees("UNPIVOT") { return unsupported("UNPIVOT", "use stack()") }
        if sees("TABLESAMPLE") { return unsupported("TABLESAMPLE", "use WHERE rand() < 0.1") }
        if sees("COLLATE") { return unsupported("COLLATE", "use lower() to ignore case") }
        if sees("|>") { return unsupported("The pipe operator |>", "use a subquery") }
        if sees(":"), peek(1).kind == .word {
            return unsupported("A VARIANT path with :", "use get_json_object() or from_json()")
        }
        let place = "line \(current.position.line), pos \(current.position.column - 1)"
        return ScriptError(
            "Syntax error at or near \(currentDescription): expected \(what) (\(place)).",
            at: current.position)
    }
}
