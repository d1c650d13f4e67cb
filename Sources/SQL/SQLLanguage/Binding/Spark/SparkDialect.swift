/// Spark SQL, and the expressions of DataFrames. Names ignore letter case.
final class SparkDialect: Dialect {
    let settings: QuerySettings

    /// The variables of the lambda functions around the current expression.
    var lambdaVariables: [(name: String, value: BoundExpression)] = []
    /// The struct fields that the current select item reads as `value['name']`.
    var itemFields: Set<String> = []
    /// The call of `window` or `session_window`, of which a `SELECT` can have one.
    var window: (name: String, value: BoundExpression)?

    /// The widest struct whose field was named, and its fields by their folded names.
    var widestStruct: (fields: [SQLField], places: [String: [Int]]) = ([], [:])

    let allowsRepeatedTableNames = true
    let hasGroupWindowFunctions = false
    let allowsEmptyGrouping = true
    let groupingSetsRequireRows = true
    let matchesCommutedKeys = true
    let allowsNumericHaving = true
    let countsDaysInRanges = true
    let measuresFractionsInRanges = true
    let allowsDescendingPercentiles = true
    let hasExtendedCorrelation = true
    let decidesMembership = true
    let ordersDistinctByExpressions = true

    init(_ settings: QuerySettings) { self.settings = settings }

    private func rules(for select: SelectBinder) -> SparkSelect {
        SparkSelect(dialect: self, select: select)
    }

    func value(
        named parts: [Identifier], in select: SelectBinder
    ) throws(ScriptError) -> BoundExpression? {
        try rules(for: select).value(named: parts)
    }

    // MARK: Output columns

    func columns(
        of item: SelectSyntax.Item, in select: SelectBinder
    ) throws(ScriptError) -> [(name: String, value: BoundExpression)] {
        try rules(for: select).columns(of: item)
    }

    func expandingStars(
        _ arguments: [ExpressionSyntax], in select: SelectBinder
    ) throws(ScriptError) -> [ExpressionSyntax] {
        try rules(for: select).expandingStars(arguments)
    }

    /// Several columns can have the same name.
    func resultNames(_ names: [String]) -> [String] { names }

    func valuesName(_ index: Int) -> String { "col\(index + 1)" }

    // MARK: Tables and expressions

    func source(_ table: TableSyntax, in binder: QueryBinder) throws(ScriptError) -> Source? {
        switch table.kind {
        case .named(let name, _): try binder.sparkView(named: name, version: table.options.first)
        case .query(let query): try binder.sparkSubquery(query)
        case .function(let name, let arguments, _):
            try binder.sparkTableFunction(name, arguments, at: table.position)
        default: nil
        }
    }

    func expression(
        _ syntax: ExpressionSyntax, in select: SelectBinder
    ) throws(ScriptError) -> BoundExpression? {
        try rules(for: select).ownExpression(syntax)
    }

    private static let relationFunctions: Set = [
        "GROUPING", "GROUPING_ID", "WINDOW", "SESSION_WINDOW",
    ]

    /// - Returns: nil for a form whose result shows its nullability, such as a column or a struct.
    func writtenCall(
        _ syntax: ExpressionSyntax, _ arguments: ArraySlice<BoundExpression>,
        giving result: BoundExpression
    ) -> WrittenCall? {
        let name: String
        switch syntax.kind {
        case .operation("ITEM", _) where arguments.first?.type.isRow == true: return nil
        case .operation("ITEM", _) where arguments.last?.type == .string: name = "MEMBER"
        // Only the rearranged structs of `unionByName` and `to` have this form.
        case .operation("WHEN", _): name = "UNLESS NULL"
        case .operation(let operation, let operands):
            // The parser expands LIKE ANY and LIKE ALL into tests with one position.
            let isExpanded =
                (operation == "OR" || operation == "AND")
                && operands.allSatisfy { $0.position == syntax.position && $0.isPatternTest }
            name = isExpanded ? "LIKE ANY" : operation
        case .call(let call):
            name = call.name.text.uppercased()
            if case .python = result.kind { return nil }
            // Aggregates and windows become columns. A name such as `current_date` can be one.
            if result.deferredIndex != nil, !Functions.isCallable(name, in: .spark) { return nil }
            if call.omitsParentheses, result.columnIndex != nil { return nil }
            if Self.relationFunctions.contains(name) { return nil }
            if AggregateFunction.named(name, in: .spark) != nil { return nil }
        case .cast(_, _, let orNull): name = orNull ? "TRY_CAST" : "CAST"
        case .scalarQuery: name = "SCALAR QUERY"
        case .exists: name = "EXISTS QUERY"
        case .inQuery, .anyQuery: name = "IN QUERY"
        default: return nil
        }
        if name == "ROW" || name == "STRUCT" || name == "NAMED_STRUCT" { return nil }
        return WrittenCall(
            name, Array(arguments), isANSI: settings.isANSI, firstVariable: lambdaVariables.count,
            castParts: syntax.castParts)
    }

    /// Calls such as `struct` and `array` build nested types too.
    func canGrowType(_ syntax: ExpressionSyntax) -> Bool { true }

    func checkScalarCall(_ call: CallSyntax) {}

    func errorPrefix(_ condition: String) -> String { "[\(condition)] " }

    // MARK: Grouping and ordering

    func declareWindow(
        of groups: [SelectSyntax.Grouping], in select: SelectBinder
    ) throws(ScriptError) {
        try rules(for: select).declareWindow(in: groups)
    }

    func checkWindow(_ window: OverSyntax, of function: Identifier) throws(ScriptError) {
        guard window.order.isEmpty else { return }
        throw ScriptError(
            "[WINDOW_FUNCTION_FRAME_NOT_ORDERED] Window function \(function.text) requires the "
                + "window to be ordered. Add ORDER BY, or Window.orderBy().")
    }

    /// Spark also orders structs and arrays.
    func sortable(_ value: BoundExpression) throws(ScriptError) -> BoundExpression {
        guard !value.type.containsMap else {
            throw ScriptError(
                "[DATATYPE_MISMATCH.INVALID_ORDERING_TYPE] Cannot order by a value of type "
                    + "\(value.type.sparkName). Order by its elements, or by map_entries().")
        }
        try Functions.refuseCalendarInterval(among: [value.type], "as a sort key")
        return Functions.orderable(value)
    }
}

extension ExpressionSyntax {
    fileprivate var isPatternTest: Bool {
        guard case .operation(let name, let operands) = kind else { return false }
        return name == "LIKE" || name == "ILIKE" || name == "NOT" && operands[0].isPatternTest
    }
}
