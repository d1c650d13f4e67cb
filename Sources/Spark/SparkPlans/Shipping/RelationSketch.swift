package import SQLLanguage
package import SparkWire

/// Describes a plan in terms of other plans that both processes have. It covers what the server
/// does to a DataFrame: limits, selections of columns, the keys of partitions, stored rows in the
/// place of an operator, and the small sides of joins.
package final class RelationSketch {
    private enum Field: Int, ProtoField {
        case node = 1
        /// The position of a known relation or expression, which the node equals or resembles.
        case same, like, kindLike
        /// The position of a known pandas call, to which the node adds a key.
        case callLike
        case input, id, limit, offset, column, name, type, field, value, number, real, key
        case isDescending, nullsFirst, isEventTime
        /// The position of a known join, of which the node is the static form.
        case joinLike
        /// The small side that the node emits or filters by.
        case side, low, high, matchesNull
    }

    private typealias Writer = MessageWriter<Field>

    private struct Shape: Hashable {
        let kind: Relation.Kind
        let fields: [SQLField]

        init(_ relation: Relation) {
            kind = relation.kind
            fields = relation.fields
        }
    }

    private let known: [Relation]
    private lazy var parts = PlanParts(of: known)
    private var sides: [StaticInput] = []

    package init(over roots: [Relation]) { known = PlanGraph(roots).relations }

    /// - Returns: nil if the plan has an operator that cannot be described.
    package func encode(_ root: Relation) -> [UInt8]? {
        let positions = Dictionary(uniqueKeysWithValues: zip(known, 0...))
        lazy var shapes = Dictionary(zip(known.map(Shape.init), 0...)) { first, _ in first }
        var numbers = [Relation: Int]()
        var nodes = MessageWriter<Field>()
        for relation in PlanGraph([root]).relations {
            var node = MessageWriter<Field>()
            if let position = positions[relation] {
                node.add(.same, int: position)
            } else {
                node.add(.input, strings: relation.inputs.map { "\(numbers[$0] ?? -1)" })
                if let position = shapes[Shape(relation)] {
                    node.add(.like, int: position)
                } else {
                    describe(relation, in: &node)
                    guard let copy = try? build(try ProtoMessage(node.bytes[...]), relation.inputs),
                        Shape(copy) == Shape(relation)
                    else { return nil }
                }
            }
            numbers[relation] = numbers.count
            nodes.add(.node, bytes: node.bytes)
        }
        return nodes.bytes
    }

    private func describe(_ fields: [SQLField], in node: inout Writer) {
        for field in fields {
            node.add(.field, as: Field.self) {
                $0.add(.name, string: field.name)
                $0.add(.type, int: parts.typePositions[field.type] ?? -1)
                $0.add(.isEventTime, bool: field.clock == .event)
            }
        }
    }

    private func describe(_ side: StaticInput, in node: inout Writer) {
        if !sides.contains(side) { sides.append(side) }
        node.add(.side, as: Field.self) {
            $0.add(.number, int: sides.firstIndex(of: side) ?? -1)
            describe(side.relation.fields, in: &$0)
        }
    }

    private func describe(_ filter: KeyFilter, in node: inout Writer) {
        describe(filter.source, in: &node)
        node.add(.column, int: filter.column)
        node.add(.number, int: filter.sourceColumn)
        node.add(.matchesNull, bool: filter.matchesNull)
        guard let bounds = filter.bounds else { return }
        node.add(.low, int: bounds.lowerBound)
        node.add(.high, int: bounds.upperBound)
    }

    private func describe(_ relation: Relation, in node: inout Writer) {
        describe(relation.fields, in: &node)

        var keys: [SortKey] = []
        switch relation.kind {
        case .spark(.staticRows(let side)): return describe(side, in: &node)
        case .spark(.keyFilter(let filter)): return describe(filter, in: &node)
        case .spark(.staticJoin(let join)):
            return node.add(.joinLike, int: known.firstIndex { $0.kind == .join(join) } ?? -1)
        case .scan(let table, _): return node.add(.id, string: table[option: "id"] ?? "")
        case .project(let values): return describe(values, in: &node)
        case .join(let join): describe(join.condition.map { [$0] } ?? [], in: &node)
        case .aggregate(let columns, _): keys = columns.map { SortKey($0) }
        case .spark(.shares(let count, let columns)):
            keys = columns.map { SortKey($0) }
            node.add(.number, int: count)
        case .spark(.python):
            if let model = known.firstIndex(where: { $0.kind.carryingKey == relation.kind }) {
                return node.add(.callLike, int: model)
            }
        case .sort(let order, let limit, let offset):
            keys = order
            if let limit { node.add(.limit, int: limit) }
            node.add(.offset, int: offset)
        default: break
        }

        for key in keys {
            node.add(.key, as: Field.self) {
                $0.add(.column, int: key.column)
                $0.add(.isDescending, bool: key.isDescending)
                $0.add(.nullsFirst, bool: key.nullsFirst)
            }
        }
        let outline = relation.kind.with(keys: [], condition: nil)
        let model = known.firstIndex { $0.kind.with(keys: [], condition: nil) == outline }
        if let model { node.add(.kindLike, int: model) }
    }

    private func describe(_ values: [BoundExpression], in node: inout Writer) {
        for value in values {
            node.add(.value, as: Field.self) {
                $0.add(.type, int: parts.typePositions[value.type] ?? -1)
                switch value.kind {
                case .column(let index): $0.add(.column, int: index)
                case .literal(.integer(let number)): $0.add(.number, int: number)
                // A search would not tell 0.0 from -0.0.
                case .literal(.real(let number)): $0.add(.real, double: number)
                default: $0.add(.kindLike, int: parts.kindPositions[value.kind] ?? -1)
                }
                describe(value.operands, in: &$0)
            }
        }
    }

    package func decode(_ encoded: ArraySlice<UInt8>) throws(SparkError) -> Relation {
        var built: [Relation] = []
        for node in try ProtoMessage<Field>(encoded).messages(.node, as: Field.self) {
            let inputs = try node.strings(.input).map { text throws(SparkError) in
                try Self.element(of: built, at: Int64(text))
            }
            built.append(try build(node, inputs))
        }
        return try Self.element(of: built, at: Int64(built.count - 1))
    }

    private static func element<Element>(of all: [Element], at index: Int64?) throws(SparkError)
        -> Element
    {
        guard let index, all.indices.contains(Int(index)) else { throw PlanTape.mismatch }
        return all[Int(index)]
    }

    private func build(_ node: ProtoMessage<Field>, _ inputs: [Relation]) throws(SparkError)
        -> Relation
    {
        func model(_ field: Field) throws(SparkError) -> Relation {
            try Self.element(of: known, at: node.int(field))
        }
        if node.has(.same) { return try model(.same) }
        if node.has(.like) { return try model(.like).with(model(.like).kind, inputs: inputs) }

        let fields = try fields(of: node)
        if let id = node.string(.id) {
            return DataFrame(rows: id, schema: fields.map { SparkField($0.name, $0.type) }).relation
        }
        return Relation(try kind(of: node), inputs: inputs, fields: fields)
    }

    private func fields(of node: ProtoMessage<Field>) throws(SparkError) -> [SQLField] {
        try node.messages(.field, as: Field.self).map { field throws(SparkError) in
            SQLField(
                field.string(.name) ?? "", try Self.element(of: parts.types, at: field.int(.type)),
                clock: field.bool(.isEventTime) == true ? .event : nil)
        }
    }

    /// Nil unless the node belongs to a join with a small side.
    private func joinOperator(of node: ProtoMessage<Field>) throws(SparkError) -> SparkOperator? {
        if let model = node.int(.joinLike),
            case .join(let join) = try Self.element(of: known, at: model).kind
        {
            return .staticJoin(join)
        }

        guard let described = try node.message(.side, as: Field.self) else { return nil }
        if described.int(.number) == Int64(sides.count) {
            sides.append(StaticInput(fields: try fields(of: described)))
        }
        let side = try Self.element(of: sides, at: described.int(.number))
        guard let column = node.int(.column) else { return .staticRows(side) }

        var filter = KeyFilter(
            column: Int(column), source: side, sourceColumn: Int(node.int(.number) ?? 0),
            matchesNull: node.bool(.matchesNull) == true)
        if let low = node.int(.low), let high = node.int(.high) {
            filter.bounds = low...max(low, high)
        }
        return .keyFilter(filter)
    }

    private func kind(of node: ProtoMessage<Field>) throws(SparkError) -> Relation.Kind {
        if let found = try joinOperator(of: node) { return .spark(found) }

        let keys = try node.messages(.key, as: Field.self).map {
            SortKey(
                Int($0.int(.column) ?? 0), isDescending: $0.bool(.isDescending) == true,
                nullsFirst: $0.bool(.nullsFirst) == true)
        }
        if let offset = node.int(.offset) {
            return .sort(keys, limit: node.int(.limit), offset: offset)
        }
        if let model = node.int(.callLike) {
            return try Self.element(of: known, at: model).kind.carryingKey
        }
        if let count = node.int(.number) {
            return .spark(.shares(count: Int(count), keys: keys.map(\.column)))
        }

        let values = try values(of: node)
        guard let model = node.int(.kindLike) else { return .project(values) }
        return try Self.element(of: known, at: model).kind
            .with(keys: keys.map(\.column), condition: values.first)
    }

    private func values(of node: ProtoMessage<Field>) throws(SparkError) -> [BoundExpression] {
        try node.messages(.value, as: Field.self).map { value throws(SparkError) in
            let type = try Self.element(of: parts.types, at: value.int(.type))
            if let index = value.int(.column) { return .column(Int(index), type) }
            if let number = value.int(.number) { return .literal(.integer(number), type) }
            if let number = value.double(.real) { return .literal(.real(number), type) }

            let kind = try Self.element(of: parts.kinds, at: value.int(.kindLike))
            return BoundExpression(kind, try values(of: value), type: type)
        }
    }
}

