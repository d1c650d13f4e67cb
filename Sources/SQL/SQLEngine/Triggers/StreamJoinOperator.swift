internal import MillraceStreams
internal import SQLValues

/// Spark's join of two streams. Pairs are emitted as rows arrive. At the end of a trigger, the
/// watermark evicts rows, and an outer join pads those without a match.
///
/// An entry's `matches` is the number of its copies that have had a match.
final class StreamJoinOperator {
    /// The rows of one input.
    private struct Input {
        let side: JoinSide
        let spec: JoinWatermarks.Side
        let rows: JoinRows
        /// Nil keeps all rows. The offset is added to the watermark, in microseconds.
        let eviction: (queue: EvictionQueue, offset: Int64)?
        /// The column that follows the input's own, with the result of the precondition.
        let preconditionColumn: Int?
    }

    /// The time under which rows without one are stored. They are never evicted.
    private static let noTime = Int64.min
    private static let allTimes = Int64.min...Int64.max - 1

    private let context: OperatorContext
    private let join: JoinSpec
    private let (timeKey, bounds): (Int?, ClosedRange<Int64>?)
    private let trigger: TriggerState
    private let output: JoinOutput
    private let inputs: [Input]

    private static func names(_ state: String) -> [String] { [state, "\(state)/right"] }

    static func schemas(of state: String) -> [StateSchema] {
        names(state).map { StateSchema($0, layout: .prefixedKey(at: 0)) }
    }

    init(
        _ context: OperatorContext, _ relation: Relation, _ join: JoinSpec,
        _ watermarks: JoinWatermarks, _ trigger: TriggerState, state: String
    ) {
        (self.context, self.join, self.trigger) = (context, join, trigger)
        (timeKey, bounds) = (watermarks.timeKey, watermarks.bounds)
        output = JoinOutput(context, relation, join)
        let stores = Self.names(state).map(context.wiring.stateStore)
        trigger.stores = stores
        inputs = [JoinSide.left, .right].enumerated().map { index, side in
            let spec = watermarks.sides[index]
            let eviction = watermarks.eviction(ofSide: index).map { offset in
                let queue = EvictionQueue(stores[index], context.wiring) { stored, _ in
                    var parts = StoreKeyReader(stored)
                    parts.key()
                    let time = parts.number()
                    return time == Self.noTime ? nil : time
                }
                return (queue, offset * 1000)
            }
            return Input(
                side: side, spec: spec, rows: JoinRows(stores[index]),
                eviction: eviction,
                preconditionColumn: spec.precondition.map { _ in
                    relation.inputs[index].fields.count
                })
        }
    }

    /// The exchange has the left side first.
    func install(state: String) {
        let queues = inputs.compactMap(\.eviction?.queue)
        trigger.otherBytes = { queues.reduce(0) { $0 + $1.byteCount } }
        context.wiring.receive(
            context.node, state: state, lateness: [nil, nil], element: receive, advance: { $0 },
            flush: output.flush)
        context.wiring.receivers[context.node]?.keyedStores = trigger.stores
        context.onInputEnd { [self] in
            defer { output.flush() }
            output.details.origin = .none
            return inputs.contains(where: evict)
        }
    }

    private func receive(_ element: ExchangeElement) {
        let (own, key) = (inputs[element.input], element.key)
        var reader = ValueReader(element.value ?? .empty)
        let (weight, row) = (reader.integer() ?? 0, reader.rest)
        var time = own.spec.time.flatMap { ValueReader.eventTime(in: row, column: $0) }
        if trigger.drops(time) { return }
        output.details.origin = element.origin
        if let column = own.preconditionColumn, ValueReader.integer(in: row, column: column) == 0 {
            return output.emitAlone(row, side: own.side, hasMatch: false, weight: weight)
        }
        if let timeKey { time = ValueReader.eventTime(in: key, column: timeKey) }
        var entry = JoinRows.Entry(
            time: min(time ?? Self.noTime, .max - 1), row: row, count: weight, matches: 0)
        let isPadded = output.tracksMatches(of: own.side) && join.kind != .semi
        if join.isUnmatchable(key) {
            guard isPadded else { return }
        } else if probe(key, entry, side: own.side) {
            if join.kind == .semi, own.side == .left {
                return output.emitAlone(row, side: .left, hasMatch: true, weight: weight)
            }
            entry.matches = weight
        }
        let old = own.rows.counts(key: key, time: entry.time, row: row)
        (entry.count, entry.matches) = (entry.count + old.count, entry.matches + old.matches)
        own.rows.set(key: key, entry, isNew: old.count == 0)
        trigger.updated += 1
        if time != nil, old.count == 0 { own.eviction?.queue.add(own.rows.lastKey, at: entry.time) }
    }

    private func partnerTimes(of time: Int64, side: JoinSide) -> ClosedRange<Int64> {
        guard let bounds, time.magnitude < 1 << 61 else { return Self.allTimes }
        return side == .left
            ? time - bounds.upperBound...time - bounds.lowerBound
            : time + bounds.lowerBound...time + bounds.upperBound
    }

    /// Emits a row's pairs and marks its partners.
    /// - Returns: whether it has a match. An inner join does not find that out.
    private func probe(_ key: Bytes, _ own: JoinRows.Entry, side: JoinSide) -> Bool {
        var hasMatch = false
        let (partners, kind) = (inputs[Int(side.other.rawValue)].rows, join.kind)
        let tracksPartners = output.tracksMatches(of: side.other)
        partners.forEach(key: key, times: partnerTimes(of: own.time, side: side)) { other in
            let (left, right) = side == .left ? (own.row, other.row) : (other.row, own.row)
            guard let weight = output.product(own.count, other.count) else { return }
            if kind == .inner { return output.emitCandidate(left, right, weight: weight) }
            guard output.matches(left, right) else { return }
            hasMatch = true
            output.emitPair(left, right, weight: weight)
            guard tracksPartners, other.matches < other.count else { return }
            output.emitAlone(
                other.row, side: side.other, hasMatch: true, weight: other.count - other.matches)
            other.matches = other.count
        }
        return hasMatch
    }

    /// - Returns: whether work is left.
    private func evict(_ input: Input) -> Bool {
        guard let (queue, offset) = input.eviction else { return false }
        let isTracked = output.tracksMatches(of: input.side)
        let last = Int64(clamping: Int128(trigger.closing) + Int128(offset))
        return queue.evict(through: last) { stored in
            trigger.removed += 1
            guard isTracked else { return }
            var parts = StoreKeyReader(stored)
            let (key, time, row) = (parts.key(), parts.number(), parts.rest)
            let (count, matches) = input.rows.counts(key: key, time: time, row: row)
            guard matches < count else { return }
            output.emitAlone(row, side: input.side, hasMatch: false, weight: count - matches)
        }
    }
}

extension JoinWatermarks {
    /// What is added to the watermark to evict a side's rows, in milliseconds; nil keeps all rows.
    func eviction(ofSide index: Int) -> Int64? {
        timeKey != nil ? 0 : sides[index].time == nil ? nil : sides[index].eviction
    }
}
