internal import SQLLanguage
internal import SparkWire

// Aggregations, pivots and statistics.
extension Analysis {
    func aggregate(_ body: ProtoMessage<Proto.Aggregate>, _ input: Frame) throws -> Frame {
        try restoring(input, keysOnly: true) { input in
            try select(try aggregation(body, input), over: input, isAggregation: true)
        }
    }

    /// The `SELECT` of the keys and the aggregates.
    func aggregation(_ body: ProtoMessage<Proto.Aggregate>, _ input: Frame) throws -> SelectSyntax {
        var translator = ExpressionTranslator(self, over: [input])
        let keys = try translator.list(try body.messages(.groupingExpressions)).flatMap { key in
            guard case .star(let qualifier, _) = key.kind else { return [key.withoutOrdinal] }
            return try select([key], over: input).columns.map { column in
                column.source.map { input.reference($0) }
                    ?? ExpressionSyntax(.name(qualifier + [Identifier(column.name.text)]))
            }
        }
        let kind = body.value(.groupType, as: Proto.Aggregate.GroupType.self, ifAbsent: .groupby)
        // The binder knows the keys of a rollup or a cube, but not their order for grouping sets.
        if kind == .groupingSets { translator.groupKeys = keys }
        var values = try translator.list(try body.messages(.aggregateExpressions))
        if kind == .pivot {
            values = try pivot(values, by: try body.child(.pivot), keys: keys, input)
        }
        var syntax = SelectSyntax(keys + values)
        switch kind {
        case .groupby, .pivot: syntax.groups = [.expressions(keys)]
        case .rollup: syntax.groups = [.rollup(keys.map { [$0] })]
        case .cube: syntax.groups = [.cube(keys.map { [$0] })]
        case .groupingSets:
            let listed = try body.messages(.groupingSets, as: Proto.Aggregate.GroupingSets.self)
            let sets = try listed.map { set in
                SelectSyntax.Grouping.expressions(
                    try translator.list(try set.messages(.groupingSet)).map(\.withoutOrdinal))
            }
            syntax.groups = [.declared(keys), .sets(sets)]
        default: throw SparkError.malformed("an unknown kind of grouping")
        }
        return syntax
    }

    // MARK: Pivots

    /// Each aggregate once for each value of the pivot column.
    private func pivot(
        _ aggregates: [ExpressionSyntax], by pivot: ProtoMessage<Proto.Aggregate.Pivot>,
        keys: [ExpressionSyntax], _ input: Frame
    ) throws -> [ExpressionSyntax] {
        let column = try translator(input).operand(pivot, .col)
        let listed = try pivot.messages(.values).map(Literal.init)
        let values = listed.isEmpty ? try distinctValues(of: column, in: input) : listed
        var plain = SelectSyntax(aggregates)
        plain.groups = [.expressions(keys)]
        let results = try select(plain, over: input)
        // For such types, Spark gives NULL for a value that a group lacks, even as a count.
        let hasGaps = results.relation.types.allSatisfy { $0.isNumeric || $0 == .boolean }
        let type = try binder.bind(column, over: input.input).type
        let functions = context.functions.mapValues(\.function)
        return try values.flatMap { value in
            let test = ExpressionSyntax.call("<=>", [column, value.syntax.cast(to: type)])
            let label = try constant(value.syntax.cast(to: .string))?.stringValue ?? "null"
            return try zip(aggregates, results.names).map { aggregate, name in
                var result = try aggregate.aggregating(where: test, functions)
                if hasGaps {
                    let count = try ExpressionSyntax.call("count", [.number(1)]).aggregating(
                        where: test, functions)
                    result = .call("when", [.call(">", [count, .number(0)]), result])
                }
                return result.named(aggregates.count == 1 ? label : "\(label)_\(name)")
            }
        }
    }

    private func distinctValues(of column: ExpressionSyntax, in input: Frame) throws -> [Literal] {
        var distinct = SelectSyntax([column])
        distinct.isDistinct = true
        let order = OrderSyntax(.number(1), isDescending: false, nullsFirst: true)
        let sorted = try select(distinct, order: [order], over: input)
        let limited = sorted.keepingColumns(sorted.relation.slice(limit: Int64(SQLLimits.columns)))
        let rows = try collect(limited, for: "pivot without a list of values")
        guard rows.count < SQLLimits.columns else {
            throw SparkError(
                .analysis,
                "the pivot column has \(SQLLimits.columns) or more distinct values; pass the "
                    + "values that you need to pivot")
        }
        return rows.map { Literal($0[0], sorted.type(0)) }
    }

