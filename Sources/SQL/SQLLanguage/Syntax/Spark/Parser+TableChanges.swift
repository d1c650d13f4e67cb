// Delta Lake's table functions for the change data feed.
extension Parser {
    /// `table_changes(name, start[, end])` or `table_changes_by_path`, if one comes next.
    ///
    /// The result is the table with one option, which _millrace/tables/lookup.py expands.
    func tableChanges() throws(ScriptError) -> TableSyntax? {
        let position = current.position
        let isPath = accept("TABLE_CHANGES_BY_PATH", "(")
        guard isPath || accept("TABLE_CHANGES", "(") else { return nil }

        let name = try changedTable(isPath: isPath)
        guard accept(",") else { throw expected("a comma and the first version or timestamp") }
        var bounds = "starting" + (try changeBound())
        if accept(",") { bounds += ",ending" + (try changeBound()) }
        try expect(")")

        return TableSyntax(
            kind: .named(name, asOf: nil), position: position,
            options: [SQLOption("millrace.changes", bounds)])
    }

    private func changedTable(isPath: Bool) throws(ScriptError) -> Identifier {
        // A permanent view stores the complete name in place of the string.
        guard current.kind == .string else { return try sparkTableName() }

        let start = index
        let text = try sparkString("the table")
        let parts = isPath ? ["delta", text] : try Self.sparkName(text).map(\.text)
        tableReferences.append((start..<index, parts))
        return Identifier(parts.joined(separator: "."), at: tokens[start].position)
    }

    /// The end of a read option's name, and its value.
    private func changeBound() throws(ScriptError) -> String {
        let clause = "an argument of table_changes"
        let value = try nested(sum)
        if try constantValue(of: value).type.isNumeric {
            return "Version=" + (try constantText(of: value, for: clause))
        }

        return "Timestamp=" + (try timeText(of: value, for: clause))
    }
}
