package import SQLLanguage

// Restores the columns that earlier steps dropped, because Spark lets filters and sorts use them.
extension Frame {
    /// The step, with the dropped columns after its own.
    /// - Parameter keysOnly: restores only the keys that a join with `USING` has merged.
    func restoringDropped(keysOnly: Bool, _ settings: QuerySettings) -> Frame {
        if let wide = unresolved?.restoringDropped(keysOnly: keysOnly, settings) {
            return wide === unresolved ? self : wide
        }

        guard isTransparent, let original = inputs.first else { return self }
        let input = original.restoringDropped(keysOnly: keysOnly, settings)
        let copied = Set(columns.compactMap(\.source))
        let dropped = input.columns.indices.filter {
            !copied.contains($0) && (!keysOnly || input.columns[$0].name.needsQualifier)
        }
        .prefix(max(SQLLimits.columns - columns.count, 0))
        guard !dropped.isEmpty,
            let wide = relation.passing(Array(dropped), of: input.relation, for: original.relation)
        else { return self }
        let taken = Set(
            columns.filter { !$0.name.needsQualifier }.map { settings.folded($0.name.text) })
        let restored = dropped.map { index in
            var column = input.columns[index]
            column.source = index
            column.name.isHidden = true
            if taken.contains(settings.folded(column.name.text)) {
                column.name.needsQualifier = true
                // A later column with the name hides this one, also from qualified names.
                if !input.columns[index].name.needsQualifier { column.name.qualifier = nil }
            }
            return column
        }
        return Frame(
            wide, columns: columns + restored, inputs: [input], planID: planID, isTransparent: true)
    }
}

extension Relation {
    /// The relation with further columns after its own; nil if an operator cannot pass them on.
    /// - Parameters:
    ///   - columns: the further columns.
    ///   - wide: replaces `original`, and starts with its columns.
    ///   - original: a relation that this one reads through its first inputs.
    func passing(_ columns: [Int], of wide: Relation, for original: Relation) -> Relation? {
        if self === original { return wide.selecting(Array(fields.indices) + columns) }
        guard inputs.count == 1, let input = inputs[0].passing(columns, of: wide, for: original)
        else { return nil }
        let width = inputs[0].fields.count
        let passed = width..<input.fields.count
        let extra = Array(input.fields[width...])
        switch kind {
        case .project(let expressions):
            let copies = passed.map { BoundExpression.column($0, input.fields[$0].type) }
            return Relation(.project(expressions + copies), inputs: [input], fields: fields + extra)
        case .filter, .sort, .spark, .over, .rank, .tableFunction:
            let all = fields[..<width] + extra + fields[width...]
            return Relation(kind, inputs: [input], fields: Array(all))
                .selecting(Array(0..<width) + (input.fields.count..<all.count) + passed)
        default: return nil
        }
    }

    package func selecting(_ columns: [Int]) -> Relation {
        columns == Array(fields.indices) ? self : keeping(columns)
    }

    /// A project of the columns, even if they are all of them.
    package func keeping(_ columns: [Int]) -> Relation {
        Relation(
            .project(columns.map(reference)), inputs: [self], fields: columns.map { fields[$0] })
    }
}
