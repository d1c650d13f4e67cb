internal import MillraceStreams
package import SQLValues

/// An aggregation of a batch query whose calls each select one value of the same expression, as
/// those of a pivot do. Testing each row against each value would cost their product. So a first
/// aggregation also groups by that expression, and a second puts its results into their columns.
private struct GroupedPivot {
    private static let valuesMin = 8

    private let relation: Relation
    private let keys: [BoundExpression]
    private let subject: BoundExpression
    /// The distinct calls without their filters, and the expressions that are their arguments.
    private var calls: [AggregateCall] = []
    private var arguments: [BoundExpression] = []
    /// For each written call: its value, and its position in `calls`.
    private var cells: [(value: SQLValue, call: Int)] = []

    init?(_ relation: Relation, _ settings: QuerySettings) {
        guard case .aggregate(let keys, let written) = relation.kind,
            written.count >= Self.valuesMin,
            case .project(let values) = relation.inputs[0].kind,
            let subject = written[0].filter.flatMap({ values[$0].comparison?.left }),
            !subject.type.isNested, !subject.type.hasReals, subject.type != .null,
            values.allSatisfy(\.isDeterministic)
        else { return nil }
        self.relation = relation
        self.keys = keys.map { values[$0] }
        self.subject = subject

        for call in written {
            guard let test = call.filter.map({ values[$0] }), let comparison = test.comparison,
                comparison.name == "IS NOT DISTINCT FROM", comparison.left == subject,
                comparison.right.type == subject.type, call.function.python == nil,
                let value = Functions.constant(comparison.right, in: settings)
            else { return nil }

            var plain = call
            plain.filter = nil
            plain = plain.mappingColumns { column in
                let isGuarded =
                    values[column].operands.count == 3
                    && values[column] == values[column].operands[1].guarded(by: test)
                return Self.index(
                    of: isGuarded ? values[column].operands[1] : values[column], in: &arguments)
            }
            cells.append((value, Self.index(of: plain, in: &calls)))
        }
        guard calls.count * Self.valuesMin <= written.count else { return nil }
    }

    private static func index<Element: Equatable>(of element: Element, in list: inout [Element])
        -> Int
    {
        if !list.contains(element) { list.append(element) }
        return list.firstIndex(of: element) ?? 0
    }

    /// Rows with other values must still create their groups, but cause no errors.
    private func isListed() throws(ScriptError) -> BoundExpression {
        var seen: Set<SQLValue> = [.null]
        let listed = cells.map(\.value).filter { seen.insert($0).inserted }
        var tests = [try Functions.resolve("IS NULL", [subject])].filter { _ in
            cells.contains { $0.value == .null }
        }
        if !listed.isEmpty {
            let literals = listed.map { BoundExpression.literal($0, subject.type) }
            tests.append(try Functions.resolve("IN", [subject] + literals))
        }
        return tests.count == 1 ? tests[0] : BoundExpression(.call(.or), tests, type: .boolean)
    }

    func rewritten() throws(ScriptError) -> Relation {
        func step(_ kind: Relation.Kind, _ input: Relation, _ types: [SQLType]) -> Relation {
            let names = relation.names.prefix(keys.count)
            let fields = types.enumerated().map {
                SQLField($0 < names.count ? names[$0] : "$pivot\($0)", $1)
            }
            return Relation(kind, inputs: [input], fields: fields, at: relation.position)
        }
        func project(_ values: [BoundExpression], _ input: Relation) -> Relation {
            step(.project(values), input, values.map(\.type))
        }

        let test = try isListed()
        let guarded = arguments.map { $0.canFail ? $0.guarded(by: test) : $0 }
        let rows = project(keys + [subject, test] + guarded, relation.inputs[0].inputs[0])
        let filtered = calls.map { call in
            var moved = call.mappingColumns { $0 + keys.count + 2 }
            moved.filter = keys.count + 1
            return moved
        }
        let groups = step(
            .aggregate(keys: Array(0...keys.count), calls: filtered), rows,
            keys.map(\.type) + [subject.type] + calls.map(\.type))

        let parts = keys.count..<groups.fields.count
        let entry = Kernel.row.call(parts.map(groups.reference), .row(Array(groups.fields[parts])))
        let entries = project(keys.indices.map(groups.reference) + [entry], groups)

        let results = Array(relation.fields.dropFirst(keys.count))
        var placing = AggregateCall(.pivot, [keys.count], type: .row(results))
        placing.constants = cells.map {
            .list([$0.value, .integer(Int64($0.call)), calls[$0.call].function.emptyResult])
        }
        let placed = step(
            .aggregate(keys: Array(keys.indices), calls: [placing]), entries,
            keys.map(\.type) + [placing.type])

        let columns = results.indices.map { placed.reference(to: keys.count).selecting([$0]) }
        return relation.copy(
            .project(keys.indices.map(placed.reference) + columns), inputs: [placed])
    }
}

