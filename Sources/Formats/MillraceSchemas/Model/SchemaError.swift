/// Why a schema is invalid, or a value does not fit its schema.
package struct SchemaError: Error, Equatable, CustomStringConvertible {
    private let cause: String
    /// The enclosing fields, from the innermost one.
    private var path: [String] = []

    package init(_ cause: String) { self.cause = cause }

    /// The error as one of a field.
    package func inside(_ field: String) -> SchemaError {
        var error = self
        error.path.append(field)
        return error
    }

    package var description: String {
        let names = path.reversed().prefix(12).joined(separator: ".")
        return path.isEmpty ? cause : "field '\(names)': \(cause)"
    }
}

/// The limits of schemas and of their values.
package enum SchemaLimits {
    package static var bytes: Int { 1 << 20 }
    package static var depth: Int { 100 }
    /// The levels of JSON in a schema of the greatest depth.
    package static var jsonDepth: Int { 3 * depth + 2 }
    /// How many more values than twice its bytes a record may have.
    package static var emptyValues: Int { 1_000_000 }
    /// The columns of a schema, with their nested parts.
    package static var columns: Int { 100_000 }

    static var tooDeep: SchemaError { SchemaError("the nesting exceeds \(depth) levels") }

    static func check(size: Int) throws(SchemaError) {
        guard size > bytes else { return }
        throw SchemaError("the schema is larger than \(bytes) bytes; split it with references")
    }
}
