// After `mapValues`, elements are `KeyValue` pairs. These overloads pass only the value to the
// job's functions. A function that also fits the pair still gets the pair.

extension KeyedStream {
    /// Transforms the values of an earlier `mapValues` again.
    @inlinable @_disfavoredOverload
    public func mapValues<Plain: SendableMetatype, Output>(
        _ transform: @escaping @Sendable (Plain) throws -> Output
    ) -> KeyedStream<Key, KeyValue<Key, Output>> where Value == KeyValue<Key, Plain> {
        mapValues { (pair: KeyValue<Key, Plain>) in try transform(pair.value) }
    }

    /// Reduces the values of `mapValues` for each key. The order must not matter.
    @inlinable @_disfavoredOverload
    public func reduceByKey<Plain: Codable & Sendable>(
        name: String? = nil, _ combine: @escaping @Sendable (Plain, Plain) -> Plain
    ) -> Table<Key, Plain> where Value == KeyValue<Key, Plain> {
        stream.aggregated(
            "reduceByKey", name: name, initial: Plain?.none,
            withKey: { coding, pair, body in try coding.withBytes(pair.key, body) },
            add: { sum, pair in sum = sum.map { combine($0, pair.value) } ?? pair.value },
            merge: { mergeReduced(&$0, $1, combine) }, present: { $0 })
    }

    /// Aggregates the values of `mapValues` for each key. `initial` must be the identity of
    /// `merge`.
    @inlinable @_disfavoredOverload
    public func aggregateByKey<Plain: SendableMetatype, State: Codable & Sendable>(
        _ initial: State, name: String? = nil,
        add: @escaping @Sendable (inout State, Plain) -> Void,
        merge: @escaping @Sendable (inout State, State) -> Void
    ) -> Table<Key, State> where Value == KeyValue<Key, Plain> {
        aggregateByKey(
            initial, name: name,
            add: { (state: inout State, pair: KeyValue<Key, Plain>) in add(&state, pair.value) },
            merge: merge)
    }
}