extension PlanGraph {
    /// Applies `GroupedPivot` to a plan whose columns are pruned.
    package func rootsWithGroupedPivots(_ settings: QuerySettings) -> [Relation] {
        rewritten { original, inputs in
            let relation = original.replacingInputs(inputs)
            return (try? GroupedPivot(relation, settings)?.rewritten()) ?? relation
        }
    }
}

extension AggregateFunction {
    /// Its input is an aggregation of a batch query, which retracts nothing.
    fileprivate static let pivot = AggregateFunction(
        "PIVOT", dialects: [], checking: { ($0.operands, [], .null) }, acceptsNull: false,
        isDistinct: false, empty: .null,
        .invertible { call, _, arena in PivotAccumulator(call, arena: arena) })
}

/// Collects ROWs of a value and its results, and gives a ROW with a field for each constant. A
/// constant has a value, the position of a result, and what stands for a missing one.
private final class PivotAccumulator: Accumulator {
    private let arena: Arena
    /// By the encoded value.
    private let fields = KeyedTable<[(field: Int, result: Int)]>()
    private var defaults: [Bytes] = []
    /// Owns `defaults`.
    private let constants = Arena()
    private var results: [Bytes] = []
    private let encoded = ValueWriter()

    init(_ call: AggregateCall, arena: Arena) {
        self.arena = arena
        for (field, constant) in call.constants.enumerated() {
            guard case .list(let parts) = constant else { continue }
            encoded.reset().append(parts[2])
            defaults.append(constants.copy(encoded.bytes))

            encoded.reset().append(parts[0])
            fields.entry(KeyBytes(encoded.bytes), initial: []).pointee.value
                .append((field, Int(parts[1].integerValue ?? 0)))
        }
    }

    var cellSize: Int { MemoryLayout<CellBytes>.size }

    func add(_ input: AccumulatorInput) {
        for row in input.rows {
            encoded.reset()
            encoded.append(bytes: input.values.strings[row])
            input.state(row, as: CellBytes.self).pointee.append(encoded.bytes, in: arena)
        }
    }

    func write(_ cell: Cell, to writer: ValueWriter) {
        writer.append(bytes: cell.load(as: CellBytes.self).bytes)
    }

    func merge(_ reader: inout ValueReader, into cell: Cell) {
        cell.assumingMemoryBound(to: CellBytes.self).pointee
            .append(reader.bytes() ?? .empty, in: arena)
    }

    func result(of cell: Cell, into column: Column, at row: Int) {
        var values = defaults
        var entries = ValueReader(cell.load(as: CellBytes.self).bytes)
        while let entry = entries.bytes() {
            var parts = ValueReader(entry)
            guard let targets = fields.find(KeyBytes(parts.skip())) else { continue }
            results.removeAll(keepingCapacity: true)
            while !parts.isAtEnd { results.append(parts.skip()) }
            for (field, result) in targets.pointee.value { values[field] = results[result] }
        }

        encoded.reset()
        for value in values { encoded.append(raw: value) }
        column.set(row, copying: encoded.bytes)
    }
}
