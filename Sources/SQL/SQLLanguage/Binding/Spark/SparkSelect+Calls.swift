// The calls and operations that need Spark's syntax, and not only the values of their operands.
extension SparkSelect {
    /// The functions that the binder turns into relations or their columns.
    fileprivate static let clauseFunctions: Set<String> = [
        "GROUPING", "GROUPING_ID", "WINDOW", "SESSION_WINDOW", "WINDOW_TIME",
    ]
    /// The functions that stand for a cast to the type with their name.
    static let castFunctions: Set<String> = [
        "BOOLEAN", "TINYINT", "SMALLINT", "INT", "BIGINT", "FLOAT", "DOUBLE", "DECIMAL", "DATE",
        "TIMESTAMP", "BINARY", "STRING",
    ]

    /// Binds the forms that differ in Spark.
    /// - Returns: nil for the forms that the dialects share.
    func ownExpression(_ syntax: ExpressionSyntax) throws(ScriptError) -> BoundExpression? {
        switch syntax.kind {
        case .name(let parts):
            if let value = try value(named: parts) { return value }
            if parts.count == 1, parts[0].text.lowercased() == "grouping__id" {
                return try call(CallSyntax("grouping_id", []))
            }
            throw select.unknownName(
                parts, suggestsOutputs: [.groupBy, .having, .orderBy].contains(clause))
        case .operation(let name, let operands): return try operation(name, operands)
        case .call(let written):
            if written.omitsParentheses, let column = try select.inputValue(named: [written.name]) {
                return column
            }
            let earlier = select.parameters
            return try select.liftingOuterAggregate(try call(written), earlier: earlier)
        case .alias(let value, _): return try expression(value)
        case .bound(let value, _): return value
        case .column(let index) where scope.columns.indices.contains(index):
            return scope.columns[index].value
        case .lambda:
            throw ScriptError(
                "[INVALID_LAMBDA_FUNCTION_CALL.NON_HIGHER_ORDER_FUNCTION] A lambda function can "
                    + "only be an argument of a function such as transform() or filter().")
        case .star, .column:
            throw ScriptError(
                "[INVALID_USAGE_OF_STAR_OR_REGEX] * can only be a whole select item or an argument "
                    + "of a function. Name a column.")
        default: return nil
        }
    }

    private func operation(
        _ name: String, _ operands: [ExpressionSyntax]
    ) throws(ScriptError) -> BoundExpression? {
        switch (name, operands.count) {
        case ("ROW", _): return try structure(operands)
        case ("IN", _): return try select.scalarCall(name, try expandingStars(operands))
        case ("TYPED LITERAL", 1):
            let value = try expression(operands[0])
            if let constant = Functions.constant(value, in: settings), constant != .null {
                return .literal(constant, value.type)
            }
            throw ScriptError(
                "[INVALID_TYPED_LITERAL] The text is not a valid \(value.type.sparkName). Write "
                    + "it like DATE '2026-03-02' or TIMESTAMP '2026-03-02 07:00:00'.")
        case ("ITEM", 2):
            var values = try operands.map(expression)
            // An alias without elements does not hide an input column.
            if !values[0].type.isNested, case .name(let parts) = operands[0].kind,
                [.orderBy, .having].contains(clause),
                let column = try select.inputValue(named: parts)
            {
                values[0] = column
            }
            let hasFields = values[0].type.isRow || values[0].type.children.first?.isRow == true
            guard hasFields, values[1].type == .string,
                let field = values[1].literalValue?.stringValue
            else { return try Functions.resolve(name, values, in: settings) }
            dialect.itemFields.insert(field)
            return try dialect.field(Identifier(field), of: values[0])
        default: return try arithmetic(name, operands)
        }
    }

    private func call(_ written: CallSyntax) throws(ScriptError) -> BoundExpression {
        if let function = pickledFunction(of: written) { return try pickledCall(function, written) }
        let name = written.name.text.uppercased()
        let call = try normalized(written)
        let isPlain =
            !call.isDistinct && call.filter == nil && call.over == nil && call.order.isEmpty
        let lambdas = call.arguments.enumerated().drop { index, argument in
            if case .lambda = argument.kind {
                false
            } else {
                index < HigherOrderFunctions.valueCount(of: name)
            }
        }.map(\.element)
        if isPlain, HigherOrderFunctions.exists(name), name != "ARRAY_SORT" || !lambdas.isEmpty {
            let values = try call.arguments.dropLast(lambdas.count).map(expression)
            try Functions.refuseCalendarInterval(
                among: values.lazy.map(\.type), "as an argument of \(name.lowercased())")
            return try HigherOrderFunctions.resolve(
                name, values, try lambdas.map(lambda), in: settings)
        }
        if isPlain, name == "STRUCT" { return try structure(call.arguments) }
        if isPlain, Self.castFunctions.contains(name), call.arguments.count == 1 {
            return try Functions.cast(
                try expression(call.arguments[0]), to: try Parser.sparkType(name).type, in: settings
            )
        }
        if isPlain, let result = try arithmetic(name, call.arguments) { return result }
        if Generator.exists(call.name) {
            let reason = clause == .select ? "NESTED_IN_EXPRESSIONS" : "OUTSIDE_SELECT"
            throw ScriptError(
                "[UNSUPPORTED_GENERATOR.\(reason)] The generator \(name.lowercased()) must be a "
                    + "whole item of SELECT. Select it with an alias first, and use that column.")
        }
        guard
            Functions.isCallable(name, in: .spark) || Self.clauseFunctions.contains(name)
                || AggregateFunction.named(name, in: .spark) != nil
        else { throw Self.unresolvedRoutine(call.name) }
        if let window = try windowCall(call) { return window }
        let result = try select.call(call)
        if name == "ARRAYS_ZIP", case .array(.row(let numbered)) = result.type {
            let fields = zip(call.arguments, numbered).map {
                SQLField(namer.ownName(of: $0) ?? $1.name, $1.type)
            }
            return BoundExpression(result.kind, result.operands, type: .array(.row(fields)))
        }
        return name == "GROUPING" ? try Functions.cast(result, to: .tinyint) : result
    }

