/// A function that `CREATE FUNCTION … LANGUAGE PYTHON` declares, with its annotated types.
package struct PythonFunction: Hashable, Sendable {
    /// How the function is called.
    package enum Kind: Hashable, Sendable { case scalar, vectorized, table }

    /// A parameter of the function.
    package struct Parameter: Hashable, Sendable {
        package var type: SQLType
        package var acceptsNull: Bool

        package init(_ type: SQLType, acceptsNull: Bool) {
            (self.type, self.acceptsNull) = (type, acceptsNull)
        }
    }

    /// The name in SQL.
    package var name: String
    /// `module.function`.
    package var path: String
    package var kind: Kind
    package var parameters: [Parameter]
    /// One column, unless it is a table function.
    package var results: [SQLField]

    package init(
        name: String, path: String, kind: Kind, parameters: [Parameter], results: [SQLField]
    ) {
        (self.name, self.path, self.kind) = (name, path, kind)
        (self.parameters, self.results) = (parameters, results)
    }
}
