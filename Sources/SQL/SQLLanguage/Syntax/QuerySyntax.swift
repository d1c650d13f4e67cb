/// A query as it is written.
package struct QuerySyntax: Sendable {
    /// An operator between two queries.
    package enum SetOperator: String, Sendable {
        case union = "UNION"
        case intersect = "INTERSECT"
        case except = "EXCEPT"
    }

    /// The query without `WITH`, `ORDER BY` and `LIMIT`.
    package indirect enum Body: Sendable {
        case select(SelectSyntax)
        case values([[ExpressionSyntax]])
        /// Two or more operands, combined from left to right.
        case set(SetOperator, keepsDuplicates: Bool, [QuerySyntax])
        /// A query in parentheses.
        case nested(QuerySyntax)
    }

    package var position: SourcePosition
    package var body: Body
    package var with: [ViewSyntax] = []
    package var order: [OrderSyntax] = []
    package var limit: Int64?
    package var offset: Int64?
    /// The keys of Spark's `DISTRIBUTE BY` or `CLUSTER BY`.
    package var distribution: [ExpressionSyntax] = []
    /// Whether `order` comes from Spark's `SORT BY`.
    package var sortsWithinPartitions = false
}

/// A named query: a view, or an item of `WITH`.
package struct ViewSyntax: Sendable {
    package var name: Identifier
    package var columns: [Identifier]
    package var query: QuerySyntax
}

/// A `SELECT` up to its `QUALIFY` clause.
package struct SelectSyntax: Sendable {
    /// An item of the select list.
    package enum Item: Sendable {
        /// `*`, or `table.*` or `row.*` with a qualifier.
        case all(qualifier: [Identifier], SourcePosition)
        case expression(ExpressionSyntax, alias: Identifier?)
    }

    /// An item of `GROUP BY`. Each inner list is one element, such as `a` or `(a, b)`.
    package enum Grouping: Sendable {
        case expressions([ExpressionSyntax])
        case rollup([[ExpressionSyntax]])
        case cube([[ExpressionSyntax]])
        case sets([Grouping])
        /// The keys of Spark's `GROUP BY a, b GROUPING SETS (…)`. A set need not have them.
        case declared([ExpressionSyntax])
    }

    var partitionHint: PartitionHint?
    package var isDistinct = false
    package var items: [Item] = []
    package var from: TableSyntax?
    package var condition: ExpressionSyntax?
    package var groups: [Grouping] = []
    package var having: ExpressionSyntax?
    package var qualify: ExpressionSyntax?
    package var windows: [(name: Identifier, window: OverSyntax)] = []
}

/// An item of `FROM`.
package struct TableSyntax: Sendable {
    /// Where the rows come from.
    package indirect enum Kind: Sendable {
        /// A table or a view, with its `FOR SYSTEM_TIME AS OF`.
        case named(Identifier, asOf: ExpressionSyntax?)
        case query(QuerySyntax)
        case window(WindowTableSyntax)
        case match(MatchSyntax)
        /// `UNNEST(…)` or `LATERAL TABLE(name(…))`. The arguments may use earlier tables.
        case function(Identifier, [ExpressionSyntax], withOrdinality: Bool)
        /// A function with a TABLE, a DESCRIPTOR or a named argument.
        case call(Identifier, [TableArgumentSyntax])
        /// A comma and CROSS JOIN are inner joins without a condition.
        case join(JoinSpec.Kind, TableSyntax, TableSyntax, JoinCondition)
    }

    /// How the rows of a join are paired.
    package enum JoinCondition: Sendable {
        case none
        case on(ExpressionSyntax)
        case using([Identifier])
        case natural
    }

    package var kind: Kind
    package var position: SourcePosition
    package var alias: Identifier?
    package var columnAliases: [Identifier] = []
    /// Whether a query has `LATERAL`, or a function has `LATERAL VIEW`.
    package var isLateral = false
    /// From an OPTIONS hint after a name, or from Spark's `VERSION AS OF` and `TIMESTAMP AS OF`.
    package var options: [SQLOption] = []
}

/// A call of TUMBLE, HOP, CUMULATE or SESSION as a table.
package struct WindowTableSyntax: Sendable {
    /// In upper case.
    package var function: Identifier
    package var table: TableSyntax
    package var partition: [Identifier] = []
    package var time: Identifier
    /// In the function's positional order, also if they were named: the slide or step, the size or
    /// gap, the optional offset.
    package var intervals: [ExpressionSyntax] = []
}
