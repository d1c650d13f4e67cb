internal import MillraceStreams
internal import SQLValues

/// An inner join of append-only rows in a bounded query. Such a query has no checkpoint, so the
/// rows are kept in hash tables, which are much faster than an ordered store.
final class MemoryJoinOperator {
    private let join: JoinSpec
    private let output: JoinOutput
    private let (left, right): (JoinTable, JoinTable)
    private let context: OperatorContext

    init(_ context: OperatorContext, _ relation: Relation, _ join: JoinSpec) {
        (self.context, self.join, output) = (context, join, JoinOutput(context, relation, join))
        (left, right) = (JoinTable(context.wiring), JoinTable(context.wiring))
    }

    /// The exchange has the right side first.
    func install(state: String) {
        context.wiring.receive(
            context.node, state: state, lateness: [nil, nil], element: receive, advance: { $0 },
            flush: output.flush)
    }

    private func receive(_ element: ExchangeElement) {
        guard !join.isUnmatchable(element.key) else { return }
        let (isLeft, key) = (element.input == 1, KeyBytes(element.key))
        let (own, other) = isLeft ? (left, right) : (right, left)
        var reader = ValueReader(element.value ?? .empty)
        let (weight, row) = (reader.integer() ?? 0, reader.rest)
        output.details.origin = element.origin
        other.forEach(key: key) { match, count in
            guard let product = output.product(weight, count) else { return }
            output.emitCandidate(isLeft ? row : match, isLeft ? match : row, weight: product)
        }
        own.add(row, weight: weight, key: key)
    }
}
