package import SQLValues

/// A node of the logical plan. A relation that several others read is computed once.
///
/// Its rows have signed weights: an update is the old row with -1 and the new row with +1.
package final class Relation: Sendable {
    /// What a relation computes from its inputs.
    package enum Kind: Hashable, Sendable {
        case scan(TableDefinition, [ScanColumn])
        /// Rows of constant expressions.
        case values([[BoundExpression]])
        case project([BoundExpression])
        case filter(BoundExpression)
        /// Makes a column the event time. The watermark is `delay` microseconds behind its maximum.
        case watermark(column: Int, delay: Int64)
        /// Appends the lane's wall time as a TIMESTAMP_LTZ(3) column.
        case processingTime
        /// Appends the columns of a table function, once for each of its rows. With `isOuter`, an
        /// input row without any gets NULLs.
        case tableFunction(TableFunction, arguments: [BoundExpression], isOuter: Bool)
        /// Gives the keys, then the calls. Without keys, a bounded query always has one row.
        case aggregate(keys: [Int], calls: [AggregateCall])
        /// Appends `window_start`, `window_end` and `window_time`, once for each window of a row.
        case assignWindows(WindowSpec)
        /// Gives the keys, `window_start`, `window_end`, `window_time`, then the calls, when a
        /// window closes. Sessions are per key.
        case windowAggregate(WindowSpec, keys: [Int], calls: [AggregateCall])
        /// Gives the left columns, then the right ones unless it is a semi-join or an anti-join.
        case join(JoinSpec)
        /// Keeps the first rows of each partition, and may append their number as a BIGINT.
        case rank(RankSpec)
        /// Appends the calls.
        case over(OverSpec)
        /// Gives the partition, then the measures, once for each match of a row pattern.
        case match(MatchSpec)
        /// Appends the watermark of each row's source partition before that row.
        case currentWatermark
        /// A learning or graph table function.
        case analytics(AnalyticsCall)
        /// All rows of all inputs, whose types are equal.
        case union
        /// Emits the rows in order when bounded input ends. If the first key of the result is a
        /// time attribute, it emits them as the watermark passes them.
        case sort([SortKey], limit: Int64?, offset: Int64)
        case spark(SparkOperator)
    }

    package let kind: Kind
    package let inputs: [Relation]
    package let fields: [SQLField]
    /// The clause that the relation came from, for errors.
    package let position: SourcePosition?
    /// Whether no row is ever retracted.
    package let isAppendOnly: Bool
    /// Whether it reads a table that a Spark program reads with `readStream`.
    package let isStreaming: Bool
    /// Sets of columns that identify a row. An empty set means at most one row.
    package let uniqueKeys: [Set<Int>]
    /// The number of relations on the longest path to a source.
    package let depth: Int
    /// The number of relations that it reads, including itself. Shared ones count each time.
    package let expandedSize: Int

    package init(
        _ kind: Kind, inputs: [Relation] = [], fields: [SQLField],
        at position: SourcePosition? = nil
    ) {
        self.kind = kind
        self.inputs = inputs
        self.fields = fields
        self.position = position
        isAppendOnly = kind.isAppendOnly(inputs)
        isStreaming =
            if case .scan(let table, _) = kind {
                table.isStream
            } else {
                inputs.contains(where: \.isStreaming)
            }
        uniqueKeys = kind.uniqueKeys(inputs)
        depth = inputs.reduce(0) { max($0, $1.depth) } + 1
        expandedSize = min(inputs.reduce(1) { $0 + $1.expandedSize }, 1 << 40)
    }

    package var types: [SQLType] { fields.map(\.type) }

    /// Whether the relation is a sort that waits for the watermark.
    package var isTimeOrder: Bool {
        guard case .sort(let order, _, _) = kind, let time = order.first else { return false }
        return fields[time.column].clock != nil
    }
}

extension Relation: Hashable {
    /// Relations are compared by identity.
    package static func == (left: Relation, right: Relation) -> Bool { left === right }

    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}

/// A column that a scan produces.
package enum ScanColumn: Hashable, Sendable {
    /// An index into the table's columns, followed by field indices into nested ROWs.
    case path([Int])
    /// An index into the table's metadata.
    case metadata(Int)
}

/// A function that gives rows.
package enum TableFunction: Hashable, Sendable {
    /// The elements of an ARRAY (the fields, if they are ROWs) or the keys and values of a MAP,
    /// and optionally their position from 1 as an INT.
    case unnest(withOrdinality: Bool)
    /// As many rows without columns as the BIGINT argument says.
    case replicate
    case sparkWindows(SparkWindows)
    case python(PythonFunction)
}

/// A call of an aggregate or analytic function. Its arguments are input columns.
package struct AggregateCall: Hashable, Sendable {
    package var function: AggregateFunction
    /// `COUNT(*)` has none.
    package var arguments: [Int]
    /// Literal arguments after the first: the separator of LISTAGG, the offset of LAG.
    package var constants: [SQLValue] = []
    package var isDistinct = false
    /// A BOOLEAN column that selects the rows.
    package var filter: Int?
    /// The call's own `ORDER BY`.
    package var order: [SortKey] = []
    /// Whether the function gets the rows whose argument is NULL.
    package var keepsNulls: Bool
    package var type: SQLType

    package init(_ function: AggregateFunction, _ arguments: [Int], type: SQLType) {
        self.function = function
        self.arguments = arguments
        self.type = type
        keepsNulls = function.acceptsNull
    }

    package var name: String { function.name }

    /// Whether `WITHIN GROUP` has a descending order, which the last constant records.
    package var isDescending: Bool { constants.last == Self.descending }
    package static let descending = SQLValue.string("DESC")
    /// The last constant of a LAG, LEAD or NTH_VALUE that counts only the rows with a value.
    package static let ignoringNulls = SQLValue.string("IGNORE NULLS")

    /// The input columns that the call reads.
    package var columns: [Int] { arguments + order.map(\.column) + (filter.map { [$0] } ?? []) }

    package func mappingColumns(_ map: (Int) -> Int) -> AggregateCall {
        var call = self
        call.arguments = arguments.map(map)
        call.filter = filter.map(map)
        call.order = order.mappingColumns(map)
        return call
    }
}

/// A column to order by.
package struct SortKey: Hashable, Sendable {
    package var column: Int
    package var isDescending: Bool
    package var nullsFirst: Bool

    /// By default NULL is the lowest value.
    package init(_ column: Int, isDescending: Bool = false, nullsFirst: Bool? = nil) {
        self.column = column
        self.isDescending = isDescending
        self.nullsFirst = nullsFirst ?? !isDescending
    }
}

extension [SortKey] {
    package func mappingColumns(_ place: (Int) -> Int) -> [SortKey] {
        map { SortKey(place($0.column), isDescending: $0.isDescending, nullsFirst: $0.nullsFirst) }
    }
}

/// A planned `SELECT`, `INSERT` or statement set.
package struct QueryPlan: Sendable {
    /// Where the rows of one relation go.
    package struct Output: Sendable {
        /// Nil for a `SELECT`. Otherwise the relation has the table's `writtenColumns`.
        package var table: TableDefinition?
        package var relation: Relation

        package init(_ relation: Relation, into table: TableDefinition?) {
            self.relation = relation
            self.table = table
        }
    }

    package var outputs: [Output]
    package var settings: QuerySettings
    package var warnings: [String] = []
    /// The batch queries that a Spark streaming query joins, or the small sides of a batch query.
    package var staticInputs: [StaticInput] = []

    package init(_ outputs: [Output], settings: QuerySettings) {
        self.outputs = outputs
        self.settings = settings
    }
}
