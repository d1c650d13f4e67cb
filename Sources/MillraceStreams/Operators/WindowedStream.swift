public import MillraceBase

/// A keyed stream that is cut by event time. A window's results come once, when it is over: when
/// time has passed its end in all partitions.
public struct WindowedStream<Key: StreamKey, Value> {
    /// The elements that came after all their windows had closed. They are in none.
    public let late: DataStream<Value>
    @usableFromInline package let punctual: DataStream<Value>
    @usableFromInline package let key: @Sendable (Value) -> Key
    @usableFromInline package let window: Window
    @usableFromInline package let lateness: Int64

    @inlinable
    package init(_ keyed: KeyedStream<Key, Value>, _ window: Window, lateness: Int64) {
        if let problem = window.problem { keyed.stream.job.refuse(problem) }
        // One that is refused is never used; it must only not divide by zero.
        let window = window.problem == nil ? window : Window(size: 1, slide: 1)
        (self.window, self.lateness, key) = (window, lateness, keyed.key)
        punctual = keyed.stream.then("onTime", role: .timed) { wiring, id, output in
            let (now, made) = (wiring.now, wiring.counter(id))
            return { element, time in
                if Self.isOnTime(time.rawValue, now.pointee, window, lateness) {
                    made.pointee += 1
                    output(&element, time)
                }
            }
        }
        late = keyed.stream.then("late", role: .timed) { wiring, id, output in
            let (now, count) = (wiring.now, wiring.lateCount)
            let made = wiring.counter(id)
            return { element, time in
                if !Self.isOnTime(time.rawValue, now.pointee, window, lateness) {
                    count.pointee += 1
                    made.pointee += 1
                    output(&element, time)
                }
            }
        }
    }

    @inlinable @inline(__always)
    package static func isOnTime(
        _ time: Int64, _ now: Int64, _ window: Window, _ lateness: Int64
    ) -> Bool {
        // Most are, and this needs no division.
        time + lateness >= now
            || Slice(of: time, at: now, in: window, lateness: lateness) != nil
    }
}

extension KeyedStream {
    /// Cuts the stream by event time.
    /// - Parameter allowedLateness: how much longer than its end a window waits for its elements.
    @inlinable
    public func window(
        _ window: Window, allowedLateness: Duration = .zero
    ) -> WindowedStream<Key, Value> {
        WindowedStream(self, window, lateness: max(allowedLateness.wholeMilliseconds, 0))
    }
}

extension DataStream {
    /// Not there: a window is of keys.
    @available(*, unavailable, message: "a window requires a key: use .keyBy(…).window(…)")
    public func window(
        _ window: Window, allowedLateness: Duration = .zero
    ) -> WindowedStream<String, Element> { keyBy { _ in "" }.window(window) }
}

extension WindowedStream {
    /// How many elements each key has had in each window.
    @inlinable
    public func countByKey(name: String? = nil) -> Table<Windowed<Key>, Int> {
        aggregated(
            "countByKeyAndWindow", name: name, initial: 0, add: { count, _ in count += 1 },
            merge: { $0 += $1 }, present: { $0 })
    }

    /// Gathers each key's elements in a state, for each window. See `KeyedStream.aggregateByKey`.
    @inlinable
    public func aggregateByKey<State: Codable & Sendable>(
        _ initial: State, name: String? = nil,
        add: @escaping @Sendable (inout State, Value) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void
    ) -> Table<Windowed<Key>, State> {
        aggregated(
            "aggregateByKeyAndWindow", name: name, initial: initial, add: add, merge: merge,
            present: { $0 })
    }

