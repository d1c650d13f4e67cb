internal import MillraceStreams

/// The rows of one side of a join, in a hash table. Each key has a list from its newest row to its
/// oldest. When memory is full, the rows move to disk and the table starts again.
final class JoinTable {
    /// The offset of each key's newest entry; -1 if it has none.
    private let newest = KeyedTable<Int>()
    /// Each entry is the offset of the previous one, the weight, and the row.
    private var entries = ValueWriter()
    /// The key is the join key and a number that falls with each row. The value is the weight and
    /// the row.
    let spilled: StateStore
    /// The size of all entries that were spilled.
    private var spilledBytes = 0
    /// Whether other lanes read the table, so that it must not change.
    private(set) var isShared = false
    private let wiring: Wiring
    private let storedKey = StoreKey()
    private var spillNow: (() -> Void)?

    init(_ wiring: Wiring) {
        (self.wiring, spilled) = (wiring, wiring.scratchStore())
        spillNow = wiring.memory?.track(
            bytes: { [self] in newest.count == 0 ? 0 : newest.reservedBytes + entries.count * 3 / 2
            },
            spill: { [self] in if !isShared { try spill() } })
    }

    func add(_ row: Bytes, weight: Int64, key: KeyBytes) {
        let head = newest.entry(key, initial: -1)
        let previous = head.pointee.value
        head.pointee.value = entries.count
        entries.append(integer: Int64(previous))
        entries.append(integer: weight)
        entries.append(bytes: row)
    }

    @inline(__always)
    func forEach(key: KeyBytes, _ body: (_ row: Bytes, _ weight: Int64) -> Void) {
        forEach(key: key, spilled: spilledBytes > 0 ? (spilled, storedKey) : nil, body)
    }

    /// - Parameter spilled: The caller's view of `spilled`, and a buffer.
    @inline(__always)
    func forEach(
        key: KeyBytes, spilled: (store: StateStore, prefix: StoreKey)?,
        _ body: (_ row: Bytes, _ weight: Int64) -> Void
    ) {
        forEachEntry(from: newest.find(key)?.pointee.value ?? -1) { _, row, weight in
            body(row, weight)
        }
        guard let (store, prefix) = spilled else { return }
        store.scan(prefix: prefix.reset().append(key: key.bytes).bytes) { _, value in
            var reader = ValueReader(value)
            let weight = reader.integer() ?? 0
            body(reader.rest, weight)
            return true
        }
    }

    @inline(__always)
    private func forEachEntry(from start: Int, _ body: (_ offset: Int, Bytes, Int64) -> Void) {
        var next = start
        while next >= 0 {
            let offset = next
            var entry = ValueReader(Bytes(rebasing: entries.bytes[offset...]))
            next = Int(entry.integer() ?? -1)
            let weight = entry.integer() ?? 0
            body(offset, entry.bytes() ?? .empty, weight)
        }
    }

    private func spill() throws {
        guard let memory = wiring.memory else { return }
        let value = ValueWriter()
        var portion = SpillPortion(memory)
        newest.forEach { key, head in
            forEachEntry(from: head) { offset, row, weight in
                storedKey.reset().append(key: key.bytes).append(
                    number: -Int64(spilledBytes + offset))
                value.reset().append(integer: weight)
                value.append(raw: row)
                spilled.put(storedKey.bytes, value.bytes, isNew: true)
                portion.didMove(row.count)
            }
        }
        spilledBytes += entries.count
        removeEntries()
        try spilled.spill(with: memory)
    }

    private func removeEntries() {
        newest.removeAll()
        entries = ValueWriter()
    }

    /// Lets other lanes read the table until `removeAll`.
    func share() {
        if spilledBytes > 0 { spillNow?() }
        isShared = true
    }

    func removeAll() {
        removeEntries()
        spilled.clear()
        (spilledBytes, isShared) = (0, false)
    }
}
