internal import MillraceStreams
internal import SQLValues

/// Spark's streaming aggregation. The groups that a trigger changes stay in memory until its end,
/// unless memory is full. Then they are stored, and the output mode decides which rows are emitted.
///
/// A time window is an ordinary key. The watermark drops and evicts groups by that key.
final class TriggerAggregateOperator {
    private let context: OperatorContext
    private let mode: OutputMode?
    private let timeKey: Int?
    private let trigger: TriggerState
    private let table: GroupTable
    private let partials: PartialBuffer
    private let store: StateStore
    private let values: RetainedValueStore
    /// Nil if the groups have no event time.
    private let evictions: EvictionQueue?
    private let output: BatchBuilder
    private let keyColumns: [Column]
    private let resultColumns: [Column]
    private let entry = ValueWriter()
    private let prefix = StoreKey()
    /// The number of groups in `table` that were stored.
    private var storedCount = 0
    /// The keys of the groups that were stored before the trigger's end; nil without any.
    private var early: StateStore?
    private let scratch: StateStore
    private let held: HeldInput
    /// Counts the groups that are read from the store.
    private var loads: SpillPortion
    private var cursor = StoreCursor()
    private var earlyCursor = StoreCursor()

    static func schemas(of state: String) -> [StateSchema] {
        [StateSchema(state, layout: .key), RetainedValueStore.schema(of: state)]
    }

    init(
        _ context: OperatorContext, _ spec: AggregationSpec, _ trigger: TriggerState,
        types: [SQLType], timeKey: Int?, state: String
    ) {
        self.context = context
        self.trigger = trigger
        self.timeKey = timeKey
        mode = context.query.settings.outputMode
        table = GroupTable(spec, context)
        store = context.wiring.stateStore(state)
        output = context.makeOutput(types)
        scratch = context.wiring.scratchStore()
        held = HeldInput(context.wiring)
        partials = PartialBuffer(table)
        loads = SpillPortion(context.wiring.memory)
        values = RetainedValueStore(table, context.wiring, state: state)
        evictions = timeKey.map { [store] column in
            EvictionQueue(store, context.wiring) { key, _ in
                ValueReader.eventTime(in: key, column: column)
            }
        }
        keyColumns = output.columns.dropLast(spec.calls.count)
        resultColumns = output.columns.suffix(spec.calls.count)
        trigger.stores = [store]
        trigger.otherBytes = { [evictions] in evictions?.byteCount ?? 0 }

        let groups = SummarizedGroups(table, spec)
        context.lane.triggers.importers[state] = { [store] entry in
            guard case .group(let summaries) = entry.content else { return }
            store.put(entry.key, groups.encode(summaries), isNew: true)
        }
    }

    func install(state: String) {
        context.wiring.receive(
            context.node, state: state, lateness: [nil],
            element: { [self] element in partials.add(element) { merge($0, $1) } }, advance: { $0 },
            flush: { [self] in partials.flush(merge: merge) })
        let storeRest = context.wiring.memory?.track(
            bytes: { [table] in table.byteCount }, spill: storeEarly)
        context.onInputEnd { [self] in
            if early != nil { storeRest?() }
            return finish()
        }
        context.lane.triggers.migrations.append { [self] in
            values.summarizeCountedValues(suffixBytes: 0, add: addToStoredGroup)
        }
        guard keyColumns.isEmpty else { return }
        // A global aggregation updates its row in every trigger.
        context.lane.triggers.starters.append { [self] in
            if store.count > 0 { _ = table.group(for: .empty) { load(.empty, into: $0) } }
        }
    }

    private func addToStoredGroup(_ prefix: Bytes, _ partial: Bytes) {
        var parts = StoreKeyReader(prefix)
        let key = parts.key()
        let group = table.makeGroup()
        guard load(key, into: group) > 0 else { return }

        table.merge(partial, into: group)
        table.write(group, to: entry.reset())
        store.replace(key, with: entry.bytes)
    }

    private func merge(_ hashed: KeyBytes, _ partial: Bytes) {
        let key = hashed.bytes
        var loadedBytes = 0
        let group = table.group(for: hashed) { group in
            guard early == nil || !held.holds(key) else { return group.pointee.isHeld = true }
            loadedBytes = load(key, into: group)
        }
        guard !group.pointee.isHeld else { return held.add(partial, to: key) }
        table.merge(partial, into: group)
        if loadedBytes > 0 { loads.didMove(loadedBytes) }
    }

