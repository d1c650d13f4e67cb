internal import MillraceStreams

/// Joins a stream with static rows, without a shuffle and without state in the changelog. The first
/// lane of each process builds the table between triggers, and all its lanes read it.
final class StaticJoinOperator {
    private let context: OperatorContext
    private let join: JoinSpec
    /// The side of the stream.
    private let side: JoinSide
    private let output: JoinProbe
    private let key = ValueWriter()
    private let value = ValueWriter()
    /// This lane's view of the table's rows on disk, in the current trigger.
    private var spilled: StateStore?

    init(_ context: OperatorContext, _ relation: Relation, _ join: JoinSpec, inputs: [Int]) {
        self.context = context
        self.join = join
        output = JoinProbe(context, relation, join, stopsAtFirstMatch: true)
        side = relation.inputs[0].isStreaming ? .left : .right

        let table = JoinTable(context.wiring, order: .newestFirst)
        let triggers = context.lane.triggers
        let nulls = NullKeys(join)
        triggers.tables[context.node] = table
        context.listen(to: inputs[Int(side.rawValue)], probe)
        context.listen(to: inputs[Int(side.other.rawValue)]) { [self] batch in
            forEachRow(of: batch, side: side.other, for: table) { row, key in
                guard !nulls.exclude(row.key) else { return }
                table.add(row.values, weight: row.details.weight, key: key)
            }
        }
        triggers.starters.append { [self] in spilled = nil }
        guard let input = Self.input(of: relation.inputs[Int(side.other.rawValue)]) else { return }
        var generation = input.generation
        // This must precede the starter that emits the new rows.
        triggers.starters.insert(
            {
                guard context.lane.triggers.buildsTables, generation != input.generation else {
                    return
                }
                table.removeAll()
                generation = input.generation
            }, at: 0)
    }

    /// The planner puts only filters and projections between a static input and its join.
    private static func input(of relation: Relation) -> StaticInput? {
        if case .spark(.staticRows(let input)) = relation.kind { return input }
        return relation.inputs.first.flatMap(Self.input(of:))
    }

    /// Encodes each row for `body`, which looks up its key in `table`.
    private func forEachRow(
        of batch: Batch, side: JoinSide, for table: JoinTable,
        _ body: (JoinQueue.Row, KeyBytes) -> Void
    ) {
        let keyColumns = join.keys.map { batch.columns[side == .left ? $0.left : $0.right] }
        key.reset()
        let ends = batch.rows.map { row in
            key.append(keys: keyColumns, at: row)
            return key.count
        }

        key.withHashedKeys(count: ends.count, end: { ends[$0] }) { keys in
            table.prefetch(keys)
            for (row, key) in zip(batch.rows, keys) {
                value.reset()
                value.append(batch.columns, at: row)
                body(.init(key: key.bytes, values: value.bytes, details: batch.details[row]), key)
            }
        }
    }

    private func probe(_ batch: Batch) {
        guard let table = context.lane.triggers.tables[context.node] else { return }

        let view = spilled ?? table.spilled.sharingSpilledEntries(with: context.wiring.memory)
        spilled = view
        forEachRow(of: batch, side: side, for: table) { row, key in
            output.join(row, key: key, side: side, with: table, view: view)
        }
        output.flush()
    }
}
