internal import CMillrace
internal import MillraceStreams
internal import SQLValues

/// A group in a `GroupTable`. The cells of its calls follow the header in memory.
typealias Group = UnsafeMutablePointer<GroupHeader>

/// The part of a group that does not depend on the calls.
struct GroupHeader {
    var key: Bytes
    /// The windows that the rows belong to.
    var span = WindowSpan(first: 0, last: 0)
    /// The encoded results that were last emitted.
    var emitted: Bytes?
    /// Whether the operator has found the group in its store.
    var isStored = false
    /// Whether the group's input goes to `HeldInput`, so that its cells are unused.
    var isHeld = false
    /// Whether the combiner has set `span` from a row.
    var hasSpan = false
    /// The list of retained values whose counts have changed.
    fileprivate var values: UnsafeMutablePointer<RetainedValue>?
    /// The sum of the weights of the group's rows. It is last, to share a cache line with a cell.
    var rows: Int64 = 0
}

/// The count of one value of a call that retains its values.
private struct RetainedValue {
    let call: Int
    let bytes: Bytes
    var count: Int64 = 0
    var isListed = false
    var next: UnsafeMutablePointer<RetainedValue>?
}

/// The aggregation state of groups in memory: a cell for each call, and a count for each value of
/// the calls that retain their values.
final class GroupTable {
    let slots: [CallSlot]
    let retainsValues: Bool
    let retracts: Bool
    /// Holds strings until `removeAll`.
    let arena = Arena()
    /// The groups that have keys, in the order of their creation.
    private(set) var groups: [Group] = []
    /// The group of each row, which the caller sets before `add`.
    let targets = UnsafeMutablePointer<Cell>.allocate(capacity: Batch.capacity)

    private let context: OperatorContext
    private let groupSize: Int
    /// Holds groups and retained values. Its sizes are multiples of 16, which keeps them aligned.
    private let records = Arena()
    private let keys = Arena()
    private let index = KeyedTable<Group>()
    private var nullGroup: Group?
    private let valueIndex = KeyedTable<UnsafeMutablePointer<RetainedValue>>()
    private let (valueKey, encoded) = (ValueWriter(), ValueWriter())
    private let selected = SelectionBuffer()

    init(_ spec: AggregationSpec, _ context: OperatorContext) {
        var size = Self.aligned(MemoryLayout<GroupHeader>.size)
        slots = spec.calls.map { [arena] call in
            let slot = CallSlot(call, spec, context, offset: size, arena: arena)
            size += Self.aligned(slot.accumulator.cellSize)
            return slot
        }
        (self.context, groupSize, retracts) = (context, size, spec.retracts)
        retainsValues = slots.contains { $0.retention != .none }
    }

    deinit { targets.deallocate() }

    private static func aligned(_ size: Int) -> Int { (size + 15) & ~15 }

    /// An estimate of the encoded size of all strings and retained values.
    var variableBytes: Int { arena.byteCount + 4 * valueIndex.count }

    var keyBytes: Int { keys.byteCount }

    func removeAll() {
        if index.count > 0 { index.removeAllKeepingCapacity() }
        if valueIndex.count > 0 { valueIndex.removeAllKeepingCapacity() }
        groups.removeAll(keepingCapacity: true)
        nullGroup = nil
        for slot in slots { slot.accumulator.removeAll() }
        arena.reset()
        records.reset()
        keys.reset()
    }

    /// An estimate of the memory of all groups.
    var byteCount: Int {
        guard !groups.isEmpty else { return 0 }
        return arena.byteCount + records.byteCount + keys.byteCount + 8 * groups.capacity
            + index.reservedBytes + valueIndex.reservedBytes
    }

    /// Like `removeAll`, and frees the memory of a large table.
    func release() {
        let isLarge = byteCount > 8 << 20
        removeAll()
        guard isLarge else { return }
        for arena in [arena, records, keys] { arena.release() }
        index.removeAll()
        valueIndex.removeAll()
        groups = []
    }

    // MARK: Groups

    /// An empty group that cannot be looked up.
    func makeGroup() -> Group {
        let memory = Cell(records.allocate(groupSize))
        memory.initializeMemory(as: UInt8.self, repeating: 0, count: groupSize)
        return memory.initializeMemory(as: GroupHeader.self, to: GroupHeader(key: .empty))
    }

