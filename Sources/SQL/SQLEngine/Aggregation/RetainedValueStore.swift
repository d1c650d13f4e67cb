internal import MillraceStreams
internal import SQLValues

/// Stores the counts of retained values, one entry for each value, so that a commit writes only
/// those that have changed.
///
/// An entry's key is the group's prefix, the call's number and the value. The prefix starts with
/// the exchange key. A group uses either `apply`, or `save` and `take`.
final class RetainedValueStore {
    let store: StateStore
    let table: GroupTable
    let wiring: Wiring
    private let entryKey = StoreKey()
    private let doomed = StoreKey()
    private let entry = ValueWriter()
    private let sortable = ValueWriter()
    /// The calls whose cells must be rebuilt, because their values have changed.
    private var isStale: [Bool]
    /// Changes of distinct values and their keys. They are applied together, so that their cache
    /// misses overlap.
    private var distinct: [(call: Int, value: Bytes, count: Int64)] = []
    private let distinctKeys = StoreKey()
    private let stores: [StateStore]

    static func schema(of state: String) -> StateSchema {
        StateSchema("\(state)/values", layout: .prefixedKey(at: 0))
    }

    /// - Parameter state: nil for bounded input, whose counts come here only to spill.
    init(_ table: GroupTable, _ wiring: Wiring, state: String?) {
        self.table = table
        self.wiring = wiring
        store = state.map { wiring.stateStore("\($0)/values") } ?? wiring.scratchStore()
        isStale = table.slots.map { _ in false }
        stores = [store]
    }

    private func key(_ prefix: Bytes, call: Int) -> StoreKey {
        entryKey.reset().append(bytes: prefix).append(byte: UInt8(truncatingIfNeeded: call >> 8))
            .append(byte: UInt8(truncatingIfNeeded: call))
    }

    /// Changes a stored count. A retraction of a value that has expired has no effect.
    /// - Returns: 1 if the value has appeared, -1 if it has disappeared, otherwise 0.
    @discardableResult
    private func change(_ key: Bytes, by count: Int64, payload: Bytes = .empty) -> Int64 {
        var old: Int64 = 0
        store.get(key) {
            var reader = ValueReader($0)
            old = reader.integer() ?? 0
        }
        let new = max(old &+ count, 0)
        entry.reset()
        entry.append(integer: new)
        entry.append(raw: payload)
        if new > 0 {
            store.put(key, entry.bytes, isNew: old == 0)
        } else if old > 0 {
            store.remove(key)
        }
        return new.signum() - old.signum()
    }

    /// Stores the group's changed counts, and updates its cells so that they give its results.
    /// - Parameters:
    ///   - onlyGrows: no value is ever retracted, so a distinct value is written only once.
    ///   - isSpilling: no store is being read, so the lane may spill between two values.
    func apply(_ group: Group, prefix: Bytes, onlyGrows: Bool = false, isSpilling: Bool = false) {
        guard table.retainsValues else { return }
        var portion = SpillPortion(isSpilling ? wiring.memory : nil)
        table.takeValues(of: group) { call, value, count in
            defer { portion.didMove(value.count) }
            let slot = table.slots[call]
            guard slot.retention != .distinct else {
                distinctKeys.append(key: key(prefix, call: call).append(bytes: value).bytes)
                distinct.append((call, value, count))
                guard distinct.count == StateStore.prefetchCount else { return }
                return applyDistinct(to: group, onlyGrows: onlyGrows)
            }
            slot.feeder.decode(value)
            sortable.reset().appendSortable(slot.feeder.column, at: 0, by: SortKey(0))
            let key = key(prefix, call: call).append(bytes: sortable.bytes).bytes
            let hasToggled = change(key, by: count, payload: value) != 0
            if hasToggled || slot.retention == .counted { isStale[call] = true }
        }
        if !distinct.isEmpty { applyDistinct(to: group, onlyGrows: onlyGrows) }
        for call in isStale.indices where isStale[call] {
            isStale[call] = false
            let slot = table.slots[call]
            slot.cell(in: group)
                .initializeMemory(as: UInt8.self, repeating: 0, count: slot.accumulator.cellSize)
            let isMaximum = slot.retention == .maximum
            let readsAll = slot.retention == .counted
            store.scan(prefix: key(prefix, call: call).bytes, reversed: isMaximum) {
                var reader = ValueReader($1)
                let count = reader.integer() ?? 0
                slot.feed(reader.rest, weight: readsAll ? count : 1, to: group)
                if readsAll { wiring.spend() }
                return readsAll
            }
            slot.settle(group)
        }
    }

    private func applyDistinct(to group: Group, onlyGrows: Bool) {
        var keys = StoreKeyReader(distinctKeys.bytes)
        StateStore.prefetch(in: stores) { keys.rest.isEmpty ? nil : keys.key() }
        keys = StoreKeyReader(distinctKeys.bytes)
        for (call, value, count) in distinct {
            var weight: Int64 = 0
            if onlyGrows, count > 0 {
                entry.reset()
                entry.append(integer: count)
                if store.insert(keys.key(), entry.bytes) { weight = 1 }
            } else {
                weight = change(keys.key(), by: count)
            }
            if weight != 0 { table.slots[call].feed(value, weight: weight, to: group) }
        }
        distinct.removeAll(keepingCapacity: true)
        distinctKeys.reset()
    }

    /// Stores the group's changed counts without updating its cells.
    func save(_ group: Group, prefix: Bytes, isSpilling: Bool = false) {
        guard table.retainsValues else { return }
        var portion = SpillPortion(isSpilling ? wiring.memory : nil)
        table.takeValues(of: group) { call, value, count in
            change(key(prefix, call: call).append(bytes: value).bytes, by: count)
            portion.didMove(value.count)
        }
    }

    /// Like `GroupTable.finish` for the values that were saved under a prefix.
    func finish(_ group: Group, prefix: Bytes) {
        guard table.retainsValues else { return }
        store.scan(prefix: prefix) { key, value in
            var parts = StoreKeyReader(key)
            var reader = ValueReader(value)
            parts.bytes(prefix.count)
            let slot = table.slots[Int(parts.byte()) << 8 | Int(parts.byte())]
            let weight = slot.retention == .counted ? reader.integer() ?? 0 : 1
            slot.feed(parts.rest, weight: weight, to: group)
            return true
        }
        table.finish(group)
    }

    /// Adds to a group the values that were saved under the prefixes from `first` through `last`,
    /// which have the same length.
    func take(from first: Bytes, through last: Bytes, into group: Group, removes: Bool) {
        guard table.retainsValues else { return }
        doomed.reset()
        withSuccessor(of: last) { upper in
            store.scan(from: first, to: upper) { key, value in
                var parts = StoreKeyReader(key)
                var reader = ValueReader(value)
                parts.bytes(first.count)
                let call = Int(parts.byte()) << 8 | Int(parts.byte())
                table.retain(parts.rest, call: call, count: reader.integer() ?? 0, in: group)
                if removes { doomed.append(key: key) }
                return true
            }
        }
        var keys = StoreKeyReader(doomed.bytes)
        while !keys.rest.isEmpty {
            store.remove(keys.key())
            wiring.spend()
        }
    }

    func removeAll(prefix: Bytes) { if table.retainsValues { store.removeAll(prefix: prefix) } }
}
