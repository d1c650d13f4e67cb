internal import SQLLanguage
internal import SparkWire

// The steps with two inputs.
extension Analysis {
    private static let joinKinds: [Proto.Join.JoinType?: JoinSpec.Kind] = [
        .inner: .inner, .fullOuter: .full, .leftOuter: .left, .rightOuter: .right, .leftAnti: .anti,
        .leftSemi: .semi, .cross: .inner,
    ]

    func join(_ body: ProtoMessage<Proto.Join>) throws -> Frame {
        let left = try frame(try body.child(.left))
        let right = try frame(try body.child(.right))
        let type = body.value(.joinType, as: Proto.Join.JoinType.self, ifAbsent: .inner)
        guard let kind = Self.joinKinds[type] else {
            throw SparkError.malformed("an unknown join type")
        }
        guard !body.has(.usingColumns) else {
            return try join(kind, left, right, using: body.strings(.usingColumns))
        }
        return try join(
            kind, left, right,
            on: try body.message(.joinCondition).map(translator(left, right).expression))
    }

    func join(
        _ kind: JoinSpec.Kind, _ left: Frame, _ right: Frame, on condition: ExpressionSyntax?
    ) throws -> Frame {
        var columns = left.columns + (kind.hasRightColumns ? right.columns : [])
        for index in columns.indices {
            columns[index].source = index
            if kind == .full || kind == (index < left.columns.count ? .right : .left)
                || left.relation.isStreaming && right.relation.isStreaming
            {
                columns[index].nullability.isNullable = true
            }
        }
        let rows = try binder.join(kind, left.input, right.input, on: condition)
        return Frame(
            try binder.project(rows, columns: Array(columns.indices), names: []), columns: columns,
            inputs: [left, right])
    }

    /// Joins on the equality of pairs of columns.
    func join(
        _ kind: JoinSpec.Kind, _ left: Frame, _ right: Frame, on keys: [(left: Int, right: Int)]
    ) throws -> Frame {
        let width = left.columns.count
        let equalities = keys.map {
            ExpressionSyntax.call(
                "=", [left.reference($0.left), right.reference($0.right, shiftedBy: width)])
        }
        return try join(kind, left, right, on: .all(equalities))
    }

    /// The result starts with the keys. The original keys remain for qualified names.
    private func join(
        _ kind: JoinSpec.Kind, _ left: Frame, _ right: Frame, using names: [String]
    ) throws -> Frame {
        let width = left.columns.count
        let keys = try names.map { name in
            (left: try key(name, of: left, "left"), right: try key(name, of: right, "right"))
        }
        let joined = try join(kind, left, right, on: keys)
        let pairs = keys.map { kind.hasRightColumns ? [$0.left, width + $0.right] : [$0.left] }
        let shown = kind == .full ? [] : pairs.map { $0[kind == .right ? 1 : 0] }
        let merged =
            kind == .full
            ? pairs.map { pair in
                ExpressionSyntax.call("coalesce", pair.map { joined.reference($0) })
                    .named(joined.name(pair[0]))
            } : shown.map { joined.reference($0) }
        let paired = Set(pairs.joined())
        let others = joined.visible.filter { !paired.contains($0) }
        let listed = Set(shown + others)
        let hidden = joined.columns.indices.filter { !listed.contains($0) }
        let result = try select(
            merged + (others + hidden).map { joined.reference($0) }, over: joined)
        var columns = result.columns
        for (index, source) in zip(columns.indices.suffix(hidden.count), hidden) {
            columns[index].name = joined.columns[source].name
            columns[index].source = source
            columns[index].name.needsQualifier = true
        }
        return Frame(result.relation, columns: columns, inputs: [left, right])
    }

    private func key(_ name: String, of input: Frame, _ side: String) throws -> Int {
        // The first of several columns with the name is the key.
        if let first = input.indices(named: settings.folded(name), settings).first { return first }
        throw SparkError(
            .analysis,
            "[UNRESOLVED_USING_COLUMN_FOR_JOIN] USING column \(name.quotedName) cannot be resolved "
                + "on the \(side) side of the join. The \(side)-side columns: "
                + "[\(input.names.map(\.quotedName).joined(separator: ", "))].")
    }

