/// A recursive-descent parser for Flink SQL and Spark SQL. This file has the token helpers; the
/// grammar is in the extensions.
package final class Parser {
    /// Words that are names only in backticks.
    private static let reserved: Set<String> = [
        "ALL", "AND", "AS", "BETWEEN", "CASE", "CROSS", "DISTINCT", "ELSE", "EXCEPT", "EXISTS",
        "FALSE", "FETCH", "FOR", "FROM", "FULL", "GROUP", "HAVING", "IN", "INNER", "INTERSECT",
        "IS",
        "JOIN", "LATERAL", "LEFT", "LIKE", "LIMIT", "NATURAL", "NOT", "NULL", "ON", "OR", "ORDER",
        "OUTER", "RIGHT", "SELECT", "TABLE", "THEN", "TRUE", "UNION", "USING", "VALUES", "WHEN",
        "WHERE", "WITH",
    ]
    /// Words that can be names, but not aliases without `AS`.
    private static let clauseWords: Set<String> = [
        "END", "OFFSET", "WINDOW", "MATCH_RECOGNIZE", "QUALIFY", "TABLESAMPLE", "ILIKE", "SIMILAR",
    ]

    let source: [UInt8]
    let isSpark: Bool
    var tokens: [Token]
    var index = 0
    /// The warnings of the current statement.
    var warnings: [ScriptError] = []
    /// The tokens whose hints follow a table's name.
    var appliedHints: Set<Int> = []
    /// `MEASURES` or `DEFINE` while one of them is parsed.
    var patternClause: String?
    /// The values of Spark's parameter markers, in the order of the text.
    var boundArguments: [ExpressionSyntax] = []
    var evaluator: (any SparkEvaluator)?
    /// The items of `WITH` that the current query can read, in lower case.
    var commonTableNames: [String] = []
    /// The names of the other tables that Spark's queries read.
    var tableReferences: [(tokens: Range<Int>, value: [String])] = []
    private var depth = 0
    /// The greatest depth of what was parsed since the innermost `chain` began.
    private var deepest = 0

    init(_ script: String, in dialect: SQLDialect = .flink) throws(ScriptError) {
        tokens = try Lexer.tokens(of: script, in: dialect)
        isSpark = dialect == .spark
        source = Array(script.utf8)
    }

    /// Parses statements that are separated by semicolons.
    package static func statements(in script: String) throws(ScriptError) -> [StatementSyntax] {
        let parser = try Parser(script)
        var statements: [StatementSyntax] = []
        while true {
            while parser.accept(";") {}
            guard parser.current.kind != .end else { return statements }
            let first = parser.index
            var statement = try parser.statement()
            try parser.checkHints(before: first...parser.index)
            statement.warnings = parser.warnings
            parser.warnings = []
            statements.append(statement)
            guard parser.current.kind == .end || parser.sees(";") else {
                throw parser.expected(
                    "the end of the statement", ["FROM", "WHERE", "GROUP", "ORDER"])
            }
        }
    }

    // MARK: Tokens

    var current: Token { peek(0) }

    /// The current token in a syntax error. A string is not shown, because it may be a password.
    var currentDescription: String {
        switch current.kind {
        case .end: isSpark ? "end of input" : "the end of the script"
        case .string, .hexString: "a string"
        default: "'\(current.text.prefix(60))'"
        }
    }

    func peek(_ ahead: Int) -> Token { tokens[min(index + ahead, tokens.count - 1)] }

    @discardableResult
    func take() -> Token {
        defer { index = min(index + 1, tokens.count - 1) }
        return current
    }

    /// Whether the next tokens are these keywords or symbols.
    func sees(_ words: String...) -> Bool { sees(words) }

    private func sees(_ words: [String]) -> Bool {
        // This module is not optimized, and a plain loop is many times faster than `allSatisfy`.
        var ahead = 0
        while ahead < words.count, peek(ahead).keyword == words[ahead] { ahead += 1 }
        return ahead == words.count
    }

    /// Skips these keywords or symbols if they come next.
    @discardableResult
    func accept(_ words: String...) -> Bool {
        guard sees(words) else { return false }
        index += words.count
        return true
    }

    func expect(_ words: String...) throws(ScriptError) {
        for word in words where !accept(word) { throw expected(word) }
    }

    /// An error at the current token.
    /// - Parameter keywords: what this token or the one before may be a misspelling of.
    func expected(_ what: String, _ keywords: [String] = []) -> ScriptError {
        if isSpark { return sparkError(expecting: what) }
        if let error = MissingSyntax.error(in: tokens, failingAt: index) { return error }
        var message = "expected \(what), found \(currentDescription)"
        for token in [current, tokens[max(index - 1, 0)]] where token.kind == .word {
            guard !keywords.contains(token.keyword), token.text.utf8.count > 2,
                !Self.reserved.contains(token.keyword),
                let near = ScriptError.nearest(to: token.text, among: keywords)
            else { continue }
            message += "; did you mean \(near) instead of '\(token.text)'?"
            break
        }
        return ScriptError(message, at: current.position)
    }

    func unsupported(_ feature: String, _ advice: String? = nil) -> ScriptError {
        let message = "\(feature) is not supported" + (advice.map { "; \($0)" } ?? "")
        return ScriptError(
            isSpark ? "[UNSUPPORTED_FEATURE] \(message)." : message, at: current.position)
    }

    // MARK: Names and lists

    func isName(_ token: Token) -> Bool {
        let keywords = isSpark ? Self.sparkKeywords : Self.reserved
        return token.kind == .quotedName || token.kind == .word && !keywords.contains(token.keyword)
    }

    func name(_ what: String = "a name") throws(ScriptError) -> Identifier {
        guard isName(current), !current.text.isEmpty else {
            var error = expected(what)
            if current.kind == .word, error.message.hasPrefix("expected") {
                error.message += "; put a reserved word in backticks"
            }
            throw error
        }
        return Identifier(current.text, at: take().position)
    }

    /// The name of a table, a view or a function.
    func objectName() throws(ScriptError) -> Identifier {
        let result = try name("a table name")
        if sees(".") {
            throw unsupported("a catalog or database", "put a name with dots in backticks")
        }
        if sees("-"), current.range.lowerBound == tokens[index - 1].range.upperBound {
            throw ScriptError("put a name with hyphens in backticks", at: result.position)
        }
        return result
    }

    func alias() throws(ScriptError) -> Identifier? {
        if isSpark { return try sparkAlias() }
        if accept("AS") { return try name("an alias") }
        return isName(current) && !Self.clauseWords.contains(current.keyword) ? try name() : nil
    }

    func string(_ what: String) throws(ScriptError) -> String {
        guard current.kind == .string else { throw expected("\(what) in single quotes") }
        return take().text
    }

    func count(_ what: String) throws(ScriptError) -> Int64 {
        guard current.kind == .number, let value = Int64(current.text) else {
            throw expected("\(what) as a whole number")
        }
        take()
        return value
    }

    /// One or more items with commas between them.
    func list<Item>(_ item: () throws(ScriptError) -> Item) throws(ScriptError) -> [Item] {
        var items = [try item()]
        while accept(",") { items.append(try item()) }
        return items
    }

    /// A list in parentheses.
    func enclosedList<Item>(
        allowsEmpty: Bool = false, _ item: () throws(ScriptError) -> Item
    ) throws(ScriptError) -> [Item] {
        try expect("(")
        if allowsEmpty, accept(")") { return [] }
        let items = try list(item)
        guard accept(")") else { throw expected("a comma or )") }
        return items
    }

    func names() throws(ScriptError) -> [Identifier] {
        try enclosedList { () throws(ScriptError) in
            isSpark ? try anyName("a column name") : try name("a column name")
        }
    }

    // MARK: Limits

    func checkColumnCount(_ count: Int, at position: SourcePosition?) throws(ScriptError) {
        guard count > SQLLimits.columns else { return }
        throw ScriptError(
            "\(count) columns are more than the limit of \(SQLLimits.columns); declare fewer, or "
                + "use an array or a map", at: position)
    }

    /// Parses something one level deeper.
    func nested<Result>(_ parse: () throws(ScriptError) -> Result) throws(ScriptError) -> Result {
        depth += 1
        defer { depth -= 1 }
        try reach(depth)
        return try parse()
    }

    /// Parses a sequence such as `a + b + c`, whose tree gets deeper with each `link`.
    func chain<Result>(_ parse: () throws(ScriptError) -> Result) throws(ScriptError) -> Result {
        let outer = deepest
        deepest = depth
        defer { deepest = max(deepest, outer) }
        return try parse()
    }

    /// Puts everything that the current chain has parsed one level deeper.
    func link() throws(ScriptError) { try reach(deepest + 1) }

    private func reach(_ level: Int) throws(ScriptError) {
        deepest = max(deepest, level)
        guard level > SQLLimits.nesting else { return }
        throw ScriptError(
            "the nesting is deeper than the limit of \(SQLLimits.nesting) levels; simplify the "
                + "statement", at: current.position)
    }
}
