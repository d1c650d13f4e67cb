internal import MillraceStreams

/// Joins a stream, or the large side of a batch query, with static rows. It has no shuffle and no
/// state in the changelog. The first lane of each process builds the table between triggers, and
/// all its lanes read it.
final class StaticJoinOperator {
    private let context: OperatorContext
    private let join: JoinSpec
    /// The side that is not static.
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
        if case .spark(.staticRows) = relation.inputs[1].kind {
            side = .left
        } else {
            side = relation.inputs[0].isStreaming ? .left : .right
        }

        // A batch query must list the partners of a row as `HashJoinOperator` does.
        let isReversed = join.kind == .inner || relation.inputs.contains(where: \.isStreaming)
        let table = JoinTable(context.wiring, order: isReversed ? .newestFirst : .oldestFirst)
        let triggers = context.lane.triggers
        let nulls = NullKeys(join)
        triggers.tables[context.node] = table
        context.listen(to: inputs[Int(side.rawValue)], probe)
        context.listen(to: inputs[Int(side.other.rawValue)]) { [self] batch in
            withKeys(of: batch, side: side.other, for: table) { keys in
                for (row, key) in zip(batch.rows, keys) where !nulls.exclude(key.bytes) {
                    value.reset()
                    if !join.testsExistence { value.append(batch.columns, at: row) }
                    table.add(value.bytes, weight: batch.details[row].weight, key: key)
                }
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

    /// Encodes the key of each row for `body`, which looks them up in `table`.
    private func withKeys(
        of batch: Batch, side: JoinSide, for table: JoinTable,
        _ body: (UnsafeBufferPointer<KeyBytes>) -> Void
    ) {
        let keyColumns = join.keys.map { batch.columns[side == .left ? $0.left : $0.right] }
        let only = keyColumns.count == 1 ? keyColumns[0] : nil
        let key = key.reset()
        let ends = batch.rows.map { row in
            if let only {
                key.append(key: only, at: row)
            } else {
                key.append(keys: keyColumns, at: row)
            }
            return key.count
        }

        key.withHashedKeys(count: ends.count, end: { ends[$0] }) { keys in
            table.prefetch(keys)
            body(keys)
        }
    }

    private func probe(_ batch: Batch) {
        guard let table = context.lane.triggers.tables[context.node] else { return }

        let view = spilled ?? table.spilled.sharingSpilledEntries(with: context.wiring.memory)
        spilled = view
        withKeys(of: batch, side: side, for: table) {
            output.join(batch, keys: $0, side: side, with: table, view: view)
        }
    }
}