    /// - Returns: the size of the group's stored state.
    @discardableResult
    private func load(_ key: Bytes, into group: Group) -> Int {
        var size = 0
        let isStored = store.get(key) {
            table.merge($0, into: group)
            size = $0.count
        }
        group.pointee.isStored = isStored
        return size
    }

    /// - Returns: whether work is left.
    private func finish() -> Bool {
        defer { output.flush() }
        if let early {
            if earlyCursor.scan(early, context.wiring, { key, _ in report(key) }) { return true }
            early.clear()
            held.removeAll()
            self.early = nil
        }
        while storedCount < table.groups.count {
            guard context.wiring.hasBudget else { return true }
            let group = table.groups[storedCount]
            storedCount += 1
            guard !trigger.drops(time(of: group.pointee.key)) else { continue }
            save(group, isSpilling: false)
            trigger.updated += 1
            if mode == .update {
                emit(group.pointee.key, group)
            } else {
                context.wiring.spend(entry.count)
            }
        }
        table.release()
        storedCount = 0
        if mode == .complete { return cursor.scan(store, context.wiring, emitStored) }
        return evictions?.evict(through: trigger.closing, close) ?? false
    }

    private func time(of key: Bytes) -> Int64? {
        timeKey.flatMap { ValueReader.eventTime(in: key, column: $0) }
    }

    private func save(_ group: Group, isSpilling: Bool) {
        let key = group.pointee.key
        if table.retainsValues {
            prefix.reset().append(key: key)
            values.apply(group, prefix: prefix.bytes, isSpilling: isSpilling)
        }
        entry.reset()
        table.write(group, to: entry)
        guard !group.pointee.isStored else { return store.replace(key, with: entry.bytes) }
        if let time = time(of: key) { evictions?.add(key, at: time) }
        store.put(key, entry.bytes, isNew: true)
    }

    /// Empties the table. Its groups are counted and emitted at the end of the trigger.
    private func storeEarly() {
        var portion = SpillPortion(context.wiring.memory)
        for group in table.groups[storedCount...] where !group.pointee.isHeld {
            let key = group.pointee.key
            if !trigger.isLate(time(of: key)) {
                save(group, isSpilling: true)
                held.didSpill(key, byteCount: entry.count)
            }
            scratch.put(key, .empty)
            portion.didMove(2 * key.count + entry.count)
        }
        table.release()
        early = scratch
        storedCount = 0
    }

    private func report(_ earlyKey: Bytes) {
        context.wiring.spend()
        guard !trigger.drops(time(of: earlyKey)) else { return }
        trigger.updated += 1
        if held.holds(earlyKey) { applyHeldInput(earlyKey) }
        if mode == .update { store.get(earlyKey) { emitStored(earlyKey, $0) } }
    }

    private func applyHeldInput(_ key: Bytes) {
        var group: Group?
        held.replay(key) { partial in
            let target = group ?? table.group(for: key) { load(key, into: $0) }
            table.merge(partial, into: target)
            group = target
        }
        guard let group else { return }
        save(group, isSpilling: false)
        context.wiring.spend(entry.count)
        table.removeAll()
    }

    private func close(_ key: Bytes) {
        if mode == .append { store.get(key) { emitStored(key, $0) } }
        if table.retainsValues { values.removeAll(prefix: prefix.reset().append(key: key).bytes) }
        trigger.removed += 1
    }

    private func emitStored(_ key: Bytes, _ value: Bytes) {
        let group = table.makeGroup()
        table.merge(value, into: group)
        context.wiring.spend(value.count)
        emit(key, group)
        table.removeAll()
    }

    private func emit(_ key: Bytes, _ group: Group) {
        var reader = ValueReader(key)
        let row = output.addRow(RowDetails())
        reader.read(into: keyColumns, at: row)
        context.wiring.spend(key.count + 8 * resultColumns.count)
        do { try table.results(of: group, into: resultColumns, at: row) } catch {
            output.removeLastRow()
            context.reject(RowDetails(), error)
        }
    }
}
