internal import MillraceBase
internal import MillraceConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLPython
internal import SQLValues
internal import SparkPlans
internal import SparkRuntime

/// The JSON schema in the footer of a Parquet file. Only it has the user-defined types and the
/// metadata of columns.
enum FooterSchema {
    /// The footer's key-value metadata; empty if Parquet's own schema says everything.
    static func properties(for schema: [SparkField]) -> [String: String] {
        func hasUserType(_ type: SQLType) -> Bool {
            UserType(type) != nil || type.children.contains(where: hasUserType)
        }
        guard schema.contains(where: { $0.nullability.hasMetadata || hasUserType($0.type) }) else {
            return [:]
        }
        return [ParquetFile.sparkSchemaKey: SchemaJSON.json(struct: schema)]
    }

    /// The columns of a file with the user-defined types and the metadata of its footer. As in
    /// Spark, a footer that cannot be parsed is ignored.
    static func applying(_ json: String?, to stored: [SQLField]) -> [SparkField] {
        let members = json.flatMap(Parser.sparkJSON)?["fields"]?.elements ?? []
        let declared = members.compactMap { try? Parser.sparkField(json: $0) }
        let types = Dictionary(declared.map { ($0.name, $0.type) }) { first, _ in first }
        return stored.map { SparkField($0.name, withUserTypes($0.type, of: types[$0.name])) }
            .withMetadata(of: declared)
    }

    /// Releases up to 0.4.0 stored the TINYINT of a user-defined type as an INT.
    private static func withUserTypes(_ stored: SQLType, of declared: SQLType?) -> SQLType {
        switch (stored, declared) {
        case (.row(let fields), .row(let others)) where fields.map(\.name) == others.map(\.name):
            let parts = zip(fields, others).map {
                SQLField($0.name, withUserTypes($0.type, of: $1.type))
            }
            guard let user = UserType(.row(others)), parts.dropFirst() == others.dropFirst() else {
                return .row(parts)
            }
            return user.field.type
        case (.array(let element), .array(let other)):
            return .array(withUserTypes(element, of: other))
        case (.map(let key, let value), .map(let otherKey, let other)):
            return .map(
                key: withUserTypes(key, of: otherKey), value: withUserTypes(value, of: other))
        default: return stored
        }
    }
}