    // MARK: Set operations

    func setOperation(_ body: ProtoMessage<Proto.SetOperation>) throws -> Frame {
        let kind: QuerySyntax.SetOperator =
            switch body.value(.setOpType, as: Proto.SetOperation.SetOpType.self) {
            case .intersect: .intersect
            case .union: .union
            case .except: .except
            default: throw SparkError.malformed("an unknown set operation")
            }
        var sides = [try frame(try body.child(.leftInput)), try frame(try body.child(.rightInput))]
        if body.bool(.byName) == true {
            sides = try matchedByName(
                sides, allowsMissing: body.bool(.allowMissingColumns) ?? false)
        }
        let left = try copy(sides[0].visible, of: sides[0])
        guard left.columns.count == sides[1].visible.count else {
            throw SparkError(
                .analysis,
                "[NUM_COLUMNS_MISMATCH] \(kind.rawValue) requires inputs with the same number of "
                    + "columns, but the first has \(left.columns.count) and the second has "
                    + "\(sides[1].visible.count).")
        }
        let operands = sides.map(query)
        let rows = try frame(
            of: QuerySyntax(
                .set(kind, keepsDuplicates: body.bool(.isAll) ?? false, operands),
                at: ExpressionSyntax.nowhere))
        var columns = left.copies
        for index in columns.indices {
            // Both sides can be one relation, which then has the metadata of the second.
            let isWidened = rows.type(index) != left.type(index)
            columns[index].nullability = rows.columns[index].nullability.with(
                metadata: isWidened ? nil : columns[index].nullability.metadata)
        }
        return Frame(rows.relation, columns: columns, inputs: [left])
    }

    /// Both sides of `unionByName`, with their columns and nested fields in the same order.
    private func matchedByName(_ sides: [Frame], allowsMissing: Bool) throws -> [Frame] {
        let fields = sides.map { side in side.visible.map { SQLField(side.name($0), side.type($0)) }
        }
        let all = try merge(fields[0], fields[1], allowsMissing: allowsMissing)
        return try sides.map { side in
            let items = try all.map { field in
                guard let index = try side.find([Identifier(field.name)], settings)?.column else {
                    // An untyped NULL takes the nullable flags of the other side's parts.
                    return ExpressionSyntax.literal(.null, field.type.isNested ? .null : field.type)
                        .named(field.name)
                }
                guard side.type(index).shape(settings) != field.type.shape(settings) else {
                    return side.reference(index)
                }
                return try side.reference(index)
                    .arranged(from: side.type(index), like: field.type, settings).named(field.name)
            }
            return try select(items, over: side)
        }
    }

    /// The left fields, then those that only the right side has.
    private func merge(
        _ left: [SQLField], _ right: [SQLField], allowsMissing: Bool
    ) throws -> [SQLField] {
        func merged(_ first: SQLType, _ second: SQLType?) throws -> SQLType {
            switch (first, second) {
            case (.row(let left), .row(let right)):
                .row(try merge(left, right, allowsMissing: allowsMissing))
            case (.array(let left), .array(let right)): .array(try merged(left, right))
            default: first
            }
        }
        let inLeft = left.finder(settings)
        let inRight = right.finder(settings)
        let added = right.filter { inLeft($0.name) == nil }
        let missing = left.first { inRight($0.name) == nil }
        if !allowsMissing, let field = missing ?? added.first {
            let names = (missing == nil ? left : right).map(\.name).joined(separator: ", ")
            throw SparkError(
                .analysis,
                "[UNRESOLVED_COLUMN_AMONG_FIELD_NAMES] Cannot resolve column name "
                    + "\"\(field.name)\" among (\(names)). Pass allowMissingColumns=True to fill "
                    + "it with NULL.")
        }
        return try left.map {
            SQLField($0.name, try merged($0.type, inRight($0.name)?.type))
        } + added
    }
}
