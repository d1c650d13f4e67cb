public import MillraceBase

/// What a key must be. Equal keys have equal bytes, which choose their lane and find their state:
/// text as UTF-8, `Int` in 8 bytes as Kafka's serializers write a long, all else as JSON.
public typealias StreamKey = Codable & Hashable & Sendable

/// Turns keys into bytes and back.
public final class KeyCoding<Key: StreamKey> {
    @usableFromInline let writer = JSONWriter(.key)
    @usableFromInline let reader = JSONReader()
    @inlinable package init() {}

    /// The type is known where this is inlined: only one branch remains.
    @inlinable @inline(__always)
    package func withBytes(_ key: Key, _ body: (KeyBytes) -> Void) throws {
        if Key.self == String.self {
            var text = unsafeBitCast(key, to: String.self)
            text.withUTF8 { body(KeyBytes($0)) }
        } else if Key.self == Int.self {
            withUnsafeBytes(of: unsafeBitCast(key, to: Int.self).bigEndian) {
                body(KeyBytes($0.assumingMemoryBound(to: UInt8.self)))
            }
        } else {
            writer.reset()
            try writer.encode(key)
            writer.withBytes { body(KeyBytes($0)) }
        }
    }

    /// - Throws: if the bytes are no such key: another build's, or damaged.
    @inlinable
    package func key(_ bytes: UnsafeBufferPointer<UInt8>) throws -> Key {
        if Key.self == String.self {
            return unsafeBitCast(String(decoding: bytes, as: UTF8.self), to: Key.self)
        }
        if Key.self == Int.self {
            guard bytes.count == 8 else { throw StateError.wrongKey("\(Key.self)") }
            let raw = UnsafeRawBufferPointer(bytes).loadUnaligned(as: Int.self)
            return unsafeBitCast(Int(bigEndian: raw), to: Key.self)
        }
        return try reader.read(Key.self, from: bytes)
    }
}

/// What a state's records say cannot be understood.
public enum StateError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A key is not of the type that this build has.
    case wrongKey(String)

    /// One line for people.
    public var description: String {
        switch self {
        case .wrongKey(let type): "a key in the stored state is not a valid \(type)"
        }
    }
}

/// A key and what belongs to it.
public struct KeyValue<Key: StreamKey, Value> {
    /// The key.
    public var key: Key
    /// What belongs to it.
    public var value: Value
    /// A pair.
    @inlinable public init(key: Key, value: Value) { (self.key, self.value) = (key, value) }
}
extension KeyValue: Sendable where Value: Sendable {}
extension KeyValue: Equatable where Value: Equatable {}
extension KeyValue: Hashable where Value: Hashable {}
extension KeyValue: Codable where Value: Codable {}

/// A stream whose elements have a key. Nothing moves until an operator needs equal keys in one
/// place.
public struct KeyedStream<Key: StreamKey, Value> {
    @usableFromInline package let stream: DataStream<Value>
    @usableFromInline package let key: @Sendable (Value) -> Key
    @inlinable
    package init(stream: DataStream<Value>, key: @escaping @Sendable (Value) -> Key) {
        (self.stream, self.key) = (stream, key)
    }

    /// Transforms each element and keeps its key. The new elements are `KeyValue` pairs;
    /// `reduceByKey`, `aggregateByKey` and `mapValues` also take functions of the values alone.
    @inlinable
    public func mapValues<Output>(
        _ transform: @escaping @Sendable (Value) throws -> Output
    ) -> KeyedStream<Key, KeyValue<Key, Output>> {
        let key = self.key
        let pairs = stream.map { KeyValue(key: key($0), value: try transform($0)) }
        return KeyedStream<Key, KeyValue<Key, Output>>(stream: pairs, key: { $0.key })
    }
}

extension DataStream {
    /// Says by what elements belong together.
    @inlinable
    public func keyBy<Key: StreamKey>(
        _ key: @escaping @Sendable (Element) -> Key
    ) -> KeyedStream<Key, Element> { KeyedStream(stream: self, key: key) }
}

/// The present value of each key.
@dynamicMemberLookup
public struct Table<Key: StreamKey, Value> {
    /// The keys that a commit has changed, with their new values.
    public let changes: DataStream<KeyValue<Key, Value>>
    /// Set where the keys are of windows.
    @usableFromInline package var window: Window?
    @inlinable
    package init(changes: DataStream<KeyValue<Key, Value>>) { self.changes = changes }

    /// Writes each changed key with its value: a compacted topic becomes a copy of the table.
    @inlinable
    public func to(_ sink: Sink<Value>) {
        if let panel = sink.panel { return panel.add(to: changes, window: window) { .some($0) } }
        let (input, emitter, asJSON) = (changes.node, sink.emitter, sink.hasJSONKeys)
        if window == nil { changes.job.tableNodes.insert(input) }
        sink.add(to: changes.job, input: input, types: "\(Key.self):\(Value.self)", key: Key.self) {
            wiring, writer in
            let (emit, coding) = (emitter(writer), SinkKeyCoding<Key>(asJSON: asJSON))
            wiring.listen(to: input) { (entry: inout KeyValue<Key, Value>, time: Timestamp) in
                do {
                    try coding.withBytes(entry.key) { emit(entry.value, $0, time) }
                } catch { writer.reject(error, key: nil) }
            }
        }
    }
}
