package import SQLLanguage

/// A function's signature as sql_udf_signatures.py writes it. Job bundles store this text.
package struct PythonSignature: Sendable {
    private static let simpleTypes: [Substring: SQLType] = [
        "BOOLEAN": .boolean, "BIGINT": .bigint, "DOUBLE": .double, "STRING": .string,
        "BYTES": .bytes, "DATE": .date, "TIMESTAMP": .timestamp(precision: 6),
    ]
    private static let kinds: [Substring: PythonFunction.Kind] = [
        "scalar": .scalar, "vectorized": .vectorized, "table": .table,
    ]
    private static let malformed = ScriptError("the signature of a Python function is malformed")

    package let text: String

    package init(_ text: String) { self.text = text }

    package func function(_ name: String, path: String) throws(ScriptError) -> PythonFunction {
        var tokens = text.split(separator: " ")[...]
        guard let kind = Self.kinds[tokens.popFirst() ?? ""] else { throw Self.malformed }
        let parameters = try Self.fields(&tokens, depth: 0).map {
            PythonFunction.Parameter($0.type, acceptsNull: $0.name == "nullable")
        }
        let results = try Self.fields(&tokens, depth: 0)
        guard tokens.isEmpty, results.count == 1 || kind == .table else { throw Self.malformed }
        return PythonFunction(
            name: name, path: path, kind: kind, parameters: parameters, results: results)
    }

    /// Reads a count, then that many names and types.
    private static func fields(
        _ tokens: inout ArraySlice<Substring>, depth: Int
    ) throws(ScriptError) -> [SQLField] {
        guard let count = Int(tokens.popFirst() ?? ""), count >= 0 else { throw malformed }
        guard count <= SQLLimits.columns else {
            throw ScriptError(
                "a Python function can have at most \(SQLLimits.columns) parameters, result "
                    + "columns or fields, not \(count)")
        }
        var fields: [SQLField] = []
        for _ in 0..<count {
            let name = String(tokens.popFirst() ?? "")
            fields.append(SQLField(name, try type(&tokens, depth: depth)))
        }
        return fields
    }

    private static func type(
        _ tokens: inout ArraySlice<Substring>, depth: Int
    ) throws(ScriptError) -> SQLType {
        guard depth < SQLLimits.nesting, let token = tokens.popFirst() else { throw malformed }
        if token == "ARRAY" { return .array(try type(&tokens, depth: depth + 1)) }
        if token == "ROW" { return .row(try fields(&tokens, depth: depth + 1)) }
        guard let type = simpleTypes[token] else { throw malformed }
        return type
    }
}
