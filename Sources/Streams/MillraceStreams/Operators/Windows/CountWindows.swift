public import MillraceBase

/// A keyed stream that is divided into windows of a number of elements. The elements of one
/// partition keep their order; those of different partitions are counted as they arrive.
///
/// A result has the element's key and the time of the window's last element. An incomplete window
/// is never emitted and never expires.
public struct CountWindowedStream<Key: StreamKey, Value: Codable & Sendable> {
    @usableFromInline package let keyed: KeyedStream<Key, Value>
    @usableFromInline package let size: Int64
    @usableFromInline package let slide: Int64

    @inlinable
    package init(_ keyed: KeyedStream<Key, Value>, size: Int, slide: Int) {
        if let problem = countWindowProblem(size: size, slide: slide) {
            keyed.stream.job.refuse(problem)
        }
        self.keyed = keyed
        self.size = Int64(size)
        self.slide = Int64(slide)
    }

    /// Aggregates each window's elements in their order.
    /// - Parameters:
    ///   - initial: the identity of `merge`.
    ///   - name: the name of the state.
    ///   - add: adds an element to a state.
    ///   - merge: appends the state of later elements. It must be associative.
    @inlinable
    public func aggregateByKey<State: Codable & Sendable>(
        _ initial: State, name: String? = nil,
        add: @escaping @Sendable (inout State, Value) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void
    ) -> Table<Key, State> {
        aggregated(
            "aggregateByKeyAndCount", name: name, initial: initial, add: add, merge: merge,
            present: { $0 })
    }

    /// Combines each window's elements, in their order, into one. `combine` must be associative.
    @inlinable
    public func reduceByKey(
        name: String? = nil, _ combine: @escaping @Sendable (Value, Value) -> Value
    ) -> Table<Key, Value> {
        aggregated(
            "reduceByKeyAndCount", name: name, initial: Value?.none,
            add: { sum, element in sum = sum.map { combine($0, element) } ?? element },
            merge: { mergeReduced(&$0, $1, combine) }, present: { $0 })
    }

    /// Collects each window's elements in their order.
    @inlinable
    public func groupByKey(name: String? = nil) -> Table<Key, [Value]> {
        aggregated(
            "groupByKeyAndCount", name: name, initial: [Value](), add: { $0.append($1) },
            merge: { $0 += $1 }, present: { $0 })
    }

    @inlinable
    package func aggregated<State: Codable & Sendable, Result>(
        _ kind: String, name: String?, initial: State,
        add: @escaping @Sendable (inout State, Value) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void,
        present: @escaping @Sendable (State) -> Result?
    ) -> Table<Key, Result> {
        let job = keyed.stream.job
        let size = self.size
        let slide = self.slide
        let state = name ?? "\(job.origin(of: keyed.stream.node)).\(kind)"
        if size > slide { job.checkIdentity(initial, of: merge, state: state) }
        let input = keyed.stream.send(by: keyed.key)
        let id = job.nextID
        job.addKeyed(
            kind, "count=\(size) every=\(slide)", state: state, exchange: [input],
            types: "\(Key.self):\(Value.self):\(State.self)",
            schemas: CountPanes.schemas(
                name: state, key: Key.self, value: State.self, initial: initial)
        ) { wiring in
            let panes = CountPanes(wiring, name: state, size: size, slide: slide, initial: initial)
            let output: Receive<KeyValue<Key, Result>> = wiring.output(of: id)
            let codec = StateCodec<Value>()
            let coding = KeyCoding<Key>()
            let made = wiring.counter(id)
            wiring.receive(
                id, state: state, lateness: [nil],
                element: { element in
                    guard let bytes = element.value else { return }
                    do {
                        let value = try codec.decode(bytes)
                        let window = try panes.add(
                            key: element.key, merge: merge, update: { add(&$0, value) })
                        guard let window, let result = present(window) else { return }
                        var entry = KeyValue(key: try coding.key(element.key), value: result)
                        made.pointee += 1
                        output(&entry, Timestamp(element.time))
                    } catch { wiring.fail(id, error) }
                }, advance: { $0 },
                flush: { do { try panes.flush() } catch { wiring.fail(id, error) } })
        }
        return Table(changes: DataStream<KeyValue<Key, Result>>(job: job, node: id))
    }
}

extension KeyedStream where Value: Codable & Sendable {
    /// Divides each key's elements into windows by count.
    /// - Parameters:
    ///   - size: the number of elements in a window.
    ///   - every: a window of the last `size` elements is emitted after each `every` elements, so
    ///     the first windows can be smaller. The default is `size`, which gives tumbling windows.
    @inlinable
    public func countWindow(_ size: Int, every: Int? = nil) -> CountWindowedStream<Key, Value> {
        CountWindowedStream(self, size: size, slide: every ?? size)
    }
}

/// Why a count window is invalid, or nil.
@usableFromInline
package func countWindowProblem(size: Int, slide: Int) -> String? {
    let given = "(size \(size), slide \(slide))"
    if size < 1 || slide < 1 { return "count window size and slide must be at least 1 \(given)" }
    guard (size - 1) / slide >= Slice.partsMax else { return nil }
    return "count window size must be at most \(Slice.partsMax) times the slide \(given)"
}