/// The types and the kinds of expressions in some plans, in the same order in each process.
private final class PlanParts {
    private(set) var types: [SQLType] = []
    private(set) var kinds: [BoundExpression.Kind] = []
    private(set) lazy var typePositions = Dictionary(zip(types, 0...)) { first, _ in first }
    private(set) lazy var kindPositions = Dictionary(zip(kinds, 0...)) { first, _ in first }

    init(of relations: [Relation]) {
        // `PartitionedRows.numbered` adds these functions.
        if let hash = try? BoundExpression.sparkHash(of: [.column(0, .int)]) {
            add(hash.partition(of: 1, into: 1))
        }

        for relation in relations {
            types += relation.types
            if case .project(let values) = relation.kind { values.forEach(add) }
            if case .join(let join) = relation.kind, let test = join.condition { add(test) }
            if case .spark(.partitioning(let mark)) = relation.kind {
                mark.computedKeys?.forEach(add)
            }
        }
    }

    private func add(_ value: BoundExpression) {
        guard value.columnIndex == nil else { return }
        types.append(value.type)
        kinds.append(value.kind)
        value.operands.forEach(add)
    }
}

extension Relation.Kind {
    fileprivate var carryingKey: Self {
        if case .spark(.python(let call)) = self { .spark(.python(call.carryingKey)) } else { self }
    }

    /// An aggregation with other keys, or a join with another condition.
    fileprivate func with(keys: [Int], condition: BoundExpression?) -> Self {
        switch self {
        case .aggregate(_, let calls): return .aggregate(keys: keys, calls: calls)
        case .join(var join):
            join.condition = condition
            return .join(join)
        default: return self
        }
    }
}