    /// The group of a key.
    /// - Parameter prepare: is called if the group is new.
    @inline(__always)
    func group(for key: Bytes, prepare: (Group) -> Void) -> Group {
        group(for: KeyBytes(key), prepare: prepare)
    }

    @inline(__always)
    func group(for key: KeyBytes, prepare: (Group) -> Void) -> Group {
        if let entry = index.find(key) { return entry.pointee.value }
        let group = insert(key)
        prepare(group)
        return group
    }

    /// Sets the `targets` of rows from their keys, and prefetches for the later lookups and `add`.
    /// - Parameter areTexts: the keys are strings without their tags. A table has only one kind.
    func setTargets(of rows: Selection, keys: UnsafeBufferPointer<KeyBytes>, areTexts: Bool = false)
    {
        let (index, targets) = (index, targets)
        index.withPrefetching(keys) { position in
            let key = keys[position]
            let group = Cell(index.find(key)?.pointee.value ?? insert(key, isText: areTexts))
            millrace_prefetch(group + MemoryLayout<GroupHeader>.size - 1)
            millrace_prefetch(group + Self.aligned(MemoryLayout<GroupHeader>.size))
            targets[rows[position]] = group
        }
    }

    /// The group of NULL in a table of texts, where no key can stand for it.
    func groupOfNull() -> Group {
        if let nullGroup { return nullGroup }
        encoded.reset().appendNull()
        let group = addGroup(key: encoded.bytes)
        nullGroup = group
        return group
    }

    @inline(never)
    private func insert(_ key: KeyBytes, isText: Bool = false) -> Group {
        if isText { encoded.reset().append(bytes: key.bytes) }
        let group = addGroup(key: isText ? encoded.bytes : key.bytes)
        _ = index.insert(key, value: group)
        return group
    }

    private func addGroup(key: Bytes) -> Group {
        let group = makeGroup()
        group.pointee.key = keys.copy(key)
        groups.append(group)
        return group
    }

    // MARK: Input

    /// Adds each row to its group in `targets`.
    func add(_ batch: Batch) {
        for row in batch.rows {
            count(
                batch.details[row].weight,
                in: targets[row].assumingMemoryBound(to: GroupHeader.self))
        }
        for (number, slot) in slots.enumerated() {
            let rows = select(batch, for: slot)
            let packed = slot.packer?.pack(batch.columns, rows: rows)
            guard slot.retention != .none else {
                let values = packed ?? slot.call.arguments.first.map { batch.columns[$0] }
                slot.accumulator.add(
                    AccumulatorInput(
                        values: values ?? slot.feeder.column, rows: rows, details: batch.details,
                        groups: targets, offset: slot.offset))
                continue
            }
            let arguments = packed.map { [$0] } ?? slot.call.arguments.map { batch.columns[$0] }
            for row in rows {
                encoded.reset().append(arguments, at: row)
                retain(
                    encoded.bytes, call: number, count: batch.details[row].weight,
                    in: targets[row].assumingMemoryBound(to: GroupHeader.self))
            }
        }
    }

    @inline(__always)
    private func count(_ rows: Int64, in group: Group) {
        let (sum, overflow) = group.pointee.rows.addingReportingOverflow(rows)
        group.pointee.rows = sum
        if overflow { reportTooManyRows() }
    }

    private func reportTooManyRows() {
        context.fail(
            DataError("overflow: a group has more than \(Int64.max) rows; check its joins"))
    }

    /// The rows that pass the call's filter and have no NULL argument.
    private func select(_ batch: Batch, for slot: CallSlot) -> Selection {
        var rows = batch.rows
        // `selected` can be its own source, because it only shrinks.
        if let filter = slot.call.filter {
            let (nulls, flags) = (batch.columns[filter].nulls, batch.columns[filter].integers)
            selected.removeAll()
            for row in rows where !nulls[row] && flags[row] != 0 { selected.append(row) }
            rows = selected.rows
        }
        for column in slot.requiredColumns {
            let nulls = batch.columns[column].nulls
            guard rows.contains(where: { nulls[$0] }) else { continue }
            selected.removeAll()
            for row in rows where !nulls[row] { selected.append(row) }
            rows = selected.rows
        }
        return rows
    }

    // MARK: Retained values

