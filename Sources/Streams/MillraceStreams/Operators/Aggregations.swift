public import MillraceBase

// Each aggregation is made of two operators. `combine` runs where the records are, and keeps one
// value for each key of a batch; the other one runs where the key lives, and adds those up.

extension DataStream where Element: ~Escapable {
    /// - Parameters:
    ///   - withKey: gives the bytes of an element's key.
    ///   - present: what the table shows of a state.
    @inlinable
    package func aggregated<Key: StreamKey, State: Codable & Sendable, Result>(
        _ kind: String, name: String?, initial: State,
        withKey:
            @escaping @Sendable (KeyCoding<Key>, Element, (KeyBytes) -> Void) throws -> Void,
        add: @escaping @Sendable (inout State, Element) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void,
        present: @escaping @Sendable (State) -> Result?
    ) -> Table<Key, Result> {
        addCombine(initial: initial, withKey: withKey, add: add)
        return addTotals(kind, name: name, initial: initial, merge: merge, present: present)
    }

    /// Adds the operator that merges the values of the `combine` operator that was added last.
    @inlinable
    func addTotals<Key: StreamKey, State: Codable & Sendable, Result>(
        _ kind: String, name: String?, initial: State,
        merge: @escaping @Sendable (inout State, State) -> Void,
        present: @escaping @Sendable (State) -> Result?
    ) -> Table<Key, Result> {
        let (input, combine, final) = (node, job.nextID - 1, job.nextID)
        let state = name ?? "\(job.origin(of: input)).\(kind)"
        job.checkIdentity(initial, of: merge, state: state)
        let schema = StateSchema(
            state, layout: .key, key: Key.self, value: State.self,
            initial: StateSchema.encode(initial))
        job.add(
            kind, state: state, shuffled: combine, types: "\(Key.self):\(State.self)",
            schemas: [schema]
        ) { wiring in
            let (totals, load) = wiring.cachedTable(state, of: final, State.self)
            let changes = wiring.changeLog(state)
            let output: Receive<KeyValue<Key, Result>> = wiring.output(of: final)
            let (codec, coding) = (StateCodec<State>(), KeyCoding<Key>())
            wiring.source(final) { records in
                records.forEachValue(prefetching: totals) { key, value in
                    do {
                        let part = try codec.decode(value)
                        merge(&totals.entry(key, initial: load(key) ?? initial).pointee.value, part)
                    } catch { wiring.fail(final, error) }
                }
            }
            let (arrival, clock, now) = (wiring.arrival(final), wiring.clock(final), wiring.now)
            let made = wiring.counter(final)
            wiring.onFlush(final) {
                // The last results of an input that has ended get the watermark before its end.
                now.pointee = Wiring.hasEnded(arrival.pointee) ? clock.pointee : arrival.pointee
                clock.pointee = arrival.pointee
                let hasTime = now.pointee > .min && !Wiring.hasEnded(now.pointee)
                let time = hasTime ? Timestamp(now.pointee) : .none
                totals.forEachTouched { key, value in
                    guard let result = present(value) else { return }
                    wiring.resultKey.pointee = key
                    do {
                        var entry = KeyValue(key: try coding.key(key.bytes), value: result)
                        made.pointee += 1
                        output(&entry, time)
                    } catch { wiring.reject(final, error) }
                }
                wiring.resultKey.pointee = nil
                wiring.log(totals, to: changes, by: codec, of: final)
            }
        }
        return Table(changes: DataStream<KeyValue<Key, Result>>(job: job, node: final))
    }

    /// Adds the operator that reduces a batch to one value per key, for the operator after it.
    @inlinable
    func addCombine<Key: StreamKey, State: Codable & Sendable>(
        initial: State,
        withKey:
            @escaping @Sendable (KeyCoding<Key>, Element, (KeyBytes) -> Void) throws -> Void,
        add: @escaping @Sendable (inout State, Element) -> Void
    ) {
        let (input, combine) = (node, job.nextID)
        job.add("combine", inputs: [input]) { wiring in
            let partial = KeyedTable<State>()
            let coding = KeyCoding<Key>()
            wiring.listen(to: input) { (element: inout Element, _: Timestamp) in
                do {
                    try withKey(coding, element) { key in
                        add(&partial.entry(key, initial: initial).pointee.value, element)
                    }
                } catch { wiring.reject(combine, error) }
            }
            let moved = wiring.shuffle(to: combine + 1)
            let codec = StateCodec<State>()
            wiring.countWork { partial.core.pointee.touchedCount }
            wiring.onFlush(combine) {
                wiring.move(partial, to: moved, by: codec, of: combine, initial: initial)
            }
        }
    }
}

