package import SQLValues

/// The relations that some roots read, directly or indirectly.
package struct PlanGraph {
    package let roots: [Relation]
    /// Each relation once, after its inputs.
    package private(set) var relations: [Relation] = []
    private var readerCounts: [Relation: Int] = [:]

    package init(_ roots: [Relation]) {
        self.roots = roots
        var open = roots.reversed().map { (relation: $0, hasInputs: false) }
        while let (relation, hasInputs) = open.popLast() {
            if hasInputs {
                relations.append(relation)
                continue
            }
            readerCounts[relation, default: 0] += 1
            guard readerCounts[relation] == 1 else { continue }
            open.append((relation, true))
            open += relation.inputs.reversed().map { ($0, false) }
        }
    }

    /// The relations that read no stream.
    package var staticParts: [Relation] { relations.filter { !$0.isStreaming } }

    /// Whether the relation has more than one reader.
    package func isShared(_ relation: Relation) -> Bool { readerCounts[relation, default: 0] > 1 }

    /// Whether one reader needs everything that a relation reads, and no other reader needs any of
    /// it. The relation may be a copy of one of the plan, with further operators.
    package func hasOnlyReader(of relation: Relation) -> Bool {
        let part = PlanGraph([relation])
        return part.relations.allSatisfy {
            !isShared($0) || readerCounts[$0] == part.readerCounts[$0]
        }
    }

    /// Replaces each relation, inputs first, and returns the replacements of the roots.
    /// - Parameter replace: Gets a relation and the replacements of its inputs.
    package func rewritten<Failure>(
        _ replace: (Relation, _ inputs: [Relation]) throws(Failure) -> Relation
    ) throws(Failure) -> [Relation] {
        var results: [Relation: Relation] = [:]
        for relation in relations {
            results[relation] = try replace(relation, relation.inputs.compactMap { results[$0] })
        }
        return roots.compactMap { results[$0] }
    }
}

extension Relation {
    package func reference(to column: Int) -> BoundExpression {
        .column(column, fields[column].type)
    }

    package var references: [BoundExpression] { fields.indices.map(reference) }

    package var names: [String] { fields.map(\.name) }

    /// The columns of a project over the relation. Those that it copies keep their clocks.
    package func fields(of expressions: [BoundExpression], named names: [String]) -> [SQLField] {
        zip(names, expressions).map { name, expression in
            SQLField(
                name, expression.type, clock: expression.columnIndex.flatMap { fields[$0].clock })
        }
    }

    /// Whether the relation is a project or a filter.
    package var isRowwise: Bool {
        switch kind {
        case .project, .filter: true
        default: false
        }
    }

    /// The expressions of a project or a filter.
    package var rowExpressions: [BoundExpression] {
        switch kind {
        case .project(let expressions): expressions
        case .filter(let condition): [condition]
        default: []
        }
    }

    package func replacingInputs(_ inputs: [Relation]) -> Relation {
        inputs == self.inputs ? self : copy(kind, inputs: inputs)
    }

    /// Returns a new relation with the same fields and position.
    package func copy(_ kind: Kind, inputs: [Relation]) -> Relation {
        Relation(kind, inputs: inputs, fields: fields, at: position)
    }

    /// Applies conditions in order. One that can fail starts a new filter, so it is evaluated only
    /// for the rows that the earlier conditions accept.
    package func filtered(by conditions: [BoundExpression]) -> Relation {
        var groups: [[BoundExpression]] = []
        for condition in conditions {
            if groups.isEmpty || condition.canFail && groups.count < 16 { groups.append([]) }
            groups[groups.count - 1].append(condition)
        }
        return groups.reduce(self) {
            Relation(.filter(.all($1)), inputs: [$0], fields: fields, at: position)
        }
    }
}

extension Relation {
    /// Equal for relations that differ only in the names of their columns.
    package struct Signature: Hashable {
        private let kind: Kind
        private let inputs: [Relation]
        private let types: [SQLType]
        private let clocks: [SQLField.Clock?]

        package init(_ kind: Kind, inputs: [Relation], fields: [SQLField]) {
            self.kind = kind
            self.inputs = inputs
            types = fields.map(\.type)
            clocks = fields.map(\.clock)
        }

        package func hash(into hasher: inout Hasher) {
            hasher.combine(inputs)
            guard case .project(let expressions) = kind else { return hasher.combine(kind) }
            // Most columns of a wide project are copies, which rarely tell two projects apart.
            for (index, expression) in expressions.enumerated()
            where expression.columnIndex != index {
                hasher.combine(expression)
            }
        }
    }
}

extension [SQLField] {
    /// The fields as ordinary columns, except for those at the indices in `kept`.
    package func withoutClocks(except kept: Set<Int> = []) -> [SQLField] {
        enumerated().map { kept.contains($0) ? $1 : SQLField($1.name, $1.type) }
    }
}

extension JoinSpec.Kind {
    /// Whether the left columns are NULL for a right row without a match.
    package var padsLeft: Bool { self == .right || self == .full }
    package var padsRight: Bool { self == .left || self == .full }
}
