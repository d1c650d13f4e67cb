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
        if let problem = window.rankingProblem { changes.job.refuse(problem) }
        let name = name ?? "\(changes.job.origin(of: changes.node)).topK"
        var table: Table<Interval, [KeyValue<Inner, Value>]>
        if window.endsAtEachSlide {
            table = topKBySlide(count, name: name, window: window)
        } else {
            table = topKByInterval(count, name: name)
        }
        table.window = window
        return table
    }

    /// A result has the time `end - 1`, so a tumbling window of one slide holds the results of
    /// exactly one window.
    @inlinable
    package func topKBySlide<Inner>(
        _ count: Int, name: String, window: Window
    ) -> Table<Interval, [KeyValue<Inner, Value>]>
    where Key == Windowed<Inner>, Value: Comparable & Codable & Sendable {
        let lists = changes.map { [KeyValue(key: $0.key.key, value: $0.value)] }
        let own = Window(size: window.slide, slide: window.slide)
        let tops = lists.keyBy { _ in 0 }.window(own).aggregated(
            "topK", name: name, initial: [],
            add: { top, list in take(list, into: &top, count) },
            merge: { top, list in take(list, into: &top, count) }, present: { $0 })
        let size = window.size
        let named = tops.changes.map { entry in
            let end = entry.key.end
            let start = Timestamp(end.rawValue - size)
            return KeyValue(key: Interval(start: start, end: end), value: entry.value)
        }
        return Table<Interval, [KeyValue<Inner, Value>]>(changes: named)
    }

    /// Groups the results by their window. A window of one millisecond at their time closes
    /// together with it.
    @inlinable
    package func topKByInterval<Inner>(
        _ count: Int, name: String
    ) -> Table<Interval, [KeyValue<Inner, Value>]>
    where Key == Windowed<Inner>, Value: Comparable & Codable & Sendable {
        let tops = changes.keyBy { Interval(start: $0.key.start, end: $0.key.end) }
            .window(Window(size: 1, slide: 1)).aggregated(
                "topK", name: name, initial: [KeyValue<Inner, Value>](),
                add: { top, entry in
                    take([KeyValue(key: entry.key.key, value: entry.value)], into: &top, count)
                }, merge: { top, list in take(list, into: &top, count) }, present: { $0 })
        let named = tops.changes.map { KeyValue(key: $0.key.key, value: $0.value) }
        return Table<Interval, [KeyValue<Inner, Value>]>(changes: named)
    }
}

extension Window {
    /// Whether windows have a fixed length and end at the multiples of the slide.
    @usableFromInline package var endsAtEachSlide: Bool { offset == 0 && zone == nil }

    /// Why `topK` cannot rank the results of this window, or nil.
    @usableFromInline package var rankingProblem: String? {
        if isSession {
            return """
                topK does not support session windows, because each key has its own sessions; use \
                a tumbling or sliding window
                """
        }
        guard emitsUpdates else { return nil }
        return "topK requires the final result of each window; remove emit(.onUpdate)"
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