extension Job {
    /// Warns if an aggregation's initial value would be counted once per batch.
    @inlinable
    package func checkIdentity<State: Codable>(
        _ initial: State, of merge: (inout State, State) -> Void, state: String
    ) {
        var merged = initial
        merge(&merged, initial)
        guard StateSchema.encode(merged) != StateSchema.encode(initial) else { return }
        warn(
            "the initial value of \(state) is not the identity of its merge function, so results "
                + "depend on how the input is batched; use an identity such as 0, or use "
                + "updateStateByKey, which applies an initial state once")
    }
}

extension Wiring {
    /// Sends the values combined in this batch to the lanes that own their keys.
    @inlinable
    package func move<State: Codable>(
        _ table: KeyedTable<State>, to moved: WrittenRecords, by codec: StateCodec<State>,
        of node: Int, initial: State, slice: Int64 = 0
    ) {
        let touched = table.core.pointee.touchedCount
        table.takeTouched { key, value in
            do { moved.append(key, try codec.encode(value), .none, slice: slice) } catch {
                fail(node, error)
            }
            value = initial
        }
        // Recurring keys keep their entries; keys that do not recur must not accumulate.
        if table.count > 4096, table.count > 4 * touched || table.count > 1 << 18 {
            table.removeAll()
        }
    }
}

extension DataStream where Element == Text {
    /// How often each text has come.
    @inlinable
    public func countByValue(name: String? = nil) -> Table<String, Int> {
        let (input, combine) = (node, job.nextID)
        job.add("combine", inputs: [input]) { $0.countTexts(of: input, as: combine) }
        return addTotals(
            "countByValue", name: name, initial: 0, merge: { $0 += $1 }, present: { $0 })
    }
}

extension DataStream where Element: StreamKey {
    /// How often each element has come.
    @inlinable
    public func countByValue(name: String? = nil) -> Table<Element, Int> {
        aggregated(
            "countByValue", name: name, initial: 0,
            withKey: { coding, element, body in try coding.withBytes(element, body) },
            add: { count, _ in count += 1 }, merge: { $0 += $1 }, present: { $0 })
    }
}

extension KeyedStream {
    /// How many elements each key has had.
    /// - Parameter name: of the counts' state; by default it comes from the topic and the operator.
    @inlinable
    public func countByKey(name: String? = nil) -> Table<Key, Int> {
        let key = self.key
        return stream.aggregated(
            "countByKey", name: name, initial: 0,
            withKey: { coding, element, body in try coding.withBytes(key(element), body) },
            add: { count, _ in count += 1 }, merge: { $0 += $1 }, present: { $0 })
    }

    /// Gathers each key's elements in a state.
    /// - Parameters:
    ///   - initial: the identity of `merge`, such as 0 for a sum. Every batch and lane starts from
    ///     it. To start a key from another value once, use `updateStateByKey`.
    ///   - add: takes an element up; it runs where the records are read.
    ///   - merge: adds two states up; it runs where the key lives. In which order parts come is not
    ///     said, so the order must not matter.
    @inlinable
    public func aggregateByKey<State: Codable & Sendable>(
        _ initial: State, name: String? = nil,
        add: @escaping @Sendable (inout State, Value) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void
    ) -> Table<Key, State> {
        let key = self.key
        return stream.aggregated(
            "aggregateByKey", name: name, initial: initial,
            withKey: { coding, element, body in try coding.withBytes(key(element), body) },
            add: add, merge: merge, present: { $0 })
    }
}

extension KeyedStream where Value: Codable & Sendable {
    /// Makes one value of each two of a key, until there is one. The order must not matter.
    @inlinable
    public func reduceByKey(
        name: String? = nil, _ combine: @escaping @Sendable (Value, Value) -> Value
    ) -> Table<Key, Value> {
        let key = self.key
        return stream.aggregated(
            "reduceByKey", name: name, initial: Value?.none,
            withKey: { coding, element, body in try coding.withBytes(key(element), body) },
            add: { sum, element in sum = sum.map { combine($0, element) } ?? element },
            merge: { mergeReduced(&$0, $1, combine) }, present: { $0 })
    }
}

/// Merges two states of `reduceByKey`, which are nil before their first element.
@inlinable @inline(__always)
func mergeReduced<Value>(_ sum: inout Value?, _ part: Value?, _ combine: (Value, Value) -> Value) {
    guard let part else { return }
    sum = sum.map { combine($0, part) } ?? part
}
