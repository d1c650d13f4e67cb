// The names and clauses that several statements of Spark SQL share.
extension Parser {
    var seesStatementEnd: Bool { current.kind == .end || sees(";") }

    var seesSparkQuery: Bool {
        ["SELECT", "WITH", "VALUES", "TABLE", "("].contains(current.keyword)
    }

    func seesAnyName(ahead: Int = 0) -> Bool {
        peek(ahead).kind == .word || peek(ahead).kind == .quotedName
    }

    func acceptDatabaseWord() -> Bool {
        accept("DATABASE") || accept("SCHEMA") || accept("NAMESPACE")
    }

    /// A name where no number can be meant, so that `2024` and `7d` need no backticks.
    func namePart() throws(ScriptError) -> String {
        current.kind == .number && !current.text.contains(".") ? take().text : try anyName().text
    }

    /// A name with optional dots.
    func nameParts() throws(ScriptError) -> [String] {
        var parts = [try namePart()]
        while true {
            let isAdjacent = current.range.lowerBound == tokens[index - 1].range.upperBound
            if accept(".") {
                parts.append(try namePart())
            } else if isAdjacent, current.kind == .number, current.text.hasPrefix(".") {
                parts.append(String(take().text.dropFirst()))
            } else {
                return parts
            }
        }
    }

    /// Adjacent strings are joined.
    func sparkString(_ what: String) throws(ScriptError) -> String {
        try string(what) + adjacentStrings()
    }

    /// A list whose parentheses are optional.
    func openList<Item>(_ item: () throws(ScriptError) -> Item) throws(ScriptError) -> [Item] {
        if sees("(") { return try enclosedList(item) }
        return try list(item)
    }

    func expressionText() throws(ScriptError) -> String { try boundText(of: expression) }

    func whereText() throws(ScriptError) -> String? { accept("WHERE") ? try expressionText() : nil }

    /// A string, a number as it is written, or the value of a constant expression.
    func scalarText(for clause: String) throws(ScriptError) -> String {
        let start = index
        let syntax = try nested(sum)
        let token = tokens[start]
        let isPlain = token.kind == .string || token.kind == .number && Double(token.text) != nil
        if isPlain, index == start + 1 { return token.text }
        return try constantText(of: syntax, for: clause)
    }

    func propertyKey() throws(ScriptError) -> String {
        current.kind == .string ? take().text : try nameParts().joined(separator: ".")
    }

    func propertyList() throws(ScriptError) -> [TableStatement.Pair] {
        try enclosedList { () throws(ScriptError) -> TableStatement.Pair in
            let key = try propertyKey()
            accept("=")
            return TableStatement.Pair(key: key, value: try scalarText(for: key))
        }
    }

    /// An optional `PARTITION` clause.
    func partitionSpec() throws(ScriptError) -> [TableStatement.Pair] {
        guard accept("PARTITION") else { return [] }
        return try enclosedList { () throws(ScriptError) -> TableStatement.Pair in
            let key = try namePart()
            let value = accept("=") ? try expressionText() : nil
            return TableStatement.Pair(key: key, value: value)
        }
    }

    /// An optional `VERSION AS OF` or `TIMESTAMP AS OF`, as the equivalent read option.
    func tableVersion() throws(ScriptError) -> SQLOption? {
        let ahead = sees("FOR") ? 1 : 0
        guard peek(ahead + 1).keyword == "AS", peek(ahead + 2).keyword == "OF" else { return nil }

        switch peek(ahead).keyword {
        case "VERSION", "SYSTEM_VERSION":
            index += ahead + 3
            // The name of an Iceberg branch needs no quotes.
            let version = seesAnyName() ? take().text : try scalarText(for: "VERSION AS OF")
            return SQLOption("versionAsOf", version)
        case "TIMESTAMP", "SYSTEM_TIME":
            index += ahead + 3
            return SQLOption("timestampAsOf", try timeText(of: nested(sum), for: "TIMESTAMP AS OF"))
        default: return nil
        }
    }
}
