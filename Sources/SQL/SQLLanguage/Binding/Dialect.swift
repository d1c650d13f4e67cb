/// The rules of binding in which Millrace SQL and Spark SQL differ.
///
/// Each `SelectBinder` has its own instance, which can hold the names that its `SELECT` declares.
protocol Dialect: AnyObject {
    // MARK: Names

    /// A name in the form in which the dialect compares it.
    func folded(_ name: String) -> String
    /// Throws if a name is ambiguous. Otherwise it refers to the first of its columns.
    func checkUnambiguous(_ parts: [Identifier], among columns: [Scope.Column]) throws(ScriptError)
    /// The error for a name that none of the scopes has.
    func unknownColumn(_ parts: [Identifier], in scopes: [Scope]) -> ScriptError
    /// The value of a name in the current clause; nil if neither this query nor an enclosing one
    /// has the name.
    func value(
        named parts: [Identifier], in select: SelectBinder
    ) throws(ScriptError) -> BoundExpression?
    /// The value of `value.name`.
    func field(
        _ name: Identifier, of value: BoundExpression
    ) throws(ScriptError) -> BoundExpression
    /// The column of `USING` on one side of a join.
    func joinColumn(named name: Identifier, in scope: Scope) throws(ScriptError) -> Scope.Column
    /// Whether two items of one `FROM` clause can have the same name.
    var allowsRepeatedTableNames: Bool { get }

    // MARK: Output columns

    /// The names and values of a select item.
    func columns(
        of item: SelectSyntax.Item, in select: SelectBinder
    ) throws(ScriptError) -> [(name: String, value: BoundExpression)]
    /// The arguments of a call, with each star replaced by its columns.
    func expandingStars(
        _ arguments: [ExpressionSyntax], in select: SelectBinder
    ) throws(ScriptError) -> [ExpressionSyntax]
    /// The names of a result whose select items have these names.
    func resultNames(_ names: [String]) -> [String]
    /// The name of a column of `VALUES`. The first has the index 0.
    func valuesName(_ index: Int) -> String

    // MARK: Tables and expressions

    /// Binds an item of `FROM`; nil leaves it to the binder.
    func source(_ table: TableSyntax, in binder: QueryBinder) throws(ScriptError) -> Source?
    /// Binds an expression; nil leaves it to the binder. A name is never left to the binder.
    func expression(
        _ syntax: ExpressionSyntax, in select: SelectBinder
    ) throws(ScriptError) -> BoundExpression?
    /// Whether the expression can make a nested type grow, so that its size needs a check.
    func canGrowType(_ syntax: ExpressionSyntax) -> Bool
    /// Checks a call of a built-in scalar function before its arguments are bound.
    func checkScalarCall(_ call: CallSyntax) throws(ScriptError)
    /// The start of an error message that has this error condition in Spark.
    func errorPrefix(_ condition: String) -> String

    // MARK: Subqueries

    /// Whether a correlated subquery can have set operations, an aggregate of all rows in `FROM`,
    /// and an aggregate of the enclosing query in `WHERE`.
    var hasExtendedCorrelation: Bool { get }
    /// Whether `IN` with a subquery is false instead of NULL in the select list.
    var decidesMembership: Bool { get }

    // MARK: Grouping and ordering

    /// Handles `GROUP BY window(…)` before the select items, which can refer to it by name.
    func declareWindow(
        of groups: [SelectSyntax.Grouping], in select: SelectBinder
    ) throws(ScriptError)
    /// Whether `TUMBLE`, `HOP` and `SESSION` can be items of `GROUP BY`.
    var hasGroupWindowFunctions: Bool { get }
    /// Whether `GROUPING_ID()` without arguments stands for all keys.
    var allowsEmptyGrouping: Bool { get }
    /// Whether `SELECT DISTINCT` can be ordered by expressions over its outputs.
    var ordersDistinctByExpressions: Bool { get }
    /// Whether the empty grouping set has no result if there are no input rows.
    var groupingSetsRequireRows: Bool { get }
    /// Whether `a + b` can refer to the key `b + a`.
    var matchesCommutedKeys: Bool { get }
    /// Whether `HAVING` converts a number to a condition.
    var allowsNumericHaving: Bool { get }
    /// Whether `WITHIN GROUP` can have a descending order.
    var allowsDescendingPercentiles: Bool { get }
    /// Whether a number in a `RANGE` frame over dates counts days.
    var countsDaysInRanges: Bool { get }
    /// Whether a `RANGE` frame can measure floating-point numbers and decimals.
    var measuresFractionsInRanges: Bool { get }
    /// Checks the window of a function that requires `OVER`.
    func checkWindow(_ window: OverSyntax, of function: Identifier) throws(ScriptError)
    /// A value with the same order that a sort can compare.
    func sortable(_ value: BoundExpression) throws(ScriptError) -> BoundExpression
}

extension Dialect {
    /// Whether two names are the same.
    func matches(_ name: String?, _ other: String) -> Bool {
        name == other || name.map(folded) == folded(other)
    }

    /// The value of `value.a.b`.
    func field(
        at path: ArraySlice<Identifier>, of value: BoundExpression
    ) throws(ScriptError) -> BoundExpression {
        var value = value
        for name in path { value = try field(name, of: value) }
        return value
    }
}

extension QuerySettings {
    func makeDialect() -> any Dialect {
        switch dialect {
        case .flink: MillraceDialect()
        case .spark: SparkDialect(self)
        }
    }
}