    @inlinable
    package func aggregated<State: Codable & Sendable, Result>(
        _ kind: String, name: String?, initial: State,
        add: @escaping @Sendable (inout State, Value) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void,
        present: @escaping @Sendable (State) -> Result?
    ) -> Table<Windowed<Key>, Result> {
        let (input, job, window) = (punctual.node, punctual.job, self.window)
        let combine = addCombine(initial, add)
        let final = combine + 1
        let state = name ?? "\(job.origin(of: input)).\(kind)"
        let lateness = self.lateness
        job.add(
            kind, "size=\(window.size)ms every=\(window.slide)ms", state: state,
            shuffled: combine, types: "\(Key.self):\(State.self)", role: .window
        ) { wiring in
            let tables = wiring.windowTables(
                state, of: final, WindowTables<State>(window, lateness: lateness),
                initial: initial, merge: merge)
            let output: Receive<KeyValue<Windowed<Key>, Result>> = wiring.output(of: final)
            let coding = KeyCoding<Key>()
            let (arrival, clock, now) = (wiring.arrival(final), wiring.clock(final), wiring.now)
            let (changes, writer) = (wiring.changeLog(state), JSONWriter())
            let closings = wiring.changeLog("\(state)/closed")
            let made = wiring.counter(final)
            wiring.onFlush(final) {
                tables.close(at: arrival.pointee) { end, parts in
                    // What follows has the window's time; it would be late at that of its end.
                    now.pointee = end - 1
                    let (start, end) = (Timestamp(end - window.size), Timestamp(end))
                    merged(parts, initial, merge).forEachSorted { key, value in
                        guard let result = present(value) else { return }
                        do {
                            let key = Windowed(
                                start: start, end: end, key: try coding.key(key.bytes))
                            var entry = KeyValue(key: key, value: result)
                            made.pointee += 1
                            output(&entry, Timestamp(end.rawValue - 1))
                        } catch { wiring.reject(final, error) }
                    }
                }
                if arrival.pointee != .min { clock.pointee = arrival.pointee - lateness }
                wiring.log(tables, to: changes, closings, by: writer, of: final)
            }
        }
        var table = Table(
            changes: DataStream<KeyValue<Windowed<Key>, Result>>(job: job, node: final))
        table.window = window
        return table
    }

    /// - Returns: the operator's number.
    @inlinable
    package func addCombine<State: Codable & Sendable>(
        _ initial: State, _ add: @escaping @Sendable (inout State, Value) -> Void
    ) -> Int {
        let (input, job, key) = (punctual.node, punctual.job, self.key)
        let (window, lateness, combine) = (self.window, self.lateness, job.nextID)
        job.add("combine", inputs: [input], role: .timed) { wiring in
            let slices = wiring.cell([Int64: KeyedTable<State>]())
            // Elements that follow each other are mostly of one slice.
            let current = wiring.cell((start: Int64.max, table: KeyedTable<State>()))
            let (now, coding) = (wiring.now, KeyCoding<Key>())
            wiring.listen(to: input) { (element: inout Value, time: Timestamp) in
                let time = time.rawValue
                let start = current.pointee.start
                let isSame = time >= start && time - start < window.slide
                if !isSame || now.pointee >= start + window.slide + lateness {
                    guard
                        let slice = Slice(of: time, at: now.pointee, in: window, lateness: lateness)
                    else { return }
                    let table = slices.pointee[slice.id] ?? KeyedTable<State>()
                    slices.pointee[slice.id] = table
                    let isWhole = slice.skipped == 0
                    current.pointee = (isWhole ? slice.index * window.slide : .max, table)
                }
                do {
                    try coding.withBytes(key(element)) { key in
                        let entry = current.pointee.table.entry(key, initial: initial)
                        add(&entry.pointee.value, element)
                    }
                } catch { wiring.reject(combine, error) }
            }
            let (moved, writer) = (wiring.shuffle(to: combine + 1), JSONWriter())
            wiring.onFlush(combine) {
                for id in slices.pointee.keys.sorted() {
                    guard let table = slices.pointee[id] else { continue }
                    wiring.move(
                        table, to: moved, by: writer, of: combine, initial: initial, slice: id)
                }
                slices.pointee = [:]
                current.pointee.start = .max
            }
        }
        return combine
    }
}

extension WindowedStream where Value: Codable & Sendable {
    /// Makes one value of each two of a key in a window, until there is one. The order must not
    /// matter.
    @inlinable
    public func reduceByKey(
        name: String? = nil, _ combine: @escaping @Sendable (Value, Value) -> Value
    ) -> Table<Windowed<Key>, Value> {
        aggregated(
            "reduceByKeyAndWindow", name: name, initial: Value?.none,
            add: { sum, element in sum = sum.map { combine($0, element) } ?? element },
            merge: { sum, part in
                guard let part else { return }
                sum = sum.map { combine($0, part) } ?? part
            }, present: { $0 })
    }
}

/// A window's states, of all its slices.
@inlinable
package func merged<State>(
    _ parts: [KeyedTable<State>], _ initial: State, _ merge: (inout State, State) -> Void
) -> KeyedTable<State> {
    if parts.count == 1 { return parts[0] }
    let all = KeyedTable<State>()
    for part in parts {
        part.forEach { key, value in
            merge(&all.entry(key, initial: initial).pointee.value, value)
        }
    }
    return all
}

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
