package import SQLValues

/// `MATCH_RECOGNIZE` with `ONE ROW PER MATCH`. Variables are indices into `variables`.
package struct MatchSpec: Hashable, Sendable {
    /// A regular expression over variables.
    package indirect enum Pattern: Hashable, Sendable {
        case variable(Int)
        case sequence([Pattern])
        /// An earlier alternative is preferred.
        case alternatives([Pattern])
        /// Nil for `most` is no upper bound.
        case repetition(Pattern, least: Int, most: Int?, isGreedy: Bool)
    }

    /// Something that conditions or measures read from a row.
    package enum Value: Hashable, Sendable {
        /// A column of the input.
        case input(Int)
        /// Another of `values`, taken from an earlier row of the partition.
        case previous(Int, distance: Int)
        /// The name of the variable that the row is mapped to.
        case classifier
    }

    /// A result over the rows of a match. Its integers are indices into `values`.
    package struct Term: Hashable, Sendable {
        /// How the result is computed.
        package enum Kind: Hashable, Sendable {
            /// A value of the row that a condition tests.
            case current(Int)
            case first(Int, offset: Int)
            case last(Int, offset: Int)
            /// The call's columns are indices into the expressions, which read `values`.
            case aggregate(AggregateCall, [BoundExpression])
            /// The first order column of the last row.
            case rowtime
        }

        package var kind: Kind
        /// The variables whose rows it reads.
        package var variables: Set<Int>
        package var type: SQLType

        package init(_ kind: Kind, of variables: Set<Int>, type: SQLType) {
            self.kind = kind
            self.variables = variables
            self.type = type
        }
    }

    /// Where the search resumes after a match.
    package enum Skip: Hashable, Sendable {
        case pastLastRow, toNextRow
        case toFirst(Set<Int>)
        case toLast(Set<Int>)
    }

    package var variables: [String]
    package var pattern: Pattern
    package var partition: [Int] = []
    /// Starts with an ascending time attribute, or in a bounded query with any column.
    package var order: [SortKey] = []
    package var values: [Value] = []
    /// One for each variable. Their columns are indices into `conditionTerms`.
    package var conditions: [BoundExpression] = []
    package var conditionTerms: [Term] = []
    package var measures: [Term] = []
    package var skip = Skip.toNextRow
    /// The most microseconds from the first to the last row of a match.
    package var within: Int64?

    package init(variables: [String], pattern: Pattern) {
        self.variables = variables
        self.pattern = pattern
    }

    /// The input columns that the operator reads.
    package var columns: [Int] {
        partition + order.map(\.column)
            + values.compactMap { if case .input(let column) = $0 { column } else { nil } }
    }

    /// How many rows before the current one `PREV` reads.
    package var lookback: Int {
        values.map { if case .previous(_, let distance) = $0 { distance } else { 0 } }.max() ?? 0
    }

    package func mappingColumns(_ map: (Int) -> Int) -> MatchSpec {
        var spec = self
        spec.partition = partition.map(map)
        spec.order = order.mappingColumns(map)
        spec.values = values.map { value in
            if case .input(let column) = value { .input(map(column)) } else { value }
        }
        return spec
    }

    func type(ofValue index: Int, input: [SQLType]) -> SQLType {
        switch values[index] {
        case .input(let column): input[column]
        case .previous(let value, _): type(ofValue: value, input: input)
        case .classifier: .string
        }
    }
}

extension MatchSpec.Pattern {
    /// Whether it can match without a row.
    package var canBeEmpty: Bool {
        switch self {
        case .variable: false
        case .sequence(let parts): parts.allSatisfy(\.canBeEmpty)
        case .alternatives(let parts): parts.contains(where: \.canBeEmpty)
        case .repetition(let part, let least, _, _): least == 0 || part.canBeEmpty
        }
    }

    /// The number of variables after counted repetitions are written out, up to 2^30.
    package var expandedSize: Int {
        switch self {
        case .variable: 1
        case .sequence(let parts), .alternatives(let parts):
            min(parts.reduce(0) { $0 + $1.expandedSize }, 1 << 30)
        case .repetition(let part, let least, let most, _):
            min(part.expandedSize * min(most ?? max(least, 1), 1 << 30), 1 << 30)
        }
    }
}
