internal import SQLLanguage

// Keeps long chains of `withColumn` fast. This module is not optimized, so the work for each
// existing column is one plain loop.
extension Analysis {
    /// Binds only the new values, over only the columns that they read.
    /// - Returns: nil unless one projection computes them.
    func adding(
        _ values: [ExpressionSyntax], named names: [String], to input: Frame,
        metadata: [String: String]
    ) throws -> Frame? {
        guard input.columns.count + values.count <= SQLLimits.columns else { return nil }
        var references = ColumnReferences(settings: settings)
        let renumbered = references.renumbered(values)
        let existing = input.names
        guard existing.count == input.columns.count else { return nil }
        let found = settings.indices(of: names + references.names, among: existing)

        let named = Set(references.names.flatMap { found[$0] ?? [] })
        let read = references.indices + named.subtracting(references.indices).sorted()
        let source = renumbered == nil ? input : input.narrowed(to: read)
        let new = try select(SelectSyntax(renumbered ?? values), over: source, metadata: metadata)
        guard case .project(var computed) = new.relation.kind, computed.count == values.count,
            new.relation.inputs[0] === source.relation
        else { return nil }
        if source !== input {
            var copies = WrittenCall.Copies()
            computed = computed.map { value in
                value.replacingParts(&copies) { part in
                    part.columnIndex.map { .column(read[$0], part.type) }
                }
            }
        }

        var columns = input.columns
        var fields = input.relation.fields
        var expressions = input.relation.references
        var index = 0
        columns.reserveCapacity(existing.count + names.count)
        while index < existing.count {
            columns[index].source = index
            if !input.hasFieldNames { fields[index].name = existing[index] }
            index += 1
        }
        for (number, name) in names.enumerated() {
            let column = new.columns[number]
            let field = new.relation.fields[number]
            let places = found[settings.folded(name)] ?? []
            for place in places {
                columns[place] = column
                fields[place] = field
                expressions[place] = computed[number]
            }
            guard places.isEmpty else { continue }
            columns.append(column)
            fields.append(field)
            expressions.append(computed[number])
        }
        return Frame(
            Relation(.project(expressions), inputs: [input.relation], fields: fields),
            columns: columns, inputs: [input], isTransparent: true, hasFieldNames: true)
    }
}

extension Frame {
    fileprivate func narrowed(to indices: [Int]) -> Frame {
        Frame(relation.keeping(indices), columns: indices.map { columns[$0] })
    }
}

/// The columns that some expressions can read.
private struct ColumnReferences {
    let settings: QuerySettings
    /// Folded. It also has qualifiers, nested fields and the variables of lambda functions.
    var names: [String] = []
    /// The columns that are read by their index.
    var indices: [Int] = []
    /// The inverse of `indices`.
    var places: [Int: Int] = [:]

    /// The expressions over a frame that starts with the columns at `indices`.
    /// - Returns: nil for a form that can read other columns, such as a star or a subquery.
    mutating func renumbered(_ expressions: [ExpressionSyntax]) -> [ExpressionSyntax]? {
        let results = expressions.compactMap { renumbered($0) }
        return results.count == expressions.count ? results : nil
    }

    private mutating func renumbered(_ expression: ExpressionSyntax) -> ExpressionSyntax? {
        let kind: ExpressionSyntax.Kind?
        switch expression.kind {
        case .literal: return expression
        case .name(let parts):
            names += parts.map { settings.folded($0.text) }
            return expression
        case .column(let index):
            if places[index] == nil {
                places[index] = indices.count
                indices.append(index)
            }
            kind = places[index].map { .column($0) }
        case .operation(let name, let operands):
            kind = renumbered(operands).map { .operation(name, $0) }
        case .cast(let value, let type, let orNull):
            kind = renumbered(value).map { .cast($0, type, orNull: orNull) }
        case .field(let value, let name): kind = renumbered(value).map { .field($0, name) }
        case .alias(let value, let aliases): kind = renumbered(value).map { .alias($0, aliases) }
        case .lambda(let variables, let body):
            kind = renumbered(body).map { .lambda(variables, $0) }
        case .call(var call):
            guard !call.isStar, !call.omitsParentheses, call.order.isEmpty, call.filter == nil,
                call.over == nil, let arguments = renumbered(call.arguments)
            else { return nil }
            call.arguments = arguments
            kind = .call(call)
        default: return nil
        }
        guard let kind else { return nil }
        var result = expression
        result.kind = kind
        return result
    }
}
