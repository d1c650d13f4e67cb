internal import MillraceStreams
internal import SQLValues

/// SESSION windows. It aggregates the rows of each session, or buffers them and emits them with
/// their window when the session closes.
///
/// Append-only rows are merged into sessions as they arrive. A retraction can split a session, so
/// updating input is stored by time and merged when the input ends.
final class SessionOperator {
    private let context: OperatorContext
    private let windows: WindowSlicer
    private let buffersRows: Bool
    /// How long a session stays open after its end. A row that is not late can be almost a gap
    /// behind the watermark; a bounded query waits for it, so that timing cannot change the result.
    private let delay: Int64
    /// Holds one group at a time.
    private let table: GroupTable
    /// The key is the exchange key and the start. The value is the span and the partial result.
    private let sessions: StateStore
    /// Values are stored under the start that their session had when they arrived.
    private let values: RetainedValueStore
    /// The key is the exchange key, the time and the row. The value is its weight.
    private let rows: StateStore
    /// A key's first session has a timer at or before its end. A timer whose tag is a session emits
    /// the buffered rows of that session.
    private let timers: TimerQueue
    private let output: WindowOutput
    private let lower = ValueWriter()
    private let upper = ValueWriter()
    private let rowKey = StoreKey()
    private let entry = ValueWriter()
    private var starts: [Int64] = []
    /// In Spark's update mode, the stored names of the sessions that got a row in this trigger.
    private var changed: StateStore?
    /// Spark's watermark. A session that ends by then needs no second timer after it has grown.
    private var closedThrough = Int64.min

    static func schemas(of state: String) -> [StateSchema] {
        [
            StateSchema(state, layout: .prefixedKey(at: 0)), RetainedValueStore.schema(of: state),
            StateSchema("\(state)/rows", layout: .prefixedKey(at: 0)),
            StateSchema("\(state)/timers", layout: .timers),
        ]
    }

    /// - Parameter buffersRows: the elements are rows from `addSender`, not partial results.
    init(
        _ context: OperatorContext, _ spec: AggregationSpec, _ windows: WindowSlicer,
        output: WindowOutput, buffersRows: Bool, state: String
    ) {
        self.context = context
        self.windows = windows
        self.output = output
        self.buffersRows = buffersRows
        delay = context.query.settings.isBounded ? windows.size : 0
        table = GroupTable(spec, context)
        sessions = context.wiring.stateStore(state)
        rows = context.wiring.stateStore("\(state)/rows")
        values = RetainedValueStore(table, context.wiring, state: state)
        timers = context.wiring.timerQueue("\(state)/timers")
        timers.keyedStores = [sessions]
    }

    func install(state: String) {
        context.installTimed(
            state: state, lateness: windows.hasClock ? (buffersRows ? windows.size - 1 : 0) : nil,
            output: output.builder, element: buffersRows ? receiveRow : receivePartial,
            late: buffersRows ? nil : countLateRows,
            advance: { [self] in timers.fire(before: $0 - delay, fire) - 1 })
        context.wiring.receivers[context.node]?.keyedStores = [sessions]
    }

