internal import MillraceStreams
internal import SQLValues

/// A join of bounded inputs that retract nothing. It has no checkpoint and emits only final rows.
///
/// Rows wait in a queue for each side. When the input ends, one side becomes a hash table, and the
/// other side probes it. An append-only result is emitted as rows arrive instead, so that a LIMIT
/// can stop the query. Even then, a left row is hashed only if a right row follows it.
final class HashJoinOperator {
    /// The rows of one side.
    private final class Input {
        let side: JoinSide
        /// The rows that are not in `table`.
        let queue: JoinQueue
        let table: JoinTable

        init(_ side: JoinSide, _ wiring: Wiring, order: JoinTable.Order) {
            self.side = side
            queue = JoinQueue(wiring)
            table = JoinTable(wiring, order: order)
        }
    }

    private static var arrivedBytesMax: Int { 16 << 10 }
    /// A right side of this size is hashed even if the left one is smaller, which keeps the order.
    private static var smallSideBytes: Int { 4 << 20 }

    private let context: OperatorContext
    private let kind: JoinSpec.Kind
    private let nulls: NullKeys
    private let testsExistence: Bool
    /// Whether rows are joined as they arrive.
    private let isEager: Bool
    private let probe: JoinProbe
    private let left: Input
    private let right: Input
    /// In an eager join, the rows of one side that have not probed the other yet.
    private let arrived: JoinQueue
    private var arrivedSide = JoinSide.right
    /// In a full join, the right rows. Their keys are their numbers in the table, if they have any.
    private let numbered: JoinQueue
    private let number = ValueWriter()
    /// The size of the right table when an eager semi-join first found no match.
    private var countAtFirstMiss: Int?
    /// Is chosen when the input ends.
    private var hashedSide: JoinSide?

    init(_ context: OperatorContext, _ relation: Relation, _ join: JoinSpec) {
        self.context = context
        kind = join.kind
        nulls = NullKeys(join)
        testsExistence = join.testsExistence
        isEager = relation.isAppendOnly && (join.kind == .inner || join.testsExistence)
        probe = JoinProbe(context, relation, join)

        let order: JoinTable.Order = isEager && join.kind == .inner ? .newestFirst : .oldestFirst
        left = Input(.left, context.wiring, order: order)
        right = Input(.right, context.wiring, order: order)
        arrived = JoinQueue(context.wiring)
        numbered = JoinQueue(context.wiring)
    }

    /// The exchange has the right side first.
    func install(state: String) {
        context.wiring.receive(
            context.node, state: state, lateness: [nil, nil], element: receive, advance: { $0 },
            flush: { [self] in
                joinArrived()
                probe.flush()
            })
        context.onInputEnd(finish)
    }

    private func receive(_ element: ExchangeElement) {
        let side: JoinSide = element.input == 0 ? .right : .left
        if kind == .semi || !kind.tracksMatches(of: side), nulls.exclude(element.key) { return }

        var reader = ValueReader(element.value ?? .empty)
        let details = RowDetails(weight: reader.integer() ?? 0, origin: element.origin)
        let values = testsExistence && side == .right ? .empty : reader.rest
        let row = JoinQueue.Row(key: element.key, values: values, details: details)
        guard isEager else {
            return side == .left ? left.queue.append(row) : right.queue.append(row)
        }

        if side != arrivedSide || arrived.byteCount >= Self.arrivedBytesMax {
            joinArrived()
            guard side == arrivedSide || arrived.isEmpty else {
                context.wiring.receivers[context.node]?.postpone()
                return
            }
        }
        arrivedSide = side
        arrived.append(row)
    }

