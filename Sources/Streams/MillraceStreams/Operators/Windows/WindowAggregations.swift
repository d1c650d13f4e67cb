extension WindowedStream {
    /// Counts the elements of each key in each window.
    ///
    /// Like every windowed result, it has a key such as `{"start":0,"end":60000,"key":"a"}`, in
    /// Unix milliseconds, and the Kafka timestamp `end` − 1. An empty window has no result. With
    /// `emit(.onUpdate)`, an update's timestamp is the watermark, limited to the window's bounds,
    /// and nothing more is emitted when the window closes. Each update replaces the previous one,
    /// so do not aggregate updates again.
    ///
    /// A record of a partition that was idle may be missing from `late` if it arrives just while
    /// another lane closes its window. It then counts as late once for its key and batch. In a
    /// session window, an element is late if its time is below its partition's watermark minus
    /// `allowedLateness`, even if its session is still open.
    @inlinable
    public func countByKey(name: String? = nil) -> Table<Windowed<Key>, Int> {
        counted("countByKeyAndWindow", name: name)
    }

    /// Aggregates the elements of each key in each window. See `KeyedStream.aggregateByKey`.
    /// `initial` must be the identity of `merge`.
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
    package func counted(_ kind: String, name: String?) -> Table<Windowed<Key>, Int> {
        aggregated(
            kind, name: name, initial: 0, add: { count, _ in count += 1 }, merge: { $0 += $1 },
            present: { $0 })
    }

    /// - Parameter present: returns the result of a state, or nil to emit none.
    @inlinable
    package func aggregated<State: Codable & Sendable, Result>(
        _ kind: String, name: String?, initial: State,
        add: @escaping @Sendable (inout State, Value) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void,
        present: @escaping @Sendable (State) -> Result?
    ) -> Table<Windowed<Key>, Result> {
        let job = punctual.job
        let state = name ?? "\(job.origin(of: punctual.node)).\(kind)"
        job.checkIdentity(initial, of: merge, state: state)
        let node =
            window.isSession
            ? addSessions(
                kind, state: state, initial: initial, add: add, merge: merge, present: present)
            : addSlices(
                kind, state: state, initial: initial, add: add, merge: merge, present: present)
        var table = Table(
            changes: DataStream<KeyValue<Windowed<Key>, Result>>(job: job, node: node))
        table.window = window
        return table
    }
}

extension WindowedStream where Value: Codable & Sendable {
    /// Combines the elements of each key in each window into one. `combine` must be associative and
    /// commutative.
    @inlinable
    public func reduceByKey(
        name: String? = nil, _ combine: @escaping @Sendable (Value, Value) -> Value
    ) -> Table<Windowed<Key>, Value> { reduced("reduceByKeyAndWindow", name: name, combine) }

    /// Collects the elements of each key in each window, in no particular order. They are stored
    /// and emitted as one record, so prefer an aggregation for keys with many elements. That record
    /// must fit in a Kafka message, which is about 1 MB by default.
    @inlinable
    public func groupByKey(name: String? = nil) -> Table<Windowed<Key>, [Value]> {
        aggregated(
            "groupByKeyAndWindow", name: name, initial: [Value](), add: { $0.append($1) },
            merge: { $0 += $1 }, present: { $0 })
    }

    @inlinable
    package func reduced(
        _ kind: String, name: String?, _ combine: @escaping @Sendable (Value, Value) -> Value
    ) -> Table<Windowed<Key>, Value> {
        aggregated(
            kind, name: name, initial: Value?.none,
            add: { sum, element in sum = sum.map { combine($0, element) } ?? element },
            merge: { mergeReduced(&$0, $1, combine) }, present: { $0 })
    }
}

extension Table where Key == Windowed<Int> {
    /// Removes the constant key of an aggregation over all elements.
    @inlinable
    package func byInterval() -> Table<Interval, Value> {
        var table = Table<Interval, Value>(
            changes: changes.map {
                KeyValue(key: Interval(start: $0.key.start, end: $0.key.end), value: $0.value)
            })
        table.window = window
        return table
    }
}

extension DataStream {
    /// Counts the elements in each window.
    @inlinable
    public func countByWindow(_ window: Window, name: String? = nil) -> Table<Interval, Int> {
        keyBy { _ in 0 }.window(window).counted("countByWindow", name: name).byInterval()
    }
}

extension DataStream where Element: Codable & Sendable {
    /// Combines the elements of each window into one. `combine` must be associative and
    /// commutative.
    @inlinable
    public func reduceByWindow(
        _ window: Window, name: String? = nil,
        _ combine: @escaping @Sendable (Element, Element) -> Element
    ) -> Table<Interval, Element> {
        keyBy { _ in 0 }.window(window).reduced("reduceByWindow", name: name, combine).byInterval()
    }
}

extension DataStream where Element: StreamKey {
    /// Counts each distinct element in each window.
    @inlinable
    public func countByValueAndWindow(
        _ window: Window, name: String? = nil
    ) -> Table<Windowed<Element>, Int> {
        keyBy { $0 }.window(window).counted("countByValueAndWindow", name: name)
    }
}

extension DataStream where Element == Text {
    /// Counts each distinct text in each window.
    @inlinable
    public func countByValueAndWindow(
        _ window: Window, name: String? = nil
    ) -> Table<Windowed<String>, Int> {
        map { String($0) }.countByValueAndWindow(window, name: name)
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
