internal import MillraceStreams
internal import SQLValues

/// An inner join of append-only rows in a bounded query. Such a query has no checkpoint, so the
/// rows are kept in hash tables, which are much faster than an ordered store.
final class MemoryJoinOperator {
    /// The rows of one side. Each key has a list from its newest row to its oldest.
    private final class Side {
        /// The offset of each key's newest entry; -1 if it has none.
        let newest = KeyedTable<Int>()
        /// Each entry is the offset of the previous one, the weight, and the row.
        let entries = ValueWriter()
    }

    private let join: JoinSpec
    private let output: JoinOutput
    private let (left, right) = (Side(), Side())
    private let context: OperatorContext

    init(_ context: OperatorContext, _ relation: Relation, _ join: JoinSpec) {
        (self.context, self.join, output) = (context, join, JoinOutput(context, relation, join))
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
        var offset = other.newest.find(key)?.pointee.value ?? -1
        while offset >= 0 {
            var entry = ValueReader(Bytes(rebasing: other.entries.bytes[offset...]))
            offset = Int(entry.integer() ?? -1)
            guard let product = output.product(weight, entry.integer() ?? 0) else { return }
            let match = entry.bytes() ?? .empty
            output.emitCandidate(isLeft ? row : match, isLeft ? match : row, weight: product)
        }
        let newest = own.newest.entry(key, initial: -1)
        let previous = newest.pointee.value
        newest.pointee.value = own.entries.count
        own.entries.append(integer: Int64(previous))
        own.entries.append(integer: weight)
        own.entries.append(bytes: row)
    }
}
