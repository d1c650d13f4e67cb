internal import MillraceStreams
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans

/// The rows that one scan reads from a database.
struct JDBCQuery {
    /// What follows FROM.
    let source: String
    /// One WHERE clause of the program for each part of the result.
    var parts: [String]
    /// Whether `source` is only a table's name.
    let isTable: Bool
    /// The columns that the option `customSchema` gives a type, in lower case.
    let customTypes: [String: SQLType]
    /// Without `<=>`.
    var filters: [StoreFilter] = []
    var limit: Int64?

    func hasCustomType(_ field: SQLField) -> Bool { customTypes[field.name.lowercased()] != nil }

    /// The statement of each part. All have the same parameters.
    /// - Parameter placeholder: Adds a parameter, and returns the text that refers to it.
    func statements(
        selecting list: String, placeholder: (SQLValue, ColumnTest) -> String
    ) -> [String] {
        let conditions = filters.map { Self.condition($0, placeholder) }
        var tail = conditions.isEmpty ? "" : " WHERE " + conditions.joined(separator: " AND ")
        if let limit { tail += " LIMIT \(limit)" }

        return parts.map { part in
            // The program's text can end with any clause.
            let needsSubquery = !tail.isEmpty && !(isTable && part.isEmpty)
            let rows = needsSubquery ? "(SELECT * FROM \(source)\(part)\n) AS part" : source + part
            return "SELECT \(list) FROM \(rows)\(tail)"
        }
    }

    private static func condition(
        _ filter: StoreFilter, _ placeholder: (SQLValue, ColumnTest) -> String
    ) -> String {
        switch filter {
        case .and(let parts):
            return "(\(parts.map { condition($0, placeholder) }.joined(separator: " AND ")))"
        case .or(let parts):
            return "(\(parts.map { condition($0, placeholder) }.joined(separator: " OR ")))"
        case .test(let test):
            let values = test.operation.isPattern ? [pattern(of: test)] : test.values
            let list = values.map { placeholder($0, test) }.joined(separator: ", ")
            let comparison =
                switch test.operation {
                case .equal, .equalNullSafe: "= \(list)"
                case .less: "< \(list)"
                case .atMost: "<= \(list)"
                case .greater: "> \(list)"
                case .atLeast: ">= \(list)"
                case .member: "IN (\(list))"
                case .isNull: "IS NULL"
                case .isNotNull: "IS NOT NULL"
                case .startsWith, .endsWith, .contains: "LIKE \(list) ESCAPE '!'"
                }
            let text = "\(TableLayout.quoted(test.field.name)) \(comparison)"
            return test.isNegated ? "NOT (\(text))" : text
        }
    }

    private static func pattern(of test: ColumnTest) -> SQLValue {
        var pattern = test.operation == .startsWith ? [] : [UInt8(ascii: "%")]
        for byte in test.text(of: test.values[0]).utf8 {
            if "!%_".utf8.contains(byte) { pattern.append(UInt8(ascii: "!")) }
            pattern.append(byte)
        }
        if test.operation != .endsWith { pattern.append(UInt8(ascii: "%")) }
        return .bytes(pattern)
    }
}