    /// The count of each pair of values, with a row for each first and a column for each second.
    func crosstab(_ body: ProtoMessage<Proto.StatCrosstab>, _ input: Frame) throws -> Frame {
        let names = [body.string(.col1) ?? "", body.string(.col2) ?? ""]
        let labels = try names.map { name in
            let value = ExpressionSyntax(.name(try Parser.sparkName(name))).cast(to: .string)
            return ExpressionSyntax.call("ifnull", [value, .text("null")])
        }
        let counts = try distinctValues(of: labels[1], in: input).map { label in
            try ExpressionSyntax.call("count", [.number(1)])
                .aggregating(where: .call("<=>", [labels[1], label.syntax]), [:])
                .named((label.value.stringValue ?? "").filter { $0 != "`" })
        }
        var syntax = SelectSyntax([labels[0].named(names.joined(separator: "_"))] + counts)
        syntax.groups = [.expressions([labels[0]])]
        let table = try select(syntax, over: input, isAggregation: true)
        var columns = table.columns
        columns[0].nullability.isNullable = true
        return Frame(table.relation, columns: columns, inputs: [input])
    }

    // MARK: Statistics

    /// `approxQuantile`, as one array with an array for each column.
    func quantiles(_ body: ProtoMessage<Proto.StatApproxQuantile>, _ input: Frame) throws -> Frame {
        let packed = Array(body.repeatedBytes(.probabilities).joined())
        let fractions = stride(from: 0, to: packed.count - 7, by: 8).map { start in
            let bits = packed[start..<start + 8].reversed().reduce(0) { $0 << 8 | UInt64($1) }
            return ExpressionSyntax.literal(.real(Double(bitPattern: bits)), .double)
        }
        let none = ExpressionSyntax.literal(.list([]), .array(.double))
        let accuracy = (1 / max(body.double(.relativeError) ?? 0, 0)).rounded(.up)
        let limited = ExpressionSyntax.number(
            accuracy < 2e9 ? Int(max(accuracy, 1)) : Int(Int32.max))
        let columns = try body.strings(.cols).map { name in
            let number = ExpressionSyntax.call(
                "nanvl", [try numeric(name, in: input), .literal(.null, .double)])
            let found = ExpressionSyntax.call(
                "percentile_approx", [number, .call("array", fractions), limited])
            return fractions.isEmpty ? none : .call("coalesce", [found, none])
        }
        var syntax = SelectSyntax([.call("array", columns).named("approx_quantile")])
        syntax.groups = [.expressions([])]
        return try select(syntax, over: input)
    }

    /// A numeric column as a DOUBLE.
    private func numeric(_ name: String, in input: Frame) throws -> ExpressionSyntax {
        let value = ExpressionSyntax(.name(try Parser.sparkName(name)))
        guard try binder.bind(value, over: input.input).type.isNumeric else {
            throw SparkError(.illegalArgument, "the column '\(name)' is not numeric; cast it")
        }
        return value.cast(to: .double)
    }

    func describe(_ body: ProtoMessage<Proto.StatDescribe>, _ input: Frame) throws -> Frame {
        let names = try body.strings(.cols).map {
            $0 == "*"
                ? ExpressionSyntax(.star([], except: []))
                : ExpressionSyntax(.name(try Parser.sparkName($0)))
        }
        return try statistics(
            ["count", "mean", "stddev", "min", "max"],
            of: names.isEmpty ? input : try select(names, over: input))
    }

    func summary(_ body: ProtoMessage<Proto.StatSummary>, _ input: Frame) throws -> Frame {
        let all = ["count", "mean", "stddev", "min", "25%", "50%", "75%", "max"]
        return try statistics(body.has(.statistics) ? body.strings(.statistics) : all, of: input)
    }

    func correlation(_ body: ProtoMessage<Proto.StatCorr>, _ input: Frame) throws -> Frame {
        guard body.string(.method) ?? "pearson" == "pearson" else {
            throw SparkError.unsupported("this correlation method", instead: "use pearson")
        }
        return try relate(
            body.string(.col1), body.string(.col2), in: input, by: "corr", otherwise: .nan)
    }

    func covariance(_ body: ProtoMessage<Proto.StatCov>, _ input: Frame) throws -> Frame {
        try relate(
            body.string(.col1), body.string(.col2), in: input, by: "covar_samp", otherwise: 0)
    }