    /// Connects the operator of a Spark streaming query, which emits at the end of a trigger.
    func install(state: String, _ trigger: TriggerState, _ spec: AggregationSpec) {
        let groups = SummarizedGroups(table, spec)
        context.lane.triggers.importers[state] = { [self] entry in
            guard case .session(let start, let end, let summaries) = entry.content else { return }
            add(groups.encode(summaries), key: entry.key, span: WindowSpan(first: start, last: end))
        }

        context.lane.triggers.migrations.append { [self] in
            values.summarizeCountedValues(suffixBytes: 8) { prefix, partial in
                var parts = StoreKeyReader(prefix)
                let key = parts.key()
                let start = parts.number()
                add(partial, key: key, span: WindowSpan(first: start, last: start))
            }
            changed?.clear()
        }

        trigger.stores = [sessions]
        if context.query.settings.outputMode == .update {
            changed = context.wiring.scratchStore()
            context.wiring.warn(
                "session_window in the update mode, which Spark refuses, writes a session again "
                    + "whenever it grows, and does not retract its earlier rows")
        }
        context.wiring.receive(
            context.node, state: state, lateness: [nil],
            element: { [self] in
                receivePartial($0)
                trigger.updated += 1
            }, advance: { $0 })
        context.wiring.receivers[context.node]?.keyedStores = [sessions]
        var cursor = StoreCursor()
        context.onInputEnd { [self] in
            let count = sessions.count
            defer {
                output.builder.flush()
                trigger.removed += count - sessions.count
            }
            if let changed { return emitSessions(changed, &cursor) }
            closedThrough = trigger.closing
            return windows.hasClock
                ? timers.fire(before: trigger.closing + 1, fire) <= trigger.closing
                : cursor.scan(sessions, context.wiring, emitOpenSession)
        }
    }

    private func name(_ key: Bytes, _ time: Int64, in buffer: ValueWriter) -> Bytes {
        buffer.set(storeKey: key, number: time)
    }

    // MARK: Input

    private func receivePartial(_ element: ExchangeElement) {
        var reader = ValueReader(element.value ?? .empty)
        let span = WindowSpan(from: &reader)
        add(reader.rest, key: element.key, span: span)
    }

    private func countLateRows(_ element: ExchangeElement) {
        var reader = ValueReader(element.value ?? .empty)
        _ = WindowSpan(from: &reader)
        context.countLate(rows: Int(reader.integer() ?? 1))
    }

    private func receiveRow(_ element: ExchangeElement) {
        var reader = ValueReader(element.value ?? .empty)
        let weight = reader.integer() ?? 0
        let row = reader.rest
        for _ in 0..<windows.timeColumn { reader.skip() }
        guard let time = reader.integer()?.flooredMilliseconds else { return }
        let span = windows.span(at: time, watermark: element.watermark)
        guard !span.isEmpty else { return context.wiring.lateCount.pointee += 1 }
        let name = rowKey.reset().append(key: element.key).append(number: time).append(bytes: row)
            .bytes
        var total = weight
        rows.get(name) {
            var stored = ValueReader($0)
            total &+= stored.integer() ?? 0
        }
        entry.reset()
        entry.append(integer: total)
        if total > 0 { rows.put(name, entry.bytes) } else { rows.remove(name) }
        // Without calls, a partial result is a row count.
        entry.reset()
        entry.append(integer: weight)
        add(entry.bytes, key: element.key, span: span)
    }

    private func add(_ partial: Bytes, key: Bytes, span: WindowSpan) {
        table.removeAll()
        starts.removeAll(keepingCapacity: true)
        let group = table.makeGroup()
        let reach = table.retracts ? WindowSpan(first: span.first, last: span.first) : span
        var session = span
        var mergedCount = 0
        sessions.scan(
            from: name(key, table.retracts ? span.first : .min, in: lower),
            to: name(key, reach.last + 1, in: upper), reversed: true
        ) { _, value in
            var reader = ValueReader(value)
            let other = WindowSpan(from: &reader)
            guard other.last >= reach.first else { return false }
            starts.append(other.first)
            guard other.first <= reach.first else { return true }
            // Sessions merge in order. This is the earliest, so it needs no second lookup.
            session.formUnion(other)
            table.merge(reader.rest, into: group)
            mergedCount = 1
            return false
        }
        for index in (0..<starts.count - mergedCount).reversed() {
            let start = starts[index]
            sessions.get(name(key, start, in: lower)) { value in
                var reader = ValueReader(value)
                session.formUnion(WindowSpan(from: &reader))
                table.merge(reader.rest, into: group)
            }
            if start != session.first { sessions.remove(lower.bytes) }
        }
        table.merge(partial, into: group)
        let name = name(key, session.first, in: lower)
        values.save(group, prefix: name)
        guard group.pointee.rows > 0 else { return sessions.remove(name) }
        entry.reset()
        session.write(to: entry)
        table.write(group, to: entry)
        sessions.put(name, entry.bytes)
        changed?.put(name, .empty)
        if starts.isEmpty { setTimer(key, end: session.last) }
    }

