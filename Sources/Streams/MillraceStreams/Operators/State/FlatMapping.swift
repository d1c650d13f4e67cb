public import MillraceBase

extension DataStream where Element: ~Escapable {
    /// Transforms each element, and drops those for which the function returns nil.
    @inlinable
    public func compactMap<Output>(
        _ transform: @escaping @Sendable (Element) throws -> Output?
    ) -> DataStream<Output> {
        then("compactMap") { wiring, id, output in
            let made = wiring.counter(id)
            return { element, time in
                do {
                    guard var result = try transform(element) else { return }
                    made.pointee += 1
                    output(&result, time)
                } catch { wiring.reject(id, error) }
            }
        }
    }
}

extension KeyedStream {
    /// The elements, for operators that need no key.
    @inlinable public var elements: DataStream<Value> { stream }

    /// Replaces each element by any number of values with the same key. The new elements are
    /// `KeyValue` pairs, as after `mapValues`.
    @inlinable
    public func flatMapValues<Outputs: Sequence & SendableMetatype>(
        _ transform: @escaping @Sendable (Value) throws -> Outputs
    ) -> KeyedStream<Key, KeyValue<Key, Outputs.Element>> {
        let key = self.key
        let pairs = stream.flatMap { element in
            let key = key(element)
            return try transform(element).map { KeyValue(key: key, value: $0) }
        }
        return pairs.keyBy { $0.key }
    }
}
