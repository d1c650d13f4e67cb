public import MillraceBase

// Tumbling and sliding windows. One node combines each batch by key and slice where the records are
// read. The next one keeps the slices in the lane that owns the key, and merges them into windows.
extension WindowedStream {
    /// - Returns: the node that emits the results.
    @inlinable
    package func addSlices<State: Codable & Sendable, Result>(
        _ kind: String, state: String, initial: State,
        add: @escaping @Sendable (inout State, Value) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void,
        present: @escaping @Sendable (State) -> Result?
    ) -> Int {
        let (job, window, lateness) = (punctual.job, self.window, self.lateness)
        let combine = addCombine(initial, add)
        let final = combine + 1
        job.add(
            kind, window.details, state: state, shuffled: combine,
            types: "\(Key.self):\(State.self)", role: .window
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
                let last = window.lastClosed(at: arrival.pointee, lateness: lateness)
                let reached = arrival.pointee == .min ? .min : arrival.pointee - lateness
                let isOnUpdate = window.emitsUpdates
                tables.forEachWindow(after: tables.closed, through: isOnUpdate ? .max : last) {
                    number, parts in
                    let start = Timestamp(window.start(ofWindow: number))
                    let end = Timestamp(window.end(ofWindow: number))
                    // The end of an open window may be in the future, which a broker would reject.
                    let time = min(max(reached, start.rawValue), end.rawValue - 1)
                    now.pointee = time
                    let results =
                        isOnUpdate ? updated(parts, initial, merge) : merged(parts, initial, merge)
                    results.forEachSorted { key, value in
                        guard let result = present(value) else { return }
                        do {
                            let key = Windowed(
                                start: start, end: end, key: try coding.key(key.bytes))
                            var entry = KeyValue(key: key, value: result)
                            made.pointee += 1
                            output(&entry, Timestamp(time))
                        } catch { wiring.reject(final, error) }
                    }
                    return true
                }
                tables.closed = max(tables.closed, last)
                clock.pointee = reached
                wiring.log(tables, to: changes, closings, by: writer, of: final)
            }
        }
        return final
    }

    /// - Returns: the node that combines before the shuffle.
    @inlinable
    package func addCombine<State: Codable & Sendable>(
        _ initial: State, _ add: @escaping @Sendable (inout State, Value) -> Void
    ) -> Int {
        let (input, job, key) = (punctual.node, punctual.job, self.key)
        let (finder, combine) = (SliceFinder(window, lateness: lateness), job.nextID)
        job.add("combine", inputs: [input], role: .timed) { wiring in
            let slices = wiring.cell([Int64: KeyedTable<State>]())
            // Consecutive elements are usually in the same slice. `floor` is the watermark from
            // which that holds: a partition that is further behind may have more open windows.
            let current = wiring.cell(
                (start: Int64.max, end: Int64.max, floor: Int64.min, expiry: Int64.min))
            let table = wiring.cell(KeyedTable<State>())
            let (now, coding) = (wiring.now, KeyCoding<Key>())
            wiring.listen(to: input) { (element: inout Value, time: Timestamp) in
                let (time, watermark, known) = (time.rawValue, now.pointee, current.pointee)
                if time < known.start || time >= known.end || watermark >= known.expiry
                    || watermark < known.floor
                {
                    guard let slice = finder.slice(of: time, at: watermark) else { return }
                    if let existing = slices.pointee[slice.id] {
                        table.pointee = existing
                    } else {
                        table.pointee = KeyedTable<State>()
                        slices.pointee[slice.id] = table.pointee
                    }
                    let floor = Slice(id: slice.id).skipped == 0 ? .min : watermark
                    current.pointee = (slice.start, slice.end, floor, slice.expiry)
                }
                do {
                    try coding.withBytes(key(element)) { key in
                        add(&table.pointee.entry(key, initial: initial).pointee.value, element)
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

/// The state of each key in a window, merged from the window's slices.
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

/// Like `merged`, but only for the keys that changed since the last checkpoint.
@inlinable
package func updated<State>(
    _ parts: [KeyedTable<State>], _ initial: State, _ merge: (inout State, State) -> Void
) -> KeyedTable<State> {
    let changed = KeyedTable<State>()
    for part in parts {
        part.forEachTouched { key, _ in _ = changed.entry(key, initial: initial) }
    }
    changed.takeTouched { key, state in
        for part in parts {
            if let entry = part.find(key) { merge(&state, entry.pointee.value) }
        }
    }
    return changed
}
