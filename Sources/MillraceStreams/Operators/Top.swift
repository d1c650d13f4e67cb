public import MillraceBase

extension Table {
    /// The entries with the largest values of each window, the largest first. Of equal ones the
    /// smaller key comes first.
    @inlinable
    public func topK<Inner>(
        _ count: Int, name: String? = nil
    ) -> Table<Interval, [KeyValue<Inner, Value>]>
    where Key == Windowed<Inner>, Value: Comparable & Codable & Sendable {
        let window = self.window ?? Window(size: 1, slide: 1)
        if count < 1 { changes.job.refuse("topK requires a count of at least 1, not \(count)") }
        // The results of a window have its last moment as their time: they are the only ones in a
        // window of their own that is as long as one slides.
        let lists = changes.map { [KeyValue(key: $0.key.key, value: $0.value)] }
        let own = Window(size: window.slide, slide: window.slide)
        let tops = lists.keyBy { _ in 0 }.window(own).aggregated(
            "topK", name: name ?? "\(changes.job.origin(of: changes.node)).topK", initial: [],
            add: { top, list in take(list, into: &top, count) },
            merge: { top, list in take(list, into: &top, count) }, present: { $0 })
        let named = tops.changes.map { entry in
            let end = entry.key.end
            let start = Timestamp(end.rawValue - window.size)
            return KeyValue(key: Interval(start: start, end: end), value: entry.value)
        }
        var table = Table<Interval, [KeyValue<Inner, Value>]>(changes: named)
        table.window = window
        return table
    }
}

/// Keeps the first `limit` of both lists together, each in its order.
@inlinable
package func take<Key, Value: Comparable>(
    _ list: [KeyValue<Key, Value>], into top: inout [KeyValue<Key, Value>], _ limit: Int
) {
    for entry in list {
        if top.count >= limit, let last = top.last, !isBefore(entry, last) { continue }
        let place = top.firstIndex { isBefore(entry, $0) } ?? top.count
        top.insert(entry, at: place)
        if top.count > limit { top.removeLast() }
    }
}

@inlinable
package func isBefore<Key, Value: Comparable>(
    _ a: KeyValue<Key, Value>, _ b: KeyValue<Key, Value>
) -> Bool {
    if a.value != b.value { return a.value > b.value }
    if let a = a.key as? String, let b = b.key as? String { return a < b }
    if let a = a.key as? Int, let b = b.key as? Int { return a < b }
    return "\(a.key)" < "\(b.key)"
}

extension DataStream {
    /// How many elements there were in each window.
    @inlinable
    public func countByWindow(_ window: Window, name: String? = nil) -> Table<Interval, Int> {
        let counts = keyBy { _ in 0 }.window(window).aggregated(
            "countByWindow", name: name, initial: 0, add: { count, _ in count += 1 },
            merge: { $0 += $1 }, present: { $0 })
        var table = Table(
            changes: counts.changes.map {
                KeyValue(key: Interval(start: $0.key.start, end: $0.key.end), value: $0.value)
            })
        table.window = window
        return table
    }
}

extension KeyedStream where Value: Codable & Sendable {
    /// Spark's name for `window(window).reduceByKey(combine)`.
    @inlinable
    public func reduceByKeyAndWindow(
        _ window: Window, name: String? = nil,
        _ combine: @escaping @Sendable (Value, Value) -> Value
    ) -> Table<Windowed<Key>, Value> { self.window(window).reduceByKey(name: name, combine) }
}