    private func setTimer(_ key: Bytes, end: Int64) {
        timers.set(at: windows.hasClock ? end : 0, key: key)
    }

    // MARK: Output

    private func fire(_ timer: TimerQueue.Timer) {
        guard timer.tag.isEmpty else {
            var reader = ValueReader(timer.tag)
            return emitRows(of: WindowSpan(from: &reader), timer)
        }
        table.removeAll()
        starts.removeAll(keepingCapacity: true)
        let group = table.makeGroup()
        var session = WindowSpan?.none
        var nextEnd = Int64?.none
        let closed = max(timer.time, closedThrough)
        sessions.scan(
            from: name(timer.key, .min, in: lower), to: name(timer.key, .max, in: upper)
        ) { _, value in
            var reader = ValueReader(value)
            let part = WindowSpan(from: &reader)
            if part.first > session?.last ?? .max || windows.hasClock && part.last > closed {
                nextEnd = part.last
                return false
            }
            session = WindowSpan(
                first: session?.first ?? part.first, last: max(session?.last ?? .min, part.last))
            starts.append(part.first)
            table.merge(reader.rest, into: group)
            return true
        }
        if let nextEnd { setTimer(timer.key, end: nextEnd) }
        guard let session else { return }
        for index in starts.indices { sessions.remove(name(timer.key, starts[index], in: lower)) }
        guard !buffersRows else { return emitRows(of: session, timer) }
        emit(session, key: timer.key, group, removesValues: true)
    }

    /// - Returns: whether sessions remain after the work budget was spent.
    private func emitSessions(_ names: StateStore, _ cursor: inout StoreCursor) -> Bool {
        let hasMore = cursor.scan(names, context.wiring) { name, _ in
            // A session that was merged into an earlier one is no longer stored.
            sessions.get(name) { emitOpenSession(name, $0) }
        }
        if !hasMore { names.clear() }
        return hasMore
    }

    /// Emits a stored session and keeps it.
    private func emitOpenSession(_ storedName: Bytes, _ value: Bytes) {
        var parts = StoreKeyReader(storedName)
        var reader = ValueReader(value)
        let key = parts.key()
        let session = WindowSpan(from: &reader)
        table.removeAll()
        let group = table.makeGroup()
        table.merge(reader.rest, into: group)
        emit(session, key: key, group, removesValues: false)
    }

    private func emit(_ session: WindowSpan, key: Bytes, _ group: Group, removesValues: Bool) {
        if table.retainsValues {
            let last = name(key, session.last - 1, in: upper)
            values.take(
                from: name(key, session.first, in: lower), through: last, into: group,
                removes: removesValues)
            table.finish(group)
        }
        output.add(key, window: session, group: group, of: table)
    }

    /// Emits and deletes the buffered rows of a closed session, as far as the work budget allows.
    private func emitRows(of session: WindowSpan, _ timer: TimerQueue.Timer) {
        var isFinished = true
        rowKey.reset()
        let first = name(timer.key, session.first, in: lower)
        rows.scan(from: first, to: name(timer.key, session.last, in: upper)) { name, value in
            var reader = ValueReader(value)
            let row = Bytes(rebasing: name[first.count...])
            output.add(row, window: session, weight: reader.integer() ?? 1)
            rowKey.append(key: name)
            isFinished = context.wiring.hasBudget
            return isFinished
        }
        var emitted = StoreKeyReader(rowKey.bytes)
        while !emitted.rest.isEmpty { rows.remove(emitted.key()) }
        guard !isFinished else { return }
        entry.reset()
        session.write(to: entry)
        timers.set(at: timer.time, key: timer.key, tag: entry.bytes)
    }
}
