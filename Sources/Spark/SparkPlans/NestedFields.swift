internal import SQLLanguage
internal import SparkWire

// Matches nested fields by name, for `unionByName` and `to`.
extension ExpressionSyntax {
    /// The value with its nested fields in the order of another type. Missing fields are NULL.
    func arranged(
        from type: SQLType, like target: SQLType, _ settings: QuerySettings, depth: Int = 0
    ) throws -> Self {
        guard type.shape(settings) != target.shape(settings) else { return self }
        switch (type, target) {
        case (.row(let own), .row(let wanted)):
            let find = own.finder(settings)
            let parts = try wanted.flatMap { field -> [Self] in
                guard let found = find(field.name) else {
                    return [.text(field.name), .literal(.null, field.type)]
                }
                let value = Self(.field(self, Identifier(found.name)))
                return [
                    .text(field.name),
                    try value.arranged(from: found.type, like: field.type, settings, depth: depth),
                ]
            }
            return Self(
                .operation("WHEN", [.call("isnotnull", [self]), .call("named_struct", parts)]))
        case (.array(let own), .array(let wanted)):
            let name = Identifier("element \(depth)")
            let body = try Self(.name([name])).arranged(
                from: own, like: wanted, settings, depth: depth + 1)
            return .call("transform", [self, Self(.lambda([name], body))])
        case (.map, .map):
            throw SparkError.unsupported(
                "matching the struct fields in a map by name",
                instead: "give both maps the same fields in the same order")
        default: return self
        }
    }
}

extension SQLType {
    /// The names of the nested fields in order, without the types of their values.
    func shape(_ settings: QuerySettings) -> String {
        guard case .row(let fields) = self else {
            return children.map { $0.shape(settings) }.joined()
        }
        let parts = fields.map { settings.folded($0.name).quotedName + $0.type.shape(settings) }
        return "(\(parts.joined()))"
    }
}

extension [SQLField] {
    /// Returns a function that finds the first field with a name.
    func finder(_ settings: QuerySettings) -> (String) -> SQLField? {
        let known = Dictionary(map { (settings.folded($0.name), $0) }) { first, _ in first }
        return { known[settings.folded($0)] }
    }
}
