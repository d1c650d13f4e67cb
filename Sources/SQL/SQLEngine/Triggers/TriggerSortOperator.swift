internal import MillraceStreams
internal import SQLValues

/// Sorts and limits the table that an aggregation emits in each trigger of the complete mode. It
/// holds nothing between triggers.
final class TriggerSortOperator {
    private let wiring: Wiring
    private let sortKeys: SortKeyEncoder
    /// A plain limit keeps the order of its input, which may be a sort.
    private let isOrdered: Bool
    private let limit: Int64
    private let output: BatchBuilder
    /// The key is the sort key, the row and a sequence number. Ties are thus ordered by their
    /// values, whatever the lanes are. The value is the element's.
    private let rows: StateStore
    private let key = StoreKey()
    private var (received, emitted) = (Int64(0), Int64(0))
    private var cursor = StoreCursor()

    init(_ context: OperatorContext, _ order: [SortKey], limit: Int64?, types: [SQLType]) {
        (sortKeys, self.limit) = (SortKeyEncoder(order, types: types), limit ?? .max)
        (isOrdered, output) = (!order.isEmpty, context.makeOutput(types))
        (wiring, rows) = (context.wiring, context.wiring.scratchStore())
    }

    func install(_ context: OperatorContext, state: String) {
        context.wiring.receive(
            context.node, state: state, lateness: [nil], element: receive, advance: { $0 })
        context.onInputEnd(finish)
    }

    private func receive(_ element: ExchangeElement) {
        let value = element.value ?? .empty
        var reader = ValueReader(value)
        reader.skip()
        key.reset()
        if isOrdered { key.append(bytes: sortKeys.key(of: reader.rest)).append(bytes: reader.rest) }
        received += 1
        rows.put(key.append(number: received).bytes, value, isNew: true)
    }

    private func finish() -> Bool {
        defer { output.flush() }
        let hasMore = cursor.scan(rows, wiring, while: { emitted < limit }) { _, value in
            var reader = ValueReader(value)
            let details = RowDetails(weight: min(reader.integer() ?? 1, limit - emitted))
            reader.read(into: output.columns, at: output.addRow(details))
            wiring.spend(value.count)
            emitted += details.weight
        }
        guard !hasMore else { return true }
        rows.clear()
        (received, emitted) = (0, 0)
        return false
    }
}