    /// `DataFrame.cov` and `DataFrame.corr`, which count NULL as 0.
    private func relate(
        _ first: String?, _ second: String?, in input: Frame, by function: String,
        otherwise undefined: Double
    ) throws -> Frame {
        let values = try [first, second].map { name in
            ExpressionSyntax.call("coalesce", [try numeric(name ?? "", in: input), .number(0)])
        }
        let result = [.call(function, values), ExpressionSyntax.literal(.real(undefined), .double)]
        return try select([.call("coalesce", result)], over: input)
    }

    /// One row for each statistic, with its value as a string for each number or string column.
    private func statistics(_ names: [String], of input: Frame) throws -> Frame {
        let columns = input.visible.filter { input.type($0).isNumeric || input.type($0) == .string }
        let cells = try names.flatMap { name in
            try columns.map {
                try Self.statistic(name, among: names, of: $0, in: input).cast(to: .string)
            }
        }
        var syntax = SelectSyntax(cells + [.call("count", [.number(1)])])
        syntax.groups = [.expressions([])]
        let totals = try select(syntax, over: input)
        let rows = names.enumerated().map { row, name in
            [ExpressionSyntax.number(row), .text(name)]
                + columns.indices.map { totals.reference(row * columns.count + $0) }
        }
        let labels = ["position", "summary"] + columns.map(input.name)
        let numbered = try select([.rows(rows, names: labels)], over: totals)
        let order = OrderSyntax(numbered.reference(0), isDescending: false, nullsFirst: nil)
        let sorted = numbered.keepingColumns(try binder.sort(numbered.input, by: [order]))
        let result = try copy(Array(sorted.visible.dropFirst()), of: sorted)
        let schema = result.names.map { SparkField($0, .string) }
        return Frame(result.relation, schema: schema)
    }

    private static func statistic(
        _ name: String, among names: [String], of column: Int, in input: Frame
    ) throws -> ExpressionSyntax {
        let value = input.reference(column)
        let number = input.type(column) == .string ? value.cast(to: .double, orNull: true) : value
        switch name.lowercased() {
        case "count", "min", "max", "approx_count_distinct": return .call(name, [value])
        case "mean": return .call("avg", [number])
        case "stddev": return .call("stddev_samp", [number])
        case "count_distinct":
            var call = CallSyntax("count", [value])
            call.isDistinct = true
            return ExpressionSyntax(.call(call))
        default:
            let fractions = names.compactMap(fraction)
            guard let position = fraction(name).flatMap(fractions.firstIndex) else {
                throw SparkError(
                    .illegalArgument,
                    "'\(name)' is not a statistic; use count, count_distinct, mean, stddev, min, "
                        + "max or a percentile such as 75%")
            }
            // All percentiles of a column share one call.
            let all = ExpressionSyntax.call("array", fractions.map { .literal(.real($0), .double) })
            return .call("get", [.call("percentile_approx", [number, all]), .number(position)])
        }
    }

    private static func fraction(_ name: String) -> Double? {
        guard name.hasSuffix("%"), let percent = Double(name.dropLast()),
            (0...100).contains(percent)
        else { return nil }
        return percent / 100
    }
}

extension ExpressionSyntax {
    /// The expression with each aggregate restricted to the rows that satisfy a condition.
    fileprivate func aggregating(
        where test: ExpressionSyntax, _ functions: [String: PythonFunction]
    ) throws -> ExpressionSyntax {
        func restrict(_ part: Self) throws -> Self { try part.aggregating(where: test, functions) }
        switch kind {
        case .call(var call):
            let python = call.python ?? functions[call.name.text.lowercased()]
            guard python?.pickled?.evaluation != .aggregate else {
                throw SparkError.unsupported(
                    "a pandas aggregate in pivot", instead: "aggregate first, and then pivot")
            }
            if call.over == nil,
                AggregateFunction.named(call.name.text.uppercased(), in: .spark) != nil
            {
                call.filter = .all([call.filter, test].compactMap(\.self))
            } else {
                call.arguments = try call.arguments.map(restrict)
            }
            return Self(.call(call))
        case .operation(let name, let operands):
            return Self(.operation(name, try operands.map(restrict)))
        case .cast(let operand, let type, let orNull):
            return try restrict(operand).cast(to: type, orNull: orNull)
        case .field(let operand, let name): return Self(.field(try restrict(operand), name))
        case .alias(let operand, _): return try restrict(operand)
        case .lambda(let names, let body): return Self(.lambda(names, try restrict(body)))
        default: return self
        }
    }
}
