internal import MillraceBase
package import MillraceStreams

/// The JSON of a row before and after a change. The bytes are borrowed.
package struct JSONChange {
    package var old: Bytes?
    package var new: Bytes?
}

extension Job {
    /// Adds a source, and the operator that keeps its table's rows.
    ///
    /// One lane keeps all rows, because a row that changes its key needs the values of its old key.
    /// - Returns: the node, which emits `JSONChange`s.
    package func addChanges(of source: PostgresSource, name: String) -> Int {
        let records = self.source(source, name: name, as: .text).node
        let (sender, node, state) = (nextID, nextID + 1, "in.\(name).rows")
        add("send", inputs: [records]) { wiring in
            let (output, key) = (wiring.sender(sender), StoreKey().append(bucket: 0))
            wiring.listen(to: records) { (text: inout Text, time: Timestamp) in
                let value = Bytes(start: text.base, count: text.count)
                output.send(key: key.bytes, value: value, time: time.rawValue)
            }
        }
        addKeyed(
            "changes", state: state,
            exchange: [ExchangeInput(writer: sender, route: .bucket(lanes: 1), value: nil)],
            types: "JSON rows", schemas: [StateSchema(state, layout: .bucket(lanes: 1))]
        ) { wiring in
            let changes = ChangeOperator(wiring, node: node, state: state)
            wiring.receive(
                node, state: state, lateness: [nil], element: changes.apply, advance: { $0 })
        }
        return node
    }
}

/// Applies `ChangeRecord`s to the stored rows, and emits the rows that differ.
///
/// A stored row starts with the number of the latest snapshot at the time it was written. The end
/// of a snapshot deletes the rows with a lower number. The empty key holds the current number.
private final class ChangeOperator {
    private let wiring: Wiring
    private let node: Int
    private let rows: StateStore
    private let output: Receive<JSONChange>
    private let made: UnsafeMutablePointer<Int>
    private let (key, old, new) = (StoreKey(), StoreKey(), StoreKey())
    /// Nil until it is read from the restored state.
    private var snapshot: Int64?
    /// Where an unfinished sweep continues. After a restart, it starts over.
    private var cursor: [UInt8] = []

    init(_ wiring: Wiring, node: Int, state: String) {
        (self.wiring, self.node, rows) = (wiring, node, wiring.stateStore(state))
        (output, made) = (wiring.output(of: node), wiring.counter(node))
    }

    func apply(_ element: ExchangeElement) {
        guard let record = element.value.flatMap(ChangeRecord.init) else {
            return wiring.reject(node, ConnectorError("the record is not a change of a table"))
        }
        let (number, time) = (snapshot ?? storedSnapshot(), Timestamp(element.time))
        switch record.kind {
        case .row, .partialRow: put(record, snapshot: number, time)
        case .deletion: delete(stateKey(record.key), time)
        case .snapshotStart:
            snapshot = number + 1
            rows.put(stateKey(record.key), new.reset().append(number: number + 1).bytes)
        case .snapshotEnd: sweep(before: number, time)
        }
    }

    private func storedSnapshot() -> Int64 {
        rows.get(stateKey(Bytes(start: nil, count: 0))) { snapshot = Self.snapshot(of: $0) }
        return snapshot ?? 0
    }

    private static func snapshot(of value: Bytes) -> Int64 {
        var reader = StoreKeyReader(value)
        return reader.number()
    }

    /// With its length first, ascending integers stay in order, which makes insertion faster.
    private func stateKey(_ own: Bytes) -> Bytes {
        key.reset().append(bucket: 0).append(key: own).bytes
    }

    /// The result is valid until the next call.
    private func row(_ key: Bytes) -> Bytes? {
        guard rows.get(key, { old.reset().append(bytes: $0) }) else { return nil }
        return Bytes(rebasing: old.bytes.dropFirst(8))
    }

    private func put(_ record: ChangeRecord, snapshot: Int64, _ time: Timestamp) {
        let isMoved = !record.oldKey.isEmpty && !record.oldKey.elementsEqual(record.key)
        var before = row(stateKey(isMoved ? record.oldKey : record.key))
        new.reset().append(number: snapshot)
        if record.kind == .row {
            new.append(bytes: record.row)
        } else if before.map({ record.appendRow(completedFrom: $0, to: new) }) != true {
            let cause = "the update keeps a large value of a row that was skipped as a bad record"
            return wiring.reject(node, ConnectorError(cause))
        }
        if isMoved {
            delete(key.bytes, time)
            before = row(stateKey(record.key))
        }
        rows.put(key.bytes, new.bytes, isNew: before == nil)
        let after = Bytes(rebasing: new.bytes.dropFirst(8))
        wiring.spend(after.count)
        // A dead letter then has the row's key and JSON.
        wiring.subject.pointee?.key = record.key
        wiring.subject.pointee?.value = after
        if before?.elementsEqual(after) != true { emit(JSONChange(old: before, new: after), time) }
    }

    private func delete(_ key: Bytes, _ time: Timestamp) {
        guard let before = row(key) else { return }
        rows.remove(key)
        wiring.spend(before.count)
        emit(JSONChange(old: before), time)
    }

    /// Deletes as many outdated rows as one transaction allows.
    private func sweep(before snapshot: Int64, _ time: Timestamp) {
        var (outdated, next, room) = ([[UInt8]](), [UInt8](), wiring.budget.pointee)
        cursor.withUnsafeBufferPointer { start in
            rows.scan(from: start, to: nil) { key, value in
                guard room > 0 else {
                    next = Array(key)
                    return false
                }
                let isOutdated = Self.snapshot(of: value) < snapshot
                if isOutdated { outdated.append(Array(key)) }
                room -= isOutdated ? Wiring.leastWork + value.count : 8
                return true
            }
        }
        for key in outdated { key.withUnsafeBufferPointer { delete($0, time) } }
        (cursor, wiring.budget.pointee) = (next, min(wiring.budget.pointee, room))
        if !next.isEmpty { wiring.receivers[node]?.postpone() }
    }

    private func emit(_ change: JSONChange, _ time: Timestamp) {
        var change = change
        made.pointee += 1
        output(&change, time)
    }
}