    /// The rows that exceed the work budget wait for the next round.
    private func joinArrived() {
        guard !arrived.isEmpty, context.wiring.hasBudget else { return }

        if arrivedSide == .right, kind == .semi || left.queue.isEmpty && left.table.count == 0 {
            return hash(arrived, into: right.table, isPaced: false)
        }

        let own = arrivedSide == .left ? left : right
        let other = arrivedSide == .left ? right : left
        hash(other.queue, into: other.table, isPaced: false)
        join(arrived, with: other) { row, hasMatch in
            guard kind == .inner || !hasMatch else { return }
            own.queue.append(row)
            countAtFirstMiss = countAtFirstMiss ?? other.table.count
        }
    }

    /// - Parameter isPaced: whether to stop when the work budget is used up.
    private func hash(_ queue: JoinQueue, into table: JoinTable, isPaced: Bool) {
        let wiring = context.wiring
        var portion = SpillPortion(wiring.memory)
        queue.take(for: table) { row, key in
            if kind == .full {
                addNumbered(row, key: key)
            } else {
                table.add(row.values, weight: row.details.weight, key: key)
            }

            portion.didMove(row.key.count + row.values.count)
            guard isPaced else { return true }

            wiring.spend(row.values.count)
            return wiring.hasBudget
        }
    }

    private func addNumbered(_ row: JoinQueue.Row, key: KeyBytes) {
        number.reset()
        if !nulls.exclude(row.key) {
            let entry = right.table.add(row.values, weight: row.details.weight, key: key)
            number.append(integer: Int64(entry))
        }
        numbered.append(JoinQueue.Row(key: number.bytes, values: row.values, details: row.details))
    }

    /// Probes within the work budget.
    private func join(
        _ queue: JoinQueue, with other: Input, then body: (JoinQueue.Row, _ hasMatch: Bool) -> Void
    ) {
        let table = other.table
        let side = other.side.other
        table.isPinned = true
        queue.take(for: table) { row, key in
            body(row, probe.join(row, key: key, side: side, with: table, view: table.spilled))
            return context.wiring.hasBudget
        }
        table.isPinned = false
    }

    // MARK: The end of the input

    /// - Returns: whether work is left.
    private func finish() -> Bool {
        let isComplete = isEager && (kind == .inner || countAtFirstMiss == right.table.count)
        if !isComplete, joinQueues() { return true }

        for input in [left, right] {
            input.queue.removeAll()
            input.table.removeAll()
        }
        numbered.take(for: right.table) { row, _ in
            var reader = ValueReader(row.key)
            let isMatched = reader.integer().map { probe.isMatched(Int($0)) } ?? false
            if !isMatched { probe.addAlone(row, side: .right, hasMatch: false) }
            return context.wiring.hasBudget
        }
        probe.flush()
        return !numbered.isEmpty
    }

    /// - Returns: whether work is left.
    private func joinQueues() -> Bool {
        if hashedSide == nil {
            let isLarge = right.queue.byteCount > max(2 * left.queue.byteCount, Self.smallSideBytes)
            hashedSide = kind == .right || kind == .inner && isLarge ? .left : .right
        }
        let hashed = hashedSide == .left ? left : right
        let probing = hashedSide == .left ? right : left

        hash(hashed.queue, into: hashed.table, isPaced: true)
        guard hashed.queue.isEmpty else { return true }

        join(probing.queue, with: hashed) { _, _ in context.wiring.spend() }
        probe.flush()
        return !probing.queue.isEmpty
    }
}

extension Relation {
    /// Whether a query that defers its results computes this join with a `HashJoinOperator`.
    package var isHashJoin: Bool {
        guard case .join(let join) = kind, join.timing == .unlimited else { return false }

        var open = inputs
        var seen = Set<Relation>()
        while let next = open.popLast() {
            guard !next.isAppendOnly, seen.insert(next).inserted else { continue }
            switch next.kind {
            // These wait for the end of the input.
            case .aggregate, .rank: break
            // These retract rows only if an input does.
            case .project, .filter, .tableFunction, .union, .over, .spark(.observe),
                .spark(.keyFilter):
                open += next.inputs
            case .join(let inner) where inner.timing == .unlimited: open += next.inputs
            default: return false
            }
        }
        return true
    }
}