    /// Changes the count of an encoded value.
    func retain(_ value: Bytes, call: Int, count: Int64, in group: Group) {
        guard slots.indices.contains(call) else { return }
        // The cell's address identifies the group and the call.
        valueKey.reset().append(fixed: UInt(bitPattern: slots[call].cell(in: group)))
        valueKey.append(raw: value)
        func makeValue() -> UnsafeMutablePointer<RetainedValue> {
            Cell(records.allocate(Self.aligned(MemoryLayout<RetainedValue>.size))).initializeMemory(
                as: RetainedValue.self, to: RetainedValue(call: call, bytes: arena.copy(value)))
        }
        let retained = valueIndex.entry(KeyBytes(valueKey.bytes), initial: makeValue()).pointee
            .value
        retained.pointee.count &+= count
        guard !retained.pointee.isListed else { return }
        (retained.pointee.isListed, retained.pointee.next) = (true, group.pointee.values)
        group.pointee.values = retained
    }

    /// Calls `body` with each of the group's values whose count is not 0, and resets the counts.
    func takeValues(of group: Group, _ body: (_ call: Int, _ value: Bytes, _ count: Int64) -> Void)
    {
        while let retained = group.pointee.values {
            let taken = retained.pointee
            group.pointee.values = taken.next
            (retained.pointee.count, retained.pointee.isListed) = (0, false)
            if taken.count != 0 { body(taken.call, taken.bytes, taken.count) }
        }
    }

    /// Passes the retained values to their accumulators. The group must have all its rows.
    func finish(_ group: Group) {
        takeValues(of: group) { call, value, count in
            let weight = slots[call].retention == .counted ? count : 1
            if count > 0 { slots[call].feed(value, weight: weight, to: group) }
        }
        for slot in slots where slot.retention == .counted { slot.settle(group) }
    }

    // MARK: Encoding and results

    /// Encodes the row count and the cells. This is a stored format.
    func write(_ group: Group, to writer: ValueWriter) {
        for slot in slots { slot.settle(group) }
        writeCells(of: group, to: writer)
    }

    private func writeCells(of group: Group, to writer: ValueWriter) {
        writer.append(integer: group.pointee.rows)
        for slot in slots { slot.accumulator.write(slot.cell(in: group), to: writer) }
    }

    /// Encodes the group for the exchange, and takes its retained values.
    func writePartial(_ group: Group, to writer: ValueWriter) {
        writeCells(of: group, to: writer)
        takeValues(of: group) { call, value, count in
            writer.append(integer: Int64(call))
            writer.append(integer: count)
            writer.append(bytes: value)
        }
    }

    /// Adds what `write` or `writePartial` encoded.
    func merge(_ bytes: Bytes, into group: Group) {
        var reader = ValueReader(bytes)
        mergeCells(&reader, into: group)
        mergeValues(&reader, into: group)
    }

    /// Adds only the retained values of what `writePartial` encoded.
    /// - Returns: the bytes before them.
    func mergeValues(of partial: Bytes, into group: Group) -> Bytes {
        guard retainsValues else { return partial }
        var reader = ValueReader(partial)
        mergeCells(&reader, into: makeGroup())
        let cells = Bytes(rebasing: partial.dropLast(reader.rest.count))
        mergeValues(&reader, into: group)
        return cells
    }

    @inline(__always)
    private func mergeCells(_ reader: inout ValueReader, into group: Group) {
        count(reader.integer() ?? 0, in: group)
        for slot in slots { slot.accumulator.merge(&reader, into: slot.cell(in: group)) }
    }

    @inline(__always)
    private func mergeValues(_ reader: inout ValueReader, into group: Group) {
        while let call = reader.integer(), let count = reader.integer(), let value = reader.bytes()
        {
            retain(value, call: Int(call), count: count, in: group)
        }
    }

    /// Sets a row of one column for each call.
    func results(of group: Group, into columns: [Column], at row: Int) throws(DataError) {
        for number in slots.indices {
            let slot = slots[number]
            try slot.accumulator.result(of: slot.cell(in: group), into: columns[number], at: row)
        }
    }
}

/// What an operator aggregates.
struct AggregationSpec: Sendable {
    var calls: [AggregateCall]
    var inputTypes: [SQLType]
    /// Whether rows can be retracted.
    var retracts: Bool
    /// Whether a result combines several stored partial results.
    var mergesSlices = false

    init(_ calls: [AggregateCall], of input: Relation) {
        (self.calls, inputTypes, retracts) = (calls, input.types, !input.isAppendOnly)
    }
}
