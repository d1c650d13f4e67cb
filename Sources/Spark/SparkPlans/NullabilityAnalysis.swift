internal import SQLLanguage

/// Finds Spark's nullable flags and metadata for the columns of relations.
struct NullabilityAnalysis {
    private var known: [Relation: [Nullability]] = [:]

    /// Declares the result for a relation, such as a scan.
    mutating func assume(_ columns: [Nullability], for relation: Relation) {
        known[relation] = columns
    }

    mutating func columns(of relation: Relation) -> [Nullability] {
        if let columns = known[relation] { return columns }
        let inputs = relation.inputs.map { self.columns(of: $0) }
        let columns = repeatedColumns(of: relation) ?? Self.columns(of: relation, inputs: inputs)
        known[relation] = columns
        return columns
    }

    /// The result for the operator that repeats the rows of `INTERSECT ALL` or `EXCEPT ALL`.
    private mutating func repeatedColumns(of relation: Relation) -> [Nullability]? {
        guard case .tableFunction(.replicate, let count, _) = relation.kind,
            let sides = relation.inputs[0].inputs.first?.inputs.first?.inputs, sides.count == 2
        else { return nil }
        let left = columns(of: sides[0])
        let right = columns(of: sides[1])
        return count.first?.callName == "-" ? left : zip(left, right).map { $0.and($1) }
    }

    /// Gives each new `to_avro` without a schema the one that Spark derives, in which only the
    /// values that can be NULL are unions.
    mutating func derivingAvroSchemas(
        in relation: Relation, warn: (String) -> Void
    ) throws -> Relation {
        var results: [Relation: Relation] = [:]
        return try derivingAvroSchemas(in: relation, &results, warn)
    }

    private mutating func derivingAvroSchemas(
        in relation: Relation, _ results: inout [Relation: Relation], _ warn: (String) -> Void
    ) throws -> Relation {
        guard known[relation] == nil else { return relation }
        if let result = results[relation] { return result }
        let inputs = try relation.inputs.map { try derivingAvroSchemas(in: $0, &results, warn) }
        var isChanged = false
        let kind = try relation.kind.replacingCalls { call in
            guard call.callName == "TO_AVRO", call.operands.count == 1 else { return nil }
            let schema = try avroSchema(of: call.operands[0], over: inputs, warn)
            isChanged = true
            return BoundExpression(
                call.kind, call.operands + [.literal(.string(schema), .string)], type: call.type)
        }
        let result =
            isChanged ? relation.with(kind, inputs: inputs) : relation.replacingInputs(inputs)
        results[relation] = result
        return result
    }

    private mutating func avroSchema(
        of operand: BoundExpression, over inputs: [Relation], _ warn: (String) -> Void
    ) throws -> String {
        let value = ValueNullability(input: inputs.flatMap { columns(of: $0) }).of(operand)
        let optimized = OptimizedNullability.of(operand, over: inputs)
        var unknown: [Int]?
        let schema = try SparkAvroSchema.text(of: operand.type) { path in
            let part = value[path: path]
            if part.isUnknown || part.isNullable && optimized[path: path].isUnknown {
                unknown = unknown ?? path
            }
            return part.isNullable
        }
        guard let unknown else { return schema }
        var type = operand.type
        var names = [String]()
        for index in unknown {
            if case .row(let fields) = type { names.append(fields[index].name.quotedName) }
            type = type.children[index]
        }
        let subject = names.isEmpty ? "this value" : "the field \(names.joined(separator: "."))"
        let cause =
            value[path: unknown].isUnknown
            ? "whose nullable flag in Spark is not known"
            : "which Spark's optimizer can make non-nullable (a constant, or a column that a "
                + "filter or a join tests)"

        warn(
            "to_avro without a schema may not write Spark's bytes because of \(subject), \(cause); "
                + "pass the Avro schema that the consumers use as the second argument. It now "
                + "writes \(schema)")
        return schema
    }

    /// The result for a relation whose inputs have these columns.
    static func columns(
        of relation: Relation, inputs: [[Nullability]], foldsConstants: Bool = false
    ) -> [Nullability] {
        let found = leadingColumns(of: relation, inputs: inputs, foldsConstants: foldsConstants)
        let missing = relation.fields.count - found.count
        return missing == 0
            ? found
            : Array(found.prefix(relation.fields.count))
                + Array(repeating: Nullability(), count: max(missing, 0))
    }

