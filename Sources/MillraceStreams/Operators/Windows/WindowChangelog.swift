public import MillraceBase

extension Wiring {
    /// Fills an aggregation's tables from the lanes that combined, and after a restart from the
    /// change log.
    @inlinable
    package func windowTables<State: Codable>(
        _ name: String, of node: Int, _ tables: WindowTables<State>, initial: State,
        merge: @escaping (inout State, State) -> Void
    ) -> WindowTables<State> {
        let reader = JSONReader()
        let late = lateCount
        source(node) { [unowned self] records in
            records.forEachRecord { record in
                guard let key = record.keyBytes, let value = record.valueBytes else { return }
                guard let table = tables.table(record.time) else {
                    // Its lane was silent for so long that the others did not wait for it.
                    late.pointee += 1
                    return
                }
                do {
                    let part = try reader.read(State.self, from: value)
                    merge(&table.entry(KeyBytes(key), initial: initial).pointee.value, part)
                } catch { reject(node, error) }
            }
        }
        let arrival = arrival(node)
        addStore(
            name, count: { tables.tables.values.reduce(0) { $0 + $1.count } },
            restore: { slice, key, record in
                // A slice that is gone was written key by key; its last ones may be dropped.
                guard let bytes = record.valueBytes else { return }
                let value = try reader.read(State.self, from: bytes)
                tables.logged.insert(slice)
                tables.table(slice)?.entry(key, initial: value).pointee.value = value
            },
            settle: { tables.settle(at: arrival.pointee) })
        // A state of its own: older versions pass over it.
        addStore(
            "\(name)/closed", count: { 0 },
            restore: { _, _, record in
                guard let bytes = record.valueBytes else { return }
                tables.loggedClosed = try reader.read(ClosedWindows.self, from: bytes)
            }, settle: {})
        return tables
    }

    /// Writes what has changed since the last commit.
    /// - Parameter closings: get the last window that has closed.
    @inlinable
    package func log<State: Codable>(
        _ tables: WindowTables<State>, to changes: WrittenRecords, _ closings: WrittenRecords,
        by writer: JSONWriter, of node: Int
    ) {
        let closed = ClosedWindows(last: tables.closed, lateness: tables.lateness)
        if closed != tables.loggedClosed {
            do {
                writer.reset()
                try writer.encode(closed)
                writer.withBytes { closings.append(nil, $0, .none) }
                tables.loggedClosed = closed
            } catch { reject(node, error) }
        }
        tables.dropClosed { id, table in
            table.forEachSorted { key, _ in changes.append(key, nil, .none, slice: id) }
        }
        for id in tables.tables.keys.sorted() {
            guard let table = tables.tables[id], table.core.pointee.touchedCount > 0 else {
                continue
            }
            tables.logged.insert(id)
            log(table, to: changes, by: writer, of: node, slice: id)
        }
    }
}
