internal import MillraceStreams
internal import SQLValues

/// The progress of one `OVER` partition. Its rows are numbered from 1.
final class OverPartition {
    let group: Group
    /// The last row that was added to the aggregates.
    var admitted: Int64 = 0
    /// The last row whose frame is complete.
    var completed: Int64 = 0
    var emitted: Int64 = 0
    /// The last row that has left the frame.
    var evicted: Int64 = 0
    /// The last row that was deleted from the store.
    var deleted: Int64 = 0
    /// The ranks, the first order column and the sort key of the last admitted row.
    var (rank, denseRank): (Int64, Int64) = (0, 0)
    var position: Int64?
    var order: [UInt8] = []
    var hasCleanupTimer = false

    init(_ group: Group) { self.group = group }

    var key: Bytes { group.pointee.key }

    func isPeer(of other: Bytes) -> Bool {
        admitted > 0 && order.withUnsafeBufferPointer { compareBytes($0, other) == 0 }
    }

    /// This is a stored format.
    func write(to writer: ValueWriter) {
        for number in [admitted, completed, emitted, evicted, deleted, rank, denseRank] {
            writer.append(integer: number)
        }
        if let position { writer.append(integer: position) } else { writer.appendNull() }
        order.withUnsafeBufferPointer { writer.append(bytes: $0) }
        writer.append(integer: hasCleanupTimer ? 1 : 0)
    }

    func read(from reader: inout ValueReader) {
        func number() -> Int64 { reader.integer() ?? 0 }
        (admitted, completed, emitted) = (number(), number(), number())
        (evicted, deleted, rank, denseRank) = (number(), number(), number(), number())
        (position, order) = (reader.integer(), Array(reader.bytes() ?? .empty))
        hasCleanupTimer = number() == 1
    }
}

/// Computes the calls of an `OVER` clause from ordered rows. It works in small steps, so that a
/// commit can fall between any two.
final class OverFrames {
    /// A call that does not depend on the frame.
    private enum Analytic {
        case rowNumber, rank, denseRank
        case lag(value: Int, offset: Int64, fallback: Int?)
    }

    let output: BatchBuilder

    private let context: OperatorContext
    private let frame: OverSpec.Frame
    /// The column that a bounded RANGE frame measures.
    private let rangeColumn: Int?
    private let table: GroupTable
    private let values: RetainedValueStore
    private let store: StateStore
    /// The rows that are still needed, by partition and number.
    private let rows: StateStore
    private let cache = KeyedTable<OverPartition?>()
    private let (inputColumns, aggregateColumns): ([Column], [Column])
    private let analytics: [(function: Analytic, column: Column)]
    private let longestLag: Int64
    /// Holds one input row.
    private let scratch: BatchBuilder
    private let (entryKey, entry) = (StoreKey(), ValueWriter())

    static func schemas(of state: String) -> [StateSchema] {
        [
            StateSchema(state, layout: .key), RetainedValueStore.schema(of: state),
            StateSchema("\(state)/rows", layout: .prefixedKey(at: 0)),
        ]
    }

    init(_ context: OperatorContext, _ spec: OverSpec, input: Relation, state: String) {
        output = context.makeOutput(input.types + spec.calls.map(\.type))
        inputColumns = Array(output.columns[..<input.fields.count])
        let calls = Array(zip(spec.calls, output.columns[input.fields.count...]))
        analytics = calls.compactMap { call, column in Self.analytic(call).map { ($0, column) } }
        let aggregates = calls.filter { Self.analytic($0.0) == nil }
        aggregateColumns = aggregates.map(\.1)
        longestLag = spec.calls.reduce(0) { longest, call in
            guard case .lag(_, let offset, _)? = Self.analytic(call) else { return longest }
            return max(longest, offset)
        }
        // Only aggregates need a frame.
        var frame = aggregates.isEmpty ? .rows(preceding: nil) : spec.frame
        if case .range(let bound?) = frame, let column = spec.order.first?.column {
            rangeColumn = column
            if input.types[column] == .date {
                frame = .range(preceding: bound / Civil.microsPerDay)
            }
        } else {
            rangeColumn = nil
        }
        var aggregation = AggregationSpec(aggregates.map(\.0), of: input)
        aggregation.retracts = frame != .rows(preceding: nil) && frame != .range(preceding: nil)
        (self.context, self.frame, table) = (context, frame, GroupTable(aggregation, context))
        values = RetainedValueStore(table, context.wiring, state: state)
        (store, rows) = (
            context.wiring.stateStore(state), context.wiring.stateStore("\(state)/rows")
        )
        scratch = BatchBuilder(input.types) { _ in }
    }

    private static func analytic(_ call: AggregateCall) -> Analytic? {
        switch call.function.method {
        case .numbering(.rowNumber): .rowNumber
        case .numbering(.rank): .rank
        case .numbering(.denseRank): .denseRank
        case .lag:
            .lag(
                value: call.arguments[0], offset: call.constants.first?.integerValue ?? 1,
                fallback: call.arguments.dropFirst().first)
        case .invertible, .extreme, .ordered: nil
        }
    }

    // MARK: Partitions

    /// The partition of an exchange key. It is valid until `save`.
    func partition(_ key: Bytes) -> OverPartition {
        let slot = cache.entry(KeyBytes(key), initial: nil)
        if let partition = slot.pointee.value { return partition }
        let partition = OverPartition(table.makeGroup())
        partition.group.pointee.key = table.arena.copy(key)
        store.get(key) { bytes in
            var reader = ValueReader(bytes)
            partition.read(from: &reader)
            table.merge(reader.rest, into: partition.group)
            context.wiring.spend(bytes.count)
        }
        slot.pointee.value = partition
        return partition
    }

