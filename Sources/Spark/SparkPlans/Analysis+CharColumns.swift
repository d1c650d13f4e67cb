internal import MillraceBase
internal import SQLLanguage

// A CHAR column is a string whose metadata has its declared type. `CharPadding` compares it.
extension Analysis {
    func charLengths(of relation: Relation) -> [Int?] {
        let hasAny = tables.values.contains { table in
            table.schema.contains { $0.nullability.charLength != nil }
        }
        guard hasAny else { return [] }

        // The analysis takes the relations that it has seen for finished ones.
        var copy = nullability
        return copy.columns(of: relation).map(\.charLength)
    }

    /// Pads the values of a source, which another writer may have stored without their spaces.
    func paddingCharColumns(of source: Frame) throws -> Frame {
        let lengths = source.columns.map(\.nullability.charLength)
        guard lengths.contains(where: { $0 != nil }) else { return source }

        let items = lengths.enumerated().map { index, length -> ExpressionSyntax in
            let value = source.reference(index)
            guard let length, source.type(index) == .string else { return value }

            let padded = ExpressionSyntax.call(
                "greatest", [.call("length", [value]), .number(length)])
            return ExpressionSyntax.call("rpad", [value, padded]).named(source.name(index))
        }
        return source.replacing(try select(items, over: source).relation)
    }
}

extension Nullability {
    private static let declaredTypeKey = "__CHAR_VARCHAR_TYPE_STRING"

    /// Nil unless the column is a CHAR.
    var charLength: Int? {
        // The metadata of pyspark.ml can be too large to parse at each step.
        guard let metadata, !metadata.hasPrefix(#"{"ml_attr""#),
            let type = Parser.sparkJSON(metadata)?[Self.declaredTypeKey]?.text,
            type.hasPrefix("char(")
        else { return nil }
        return Int32(type.dropFirst("char(".count).dropLast()).map { Int($0) }
    }
}
