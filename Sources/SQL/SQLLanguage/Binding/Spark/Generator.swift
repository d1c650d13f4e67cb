/// A call of a function that gives rows, such as Spark's `explode`. Each one unnests an array or a
/// map.
struct Generator: Hashable {
    static let names: Set<String> = [
        "EXPLODE", "EXPLODE_OUTER", "POSEXPLODE", "POSEXPLODE_OUTER", "INLINE", "INLINE_OUTER",
        "STACK", "JSON_TUPLE",
    ]

    /// The columns that one element gives.
    var elementFields: [SQLField]
    /// Whether the first column is the element's position.
    var hasPosition: Bool
    var isOuter: Bool

    static func exists(_ name: Identifier) -> Bool { names.contains(name.text.uppercased()) }

    var fields: [SQLField] { (hasPosition ? [SQLField("pos", .int)] : []) + elementFields }

    /// The names of the columns: the aliases, or Spark's defaults if there are none.
    func names(_ aliases: [Identifier]) throws(ScriptError) -> [String] {
        guard !aliases.isEmpty else { return fields.map(\.name) }
        guard aliases.count != fields.count else { return aliases.map(\.text) }
        throw ScriptError(
            "[UDTF_ALIAS_NUMBER_MISMATCH] The generator gives the columns "
                + "\(fields.map(\.name).sparkList), but the aliases are "
                + "\(aliases.map(\.text).sparkList). Give one alias for each column.",
            at: aliases[0].position)
    }

    /// Joins each row with the elements of its container.
    /// - Returns: the generator's columns.
    func append(
        to rows: inout RelationBuilder, container: BoundExpression
    ) throws(ScriptError) -> [BoundExpression] {
        let first = rows.width
        try rows.append(
            .tableFunction(
                .unnest(withOrdinality: hasPosition), arguments: [container], isOuter: isOuter),
            elementFields + (hasPosition ? [SQLField("pos", .int)] : []))
        var columns = Array(rows.columns[first...])
        guard hasPosition, let number = columns.popLast() else { return columns }
        return [try Functions.resolve("-", [number, .literal(.integer(1), .int)])] + columns
    }
}

extension Generator {
    /// Checks a generator's arguments.
    /// - Returns: the generator, and the array or map that it unnests.
    static func resolve(
        _ name: Identifier, _ arguments: [BoundExpression], in settings: QuerySettings
    ) throws(ScriptError) -> (Generator, container: BoundExpression) {
        let function = name.text.uppercased()
        var arguments = arguments
        do throws(ScriptError) {
            if function == "STACK" { arguments = [try stacked(arguments, in: settings)] }
            if function == "JSON_TUPLE" { arguments = [try jsonTuple(arguments, in: settings)] }
        } catch { throw error.located(at: name.position) }
        guard var container = arguments.first, arguments.count == 1 else {
            throw ScriptError(
                "[WRONG_NUM_ARGS.WITHOUT_SUGGESTION] \(function.lowercased()) takes 1 argument, "
                    + "not \(arguments.count).", at: name.position)
        }
        let fields: [SQLField]
        let explodes = function.hasPrefix("EXPLODE") || function.hasPrefix("POSEXPLODE")
        switch (container.type, explodes) {
        case (.array(.row(let own)), false): fields = own
        case (.map(let key, let value), true):
            fields = [SQLField("key", key), SQLField("value", value)]
        case (.array(let element), true):
            fields = [SQLField("col", element)]
            // UNNEST would give a column for each field.
            if element.isRow { container = Functions.retyped(container, as: .array(.bytes)) }
        default:
            throw ScriptError(
                "[DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE] The argument of "
                    + "\(function.lowercased()) must be "
                    + (explodes ? "an array or a map" : "an array of structs")
                    + ", not \(container.type.sparkName).", at: name.position)
        }
        let generator = Generator(
            elementFields: fields, hasPosition: function.hasPrefix("POS"),
            isOuter: function.hasSuffix("_OUTER"))
        return (generator, container)
    }

    /// The rows of `stack(n, values…)` as an array of structs.
    private static func stacked(
        _ arguments: [BoundExpression], in settings: QuerySettings
    ) throws(ScriptError) -> BoundExpression {
        let values = Array(arguments.dropFirst())
        guard !values.isEmpty, arguments[0].type.isInteger,
            let count = Functions.constant(arguments[0], in: settings)?.integerValue.map(Int.init),
            (1...SQLLimits.columns).contains(count)
        else {
            throw ScriptError(
                "[DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE] stack takes a constant number of rows "
                    + "from 1 to \(SQLLimits.columns), and then the values.")
        }
        let width = (values.count + count - 1) / count
        let types = try (0..<width).map { column throws(ScriptError) in
            let given = stride(from: column, to: values.count, by: width).map { values[$0].type }
            let type = given.first { $0 != .null } ?? .null
            guard let other = given.first(where: { $0 != .null && $0 != type }) else { return type }
            throw ScriptError(
                "[DATATYPE_MISMATCH.STACK_COLUMN_DIFF_TYPES] Column \(column) of stack is both "
                    + "\(type.sparkName) and \(other.sparkName). Cast its values to one type.")
        }
        let rows = try (0..<count).map { row throws(ScriptError) in
            let operands = types.enumerated().flatMap { column, type in
                let value = values.dropFirst(row * width + column).first.flatMap {
                    $0.type == type ? $0 : nil
                }
                return [.literal(.string("col\(column)"), .string), value ?? .literal(.null, type)]
            }
            return try Functions.resolve("NAMED_STRUCT", operands, in: settings)
        }
        let array = try Functions.resolve("ARRAY", rows, in: settings)
        return array.written(as: WrittenCall("STACK", [array]))
    }

    /// The row of `json_tuple(text, keys…)` as an array of one struct.
    private static func jsonTuple(
        _ arguments: [BoundExpression], in settings: QuerySettings
    ) throws(ScriptError) -> BoundExpression {
        let values = try Functions.resolve("JSON_TUPLE", arguments, in: settings)
        let fields = arguments.indices.dropLast().map { SQLField("c\($0)", .string) }
        return try Functions.resolve(
            "ARRAY", [Functions.retyped(values, as: .row(fields))], in: settings)
    }
}

extension SelectBinder {
    /// The columns of a generator in the select list, until its rows are added.
    func placeholders(
        of generator: Generator, item: Int, _ operands: [BoundExpression]
    ) -> [BoundExpression] {
        generator.fields.enumerated().map {
            deferring(
                .generator(generator, item: item, column: $0), operands, type: $1.type, at: nil)
        }
    }

    /// Adds the rows of a generator in the select list, and records all its columns as computed.
    func compute(
        _ generator: Generator, item: Int, _ operands: [BoundExpression]
    ) throws(ScriptError) -> [BoundExpression] {
        let container = try compute(operands)[0]
        let values = try generator.append(to: &rows, container: container)
        for (node, value) in zip(placeholders(of: generator, item: item, operands), values) {
            computed[node] = value
        }
        return values
    }

    /// Adds the generators that do not need the result of an OVER function, which sees their rows.
    func computeGenerators() throws(ScriptError) {
        let nodes = deferredNodes(in: outputs) { if case .generator = $0 { true } else { false } }
        _ = try compute(nodes.filter { overCalls(in: $0.operands).isEmpty })
    }
}