    func save() {
        guard cache.count > 0 else { return }
        cache.takeTouched { key, partition in
            guard let partition, partition.admitted > 0 else { return }
            applyValues(of: partition)
            partition.write(to: entry.reset())
            table.write(partition.group, to: entry)
            store.put(key.bytes, entry.bytes)
        }
        cache.removeAllKeepingCapacity()
        table.removeAll()
    }

    /// Deletes a partition, unless it has rows to emit.
    /// - Returns: whether it was deleted.
    func remove(_ key: Bytes) -> Bool {
        let partition = partition(key)
        guard partition.emitted == partition.admitted else { return false }
        cache.find(KeyBytes(key))?.pointee.value = nil
        store.remove(key)
        rows.removeAll(prefix: entryKey.reset().append(key: key).bytes)
        values.removeAll(prefix: entryKey.bytes)
        return true
    }

    /// The time in milliseconds from which new rows do not depend on the partition's state.
    func cleanupTime(of partition: OverPartition) -> Int64? {
        guard analytics.isEmpty, case .range(let bound?) = frame else { return nil }
        return partition.position.map { $0.flooredMilliseconds + bound / 1000 + 2 }
    }

    private func rowKey(_ partition: OverPartition, _ number: Int64) -> Bytes {
        entryKey.reset().append(key: partition.key).append(number: number).bytes
    }

    private func applyValues(of partition: OverPartition) {
        values.apply(partition.group, prefix: entryKey.reset().append(key: partition.key).bytes)
    }

    // MARK: Steps

    /// Adds the partition's next row. Call it only when `step` has nothing to do.
    func admit(_ row: Bytes, order: Bytes, to partition: OverPartition) {
        if !partition.isPeer(of: order) {
            (partition.rank, partition.denseRank) = (
                partition.admitted + 1, partition.denseRank + 1
            )
            partition.order.removeAll(keepingCapacity: true)
            partition.order.append(contentsOf: order)
        }
        partition.admitted += 1
        partition.position = position(of: row)
        rows.put(rowKey(partition, partition.admitted), row, isNew: true)
        accumulate(row, weight: 1, in: partition)
    }

    /// Emits a row or moves the frame.
    /// - Parameter nextOrder: the sort key of the next row that is due.
    /// - Returns: false if the partition needs its next row first.
    func step(_ partition: OverPartition, nextOrder: Bytes?) -> Bool {
        if partition.emitted < partition.completed {
            emitNext(of: partition)
            return true
        }
        guard partition.completed < partition.admitted else { return false }
        if case .range = frame, let nextOrder, partition.isPeer(of: nextOrder) { return false }
        if !evictOldest(of: partition) {
            applyValues(of: partition)
            partition.completed = partition.admitted
        }
        return true
    }

    private func value(_ column: Int, of row: Bytes) -> ValueReader {
        var reader = ValueReader(row)
        for _ in 0..<column { reader.skip() }
        return reader
    }

    private func position(of row: Bytes) -> Int64? {
        guard let rangeColumn else { return nil }
        var reader = value(rangeColumn, of: row)
        return reader.integer()
    }

    private func accumulate(_ row: Bytes, weight: Int64, in partition: OverPartition) {
        context.wiring.spend(row.count)
        guard !aggregateColumns.isEmpty else { return }
        scratch.removeAll()
        var reader = ValueReader(row)
        reader.read(into: scratch.columns, at: scratch.addRow(RowDetails(weight: weight)))
        table.targets[0] = Cell(partition.group)
        table.add(scratch.batch)
    }

    /// - Returns: false if all rows of the frame belong to it.
    private func evictOldest(of partition: OverPartition) -> Bool {
        guard table.retracts else { return false }
        let (oldest, before) = (partition.evicted + 1, partition.evicted)
        if case .rows(let bound?) = frame, partition.admitted - oldest <= bound { return false }
        rows.get(rowKey(partition, oldest)) { row in
            if case .range(let bound?) = frame {
                let position = position(of: row)
                guard position != partition.position else { return }
                if let position, let last = partition.position,
                    (Int128(last) - Int128(position)).magnitude <= bound.magnitude
                {
                    return
                }
            }
            accumulate(row, weight: -1, in: partition)
            partition.evicted = oldest
        }
        deleteUnusedRows(of: partition)
        return partition.evicted > before
    }

    private func deleteUnusedRows(of partition: OverPartition) {
        let unused = min(partition.emitted - longestLag, table.retracts ? partition.evicted : .max)
        while partition.deleted < unused {
            partition.deleted += 1
            rows.remove(rowKey(partition, partition.deleted))
        }
    }

    private func emitNext(of partition: OverPartition) {
        partition.emitted += 1
        let (number, row) = (partition.emitted, output.addRow(RowDetails()))
        rows.get(rowKey(partition, number)) { bytes in
            var reader = ValueReader(bytes)
            reader.read(into: inputColumns, at: row)
            context.wiring.spend(bytes.count)
        }
        for (function, column) in analytics {
            switch function {
            case .rowNumber: column.set(row, integer: number)
            case .rank: column.set(row, integer: partition.rank)
            case .denseRank: column.set(row, integer: partition.denseRank)
            case .lag(let source, let offset, let fallback):
                column.nulls[row] = true
                if let fallback { column.set(row, from: inputColumns[fallback], at: row) }
                rows.get(rowKey(partition, number - offset)) { bytes in
                    var reader = value(source, of: bytes)
                    reader.read(into: column, at: row)
                }
            }
        }
        do { try table.results(of: partition.group, into: aggregateColumns, at: row) } catch {
            output.removeLastRow()
            context.reject(RowDetails(), error)
        }
        deleteUnusedRows(of: partition)
    }
}