    /// The columns that a rule covers. The others are nullable.
    private static func leadingColumns(
        of relation: Relation, inputs: [[Nullability]], foldsConstants: Bool
    ) -> [Nullability] {
        let input = inputs.first ?? []
        let values = ValueNullability(input: input, foldsConstants: foldsConstants)
        switch relation.kind {
        case .scan(let table, _): return SparkConnector(table) == .range ? [Nullability(false)] : []
        case .values(let rows): return merged(rows.map { $0.map(values.of) })
        case .union: return merged(inputs)
        case .project(let expressions): return expressions.map(values.of)
        // Spark makes all columns of a stream's stateful operator nullable.
        case .aggregate(let keys, _) where relation.isStreaming:
            return keys.map { input[$0].allNullable }
        case .sort(_, _?, _) where relation.isStreaming: return input.map(\.allNullable)
        case .filter, .sort, .spark: return input
        case .rank: return input + [Nullability(false)]
        case .over(let over): return input + over.calls.map { result($0, input) }
        case .aggregate(let keys, let calls):
            return keys.map { input[$0] } + calls.map { result($0, input) }
        case .join(let join): return columns(of: join, relation, inputs: inputs)
        case .tableFunction(.unnest(let withOrdinality), let arguments, let isOuter):
            let collection = values.of(arguments[0])
            var parts = arguments[0].type.children.indices.map { collection[child: $0] }
            if case .array(.row(let fields)) = arguments[0].type {
                parts = fields.indices.map { parts[0][child: $0].or(parts[0]) }
            }
            return input
                + (parts + (withOrdinality ? [Nullability(false)] : [])).map { $0.or(isOuter) }
        case .tableFunction(.sparkWindows(let windows), _, _):
            guard case .fixed(let size, let slide, _) = windows else {
                return input + [.init(false)]
            }
            return input + [Nullability(size > slide)]
        case .tableFunction: return input
        default: return []
        }
    }

    private static func columns(
        of join: JoinSpec, _ relation: Relation, inputs: [[Nullability]]
    ) -> [Nullability] {
        let hasState = relation.inputs.allSatisfy(\.isStreaming)
        let left = inputs[0].map { $0.or(hasState || join.kind == .right || join.kind == .full) }
        if join.kind == .semi, join.condition?.isIntersection(width: left.count) == true {
            return zip(left, inputs[1]).map { $0.and($1) }
        }
        guard join.kind.hasRightColumns else { return left + [Nullability(false)] }
        return left + inputs[1].map { $0.or(hasState || join.kind == .left || join.kind == .full) }
    }

    private static func merged(_ rows: [[Nullability]]) -> [Nullability] {
        rows.dropFirst().reduce(rows.first ?? []) { zip($0, $1).map { $0.merged(with: $1) } }
    }

    private static func result(_ call: AggregateCall, _ input: [Nullability]) -> Nullability {
        let arguments = call.arguments.map { input[$0] }
        if call.function.python != nil {
            return Nullability(children: call.function.python?.pickled?.nullability.children ?? [])
        }
        switch call.name {
        case "COLLECT_LIST", "COLLECT_SET", "ARRAY_AGG":
            let element = Nullability(call.keepsNulls, children: arguments.first?.children ?? [])
            return Nullability(false, children: [element])
        case "NTILE", "PERCENT_RANK", "CUME_DIST": return Nullability(false)
        case "LAG" where arguments.count > 1, "LEAD" where arguments.count > 1:
            return arguments[0].or(arguments[arguments.count - 1]).with(metadata: nil)
        case let name where name.contains("PERCENTILE"):
            return Nullability(children: call.type.children.map { _ in Nullability(false) })
        default:
            return Nullability(
                call.function.emptyResult == .null && call.function.numbering == nil,
                children: call.type.isNested ? arguments.first?.children ?? [] : [])
        }
    }
}

extension BoundExpression {
    /// Whether this is the condition that the binder creates for `INTERSECT`.
    fileprivate func isIntersection(width: Int) -> Bool {
        conjuncts.count == width && conjuncts.allSatisfy { $0.written == nil }
            && conjuncts.enumerated().allSatisfy { index, test in
                test.callName == "IS NOT DISTINCT FROM"
                    && test.usedColumns == [index, width + index]
            }
    }
}
