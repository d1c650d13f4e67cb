/// Spark compares a `CHAR` column with constants and with other `CHAR` columns as if all had the
/// greatest of their lengths. A comparison with any other string sees the column's spaces.
struct CharPadding {
    let settings: QuerySettings

    /// - Parameter lengths: nil for each value that is not a `CHAR` column.
    func padded(
        _ values: [BoundExpression], lengths: [Int?]
    ) throws(ScriptError) -> [BoundExpression] {
        guard lengths.contains(where: { $0 != nil }) else { return values }
        let known = zip(values, lengths).compactMap { $1 ?? constantLength(of: $0) }
        guard known.count == values.count, let longest = known.max() else { return values }

        var results = values
        for index in values.indices where known[index] < longest {
            results[index] = try call("RPAD", values[index], Self.number(longest))
        }
        return results
    }

    /// Adds or removes spaces at the end. A value with too many other characters stays longer.
    func resized(_ value: BoundExpression, to length: Int) throws(ScriptError) -> BoundExpression {
        let least = try call("LENGTH", try call("RTRIM", value))
        return try call("RPAD", value, try call("GREATEST", least, Self.number(length)))
    }

    private func call(
        _ name: String, _ operands: BoundExpression...
    ) throws(ScriptError) -> BoundExpression {
        let result = try Functions.resolve(name, operands, in: settings)
        return Functions.constant(result, in: settings).map { .literal($0, result.type) } ?? result
    }

    private static func number(_ value: Int) -> BoundExpression {
        .literal(.integer(Int64(value)), .int)
    }

    func constantLength(of value: BoundExpression) -> Int? {
        guard value.type == .string else { return nil }
        return Functions.constant(value, in: settings).map {
            $0.stringValue?.unicodeScalars.count ?? 0
        }
    }
}

extension QueryBinder {
    func withCharLengths(_ source: Source) -> Source {
        let lengths = catalog.spark?.charLengths(of: source.relation) ?? []
        guard !lengths.isEmpty else { return source }

        var source = source
        for (index, column) in source.columns.enumerated() {
            source.columns[index].charLength = column.value.columnIndex.flatMap { lengths[$0] }
        }
        return source
    }
}

extension SelectBinder {
    /// Spark 4.3 pads nothing for `BETWEEN`, `NULLIF` and the results of subqueries.
    private static let comparisons: Set = [
        "=", "==", "<>", "!=", "<", "<=", ">", ">=", "<=>", "IS NOT DISTINCT FROM", "EQUAL_NULL",
        "IN",
    ]

    /// Pads the operands that a function compares.
    func padCompared(
        _ values: inout [BoundExpression], written: [ExpressionSyntax], in function: String
    ) throws(ScriptError) {
        let isChoice = function == "SIMPLE CASE" || function == "DECODE"
        guard isChoice || Self.comparisons.contains(function) else { return }

        let lengths = zip(values, written).map { value, syntax -> Int? in
            // The value does not show a cast to STRING.
            if case .cast = syntax.kind { return nil }
            return charLength(of: value)
        }
        guard let first = lengths.firstIndex(where: { $0 != nil }), first == 0 || function != "IN"
        else { return }

        // The list of IN must have only columns or only constants.
        if function == "IN", Set(lengths.dropFirst().map { $0 == nil }).count > 1 { return }

        let padding = CharPadding(settings: settings)
        guard isChoice else { return values = try padding.padded(values, lengths: lengths) }

        // All branches share the first value, so the others get its length.
        for index in stride(from: 1, to: values.count - 1, by: 2) {
            guard let length = lengths[0] ?? padding.constantLength(of: values[0]),
                lengths[index] != nil
                    || first == 0 && padding.constantLength(of: values[index]) != nil
            else { continue }
            values[index] = try padding.resized(values[index], to: length)
        }
    }

    private func charLength(of value: BoundExpression) -> Int? {
        guard value.type == .string, let index = value.columnIndex, value.written == nil else {
            return nil
        }
        if index < 0 { return binder.outer?.charLength(of: parameters.elements[-1 - index]) }
        return scope.columns.first { $0.charLength != nil && $0.value == value }?.charLength
    }
}