    /// The call with its stars expanded, and with a schema replaced by a NULL of its type.
    private func normalized(_ written: CallSyntax) throws(ScriptError) -> CallSyntax {
        var call = written
        let name = written.name.text.uppercased()
        if call.countsRows {
            call.isStar = true
            call.arguments = []
            return call
        }
        call.arguments = try expandingStars(call.arguments)
        guard name == "FROM_JSON" || name == "FROM_CSV", call.arguments.count > 1 else {
            return call
        }
        let schema = try expression(call.arguments[1])
        if schema.type.isNested, schema.literalValue == .null { return call }
        guard schema.type == .string,
            let text = Functions.constant(schema, in: settings)?.stringValue
        else {
            throw ScriptError(
                "[INVALID_SCHEMA.NON_STRING_LITERAL] The schema of \(name.lowercased()) must be a "
                    + "constant, such as 'a INT, b STRING' or a StructType.")
        }
        call.arguments[1] = ExpressionSyntax(
            .literal(.null, try Parser.sparkType(text).type), at: call.arguments[1].position)
        return call
    }

    /// A struct whose fields have the names of the columns or aliases, or else `col1`, `col2`….
    private func structure(_ items: [ExpressionSyntax]) throws(ScriptError) -> BoundExpression {
        var operands: [BoundExpression] = []
        for (index, item) in try expandingStars(items).enumerated() {
            var name = namer.ownName(of: item)
            if case .field(_, let field) = item.kind { name = field.text }
            if case .operation("ITEM", let parts) = item.kind,
                case .literal(let key, .string)? = parts.last?.kind
            {
                name = key.stringValue
            }
            operands += [
                .literal(.string(name ?? "col\(index + 1)"), .string), try expression(item),
            ]
        }
        return try Functions.resolve("NAMED_STRUCT", operands, in: settings)
    }

    private func lambda(
        _ syntax: ExpressionSyntax
    ) throws(ScriptError) -> HigherOrderFunctions.Lambda {
        // Any other expression is a function that ignores its variables.
        var names: [Identifier]?
        var body = syntax
        if case .lambda(let written, let inner) = syntax.kind {
            names = written
            body = inner
        }
        return HigherOrderFunctions.Lambda(
            variableCount: names?.count, firstVariable: dialect.lambdaVariables.count
        ) { [self, names, body] variables throws(ScriptError) in
            let texts = names?.map(\.text) ?? variables.map { _ in "" }
            dialect.lambdaVariables += zip(texts, variables).map { ($0, $1) }
            defer { dialect.lambdaVariables.removeLast(variables.count) }
            let result = try expression(body)
            try Functions.refuseCalendarInterval(
                among: [result.type], "as the result of a lambda function")
            return result
        }
    }

    private static func unresolvedRoutine(_ name: Identifier) -> ScriptError {
        let near = Functions.sparkNames.first {
            MissingFunctions.isTypingError(Array(name.text.uppercased().utf8), of: Array($0.utf8))
        }
        return ScriptError(
            "[UNRESOLVED_ROUTINE] Cannot resolve routine \(name.text.quotedName). It is not a "
                + "function that Millrace supports. "
                + (near.map { "Did you mean \($0.lowercased().quotedName)?" }
                    ?? "Compute the value with other functions, or in foreachBatch."),
            at: name.position)
    }
}

extension Functions {
    /// The functions of all kinds that Spark SQL can call. A name can occur twice.
    package static var sparkNames: [String] {
        let special = SparkSelect.clauseFunctions.union(SparkSelect.castFunctions)
            .union(Generator.names).union(HigherOrderFunctions.names)
        let aggregates = AggregateFunction.all(in: .spark).map(\.name)
        return names(in: .spark) + aggregates + special.sorted()
    }
}

extension CallSyntax {
    /// Whether the call is Spark's `count(*)`.
    var countsRows: Bool {
        guard name.text.uppercased() == "COUNT", !isDistinct, arguments.count == 1,
            case .star(let qualifier, let excluded) = arguments[0].kind
        else { return isStar }
        return qualifier.isEmpty && excluded.isEmpty
    }
}
